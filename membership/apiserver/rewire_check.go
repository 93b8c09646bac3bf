package apiserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// answer is the answer of one server, or its error.
type answer struct {
	server string
	Server
	err   error
	lacks bool // a revision that some server had when they were asked before
}

// answers are the answers of all servers of the new and of the present list.
type answers struct {
	clusterID uint64
	all       []answer
}

// unproven returns a remark if no server of the present list answers. It is then unknown
// whether both lists belong to the same cluster. After a disaster this is normal.
func (a answers) unproven(present []string) string {
	if slices.ContainsFunc(a.all, func(a answer) bool { return a.err == nil && containsServer(present, a.server) }) {
		return ""
	}
	return "; none of the old etcd servers is responding, so the old and new servers may belong to different clusters"
}

// permitted returns an error unless the change may be made now.
func (c *rewrite) permitted(ctx context.Context) error {
	if err := c.unchanged(); err != nil {
		return err
	}
	if err := replaceable(c.path); err != nil {
		return err
	}
	a, err := c.askServers(ctx)
	if err != nil {
		return err
	}
	if err := c.checkMembers(ctx, a); err != nil {
		return err
	}
	return c.checkOthers(ctx)
}

// checkMembers checks the new list against the members, under the lock. The lock must be
// in the cluster of the servers, or it protects nothing. A learner and a withdrawn
// member must not be added: the operator who removes the member may already have been
// told that no apiserver uses it.
func (c *rewrite) checkMembers(ctx context.Context, a answers) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	m, err := c.Cluster.Observe(ctx)
	if err != nil {
		return fmt.Errorf("observe the members: %w", err)
	}
	if m.ClusterID != a.clusterID {
		return fail.Unsafef("the lock for apiserver restarts was taken in cluster %s, but the new etcd servers belong to cluster %s. "+
			"The lock protects a restart only if it is in the same cluster as the new servers",
			formatID(m.ClusterID), formatID(a.clusterID))
	}
	for _, added := range a.all {
		if containsServer(c.file.Servers, added.server) {
			continue
		}
		i := slices.IndexFunc(m.Members, func(m Member) bool { return m.ID == added.MemberID })
		switch {
		case i >= 0 && m.Members[i].Withdrawn:
			return fail.WithHint(fail.Unsafef("%s is marked for removal", m.Members[i].Label()),
				"that member is about to be removed: omit %s from the server list", added.server)
		case i >= 0 && m.Members[i].Learner:
			return fail.Unsafef("%s is a learner", m.Members[i].Label())
		}
	}
	if c.Recheck == nil {
		return nil
	}
	return c.Recheck(m)
}

// askServers asks the servers of the new and of the present list. Each added server must
// answer and be usable. A server that stays may be down: the apiserver's client uses the
// others.
func (c *rewrite) askServers(ctx context.Context) (answers, error) {
	all := c.askAll(ctx, slices.Concat(c.servers, c.file.Servers))
	if err := ctx.Err(); err != nil {
		return answers{}, err
	}
	var id uint64
	for _, a := range all {
		inNew, inOld := containsServer(c.servers, a.server), containsServer(c.file.Servers, a.server)
		if !inNew || inOld && a.err != nil {
			continue
		}
		if err := checkAnswer(a); err != nil && !inOld {
			return answers{}, fail.As(fail.ErrUnsafe, fmt.Errorf("the apiserver cannot use one of the new etcd servers: %w", err))
		}
		id = cmp.Or(id, a.ClusterID)
	}
	if id == 0 {
		return answers{}, fail.As(fail.ErrUnsafe, fmt.Errorf("none of the etcd servers is responding: %w", all[0].err))
	}
	found := answers{clusterID: id, all: all}
	if err := sameHistory(all); err != nil {
		return found, err
	}
	return found, found.checkNotEmpty(c.file.Servers)
}

// checkNotEmpty refuses an empty etcd that cannot be compared with the present one. Kubernetes would end all pods.
func (a answers) checkNotEmpty(present []string) error {
	i := slices.IndexFunc(a.all, func(a answer) bool { return a.IsEmpty })
	if i < 0 || a.unproven(present) == "" {
		return nil
	}
	return fail.WithHint(fail.Unsafef("the etcd at %s is empty: it has no Kubernetes objects", a.all[i].server),
		"restore the data there first: docs/restore.md\nif you do want an empty cluster, run etcdha apiserver rewire with --offline")
}

// askAll asks all servers concurrently, each once. A quorum read returns every revision that the cluster had before it
// began. So a server that returns an older one has another history.
func (c *rewrite) askAll(ctx context.Context, servers []string) []answer {
	var answers []answer
	for _, s := range servers {
		if !slices.ContainsFunc(answers, func(a answer) bool { return parseServer(a.server) == parseServer(s) }) {
			answers = append(answers, answer{server: s})
		}
	}
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i].Server, answers[i].err = c.Dialer.Ask(ctx, answers[i].server) })
	}
	all.Wait()
	known := c.newest
	for i, a := range answers {
		answers[i].lacks = checkAnswer(a) == nil && a.Revision < known
		c.newest = max(c.newest, a.Revision)
	}
	return answers
}

// checkAnswer returns an error if an apiserver cannot use the server.
func checkAnswer(a answer) error {
	switch {
	case a.err != nil && !strings.Contains(a.err.Error(), a.server):
		return fmt.Errorf("%s: %w", a.server, a.err)
	case a.err != nil:
		return a.err
	case a.Learner:
		return fmt.Errorf("%s is a learner", a.server)
	case !a.Leader:
		return fmt.Errorf("%s has no leader", a.server)
	}
	return nil
}

// sameHistory refuses servers that do not have the same data. The ids of clusters are not enough: an etcd that starts with
// old flags on an empty disk bootstraps a cluster with the old ids, or joins the restored one without its data.
func sameHistory(all []answer) error {
	same := true
	var cluster uint64
	var each []string
	for _, a := range all {
		if a.err != nil {
			continue
		}
		cluster = cmp.Or(cluster, a.ClusterID)
		same = same && a.ClusterID == cluster && !a.lacks
		each = append(each, fmt.Sprintf("%s has revision %d of cluster %s", a.server, a.Revision, formatID(a.ClusterID)))
	}
	if same {
		return nil
	}
	return fail.WithHint(fail.Unsafef("the servers have different data: %s", strings.Join(each, ", ")),
		"if an etcd was started with old flags on an empty disk, it has bootstrapped a new cluster: stop that etcd. "+
			"If you do want the apiservers to use an etcd with different data, "+
			"stop all apiservers, then run etcdha apiserver rewire with --offline for each apiserver")
}

// checkOthers refuses to restart this apiserver if there are others and none of them is
// ready. It also refuses if the process or the readiness of this one cannot be seen,
// because then nobody could tell whether it has come back. If this one is not ready, the
// restart is not left to kubelet: see [Site.Revive].
func (c *rewrite) checkOthers(ctx context.Context) error {
	own := c.ownReady(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case own != nil && !errors.Is(own, ErrNotReady):
		return fail.As(fail.ErrUnsafe, fmt.Errorf("cannot check whether this apiserver is ready: %w", own))
	case own != nil && c.Restart == nil:
		c.Restart = c.Revive
	}
	if err := c.visible(ctx, own == nil); err != nil || len(c.Others) == 0 {
		return err
	}
	c.Reporter.Doing("look for another apiserver that is ready")
	errs := make([]error, len(c.Others))
	var all sync.WaitGroup
	for i, address := range c.Others {
		all.Go(func() { errs[i] = c.Prober.Ready(ctx, address) })
	}
	all.Wait()
	i := slices.Index(errs, nil)
	switch {
	case i >= 0:
		c.Reporter.Done(c.Others[i] + " is ready")
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case own != nil: // there is nothing to lose
		c.Reporter.Done("no other apiserver is ready. Continuing, because this apiserver is not ready either")
		return nil
	}
	return fail.WithHint(fail.As(fail.ErrUnsafe, fmt.Errorf("no other apiserver is ready: %w", errors.Join(errs...))),
		"only this apiserver is ready, so the Kubernetes API would be down while it restarts: repair another apiserver first")
}

// ownWait is how long an apiserver may take to say whether it is ready. After its start, it refuses to until it has read the
// rules of RBAC, and on a loaded host, it can miss [probeTimeout] several times.
const ownWait = 30 * time.Second

// ownReady asks the apiserver of this host whether it is ready. It asks again if that remains open.
func (c *rewrite) ownReady(ctx context.Context) error {
	for began := c.Now(); ; {
		err := c.Prober.Ready(ctx, c.Own)
		late, isNet := errors.AsType[net.Error](err)
		open := errors.Is(err, errNotAllowed) || isNet && late.Timeout()
		if !open || c.Now().Sub(began) >= ownWait {
			return err
		}
		c.Reporter.Waiting(timer.Reason("this apiserver has not said yet whether it is ready", err, c.Now().Sub(began)))
		if stopped := c.Sleep(ctx, pause); stopped != nil {
			return stopped
		}
	}
}

// visible returns an error if a restart of the apiserver could not be observed.
func (c *rewrite) visible(ctx context.Context, ready bool) error {
	processes, err := c.processes(ctx)
	if err != nil || len(processes) > 0 || !ready {
		return err
	}
	return fail.WithHint(fail.Unsafef("kube-apiserver is responding at %s, but etcdha cannot see a process that matches the flags "+
		"in %s. Without seeing the process, etcdha could not confirm a restart", c.Own, c.file.Path),
		"in a container, etcdha needs access to the host's processes (hostPID)")
}

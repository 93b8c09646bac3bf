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

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// answer is the result of querying one etcd server.
type answer struct {
	server string
	Server
	err      error
	isBehind bool // the server's revision is lower than one that any server reported earlier
}

// answers holds the query results for all servers in the new and the current list.
type answers struct {
	clusterID uint64
	all       []answer
}

// unverifiedNote returns a warning if none of the apiserver's current etcd servers responds, and "" otherwise. Without a
// response, etcdha cannot verify that the current and the new servers belong to the same cluster. It is normal after a
// disaster that no current server responds.
func (a answers) unverifiedNote(present []string) string {
	if slices.ContainsFunc(a.all, func(a answer) bool { return a.err == nil && containsServer(present, a.server) }) {
		return ""
	}
	return "; none of the old etcd servers is responding, so the old and new servers may belong to different clusters"
}

// checkSafe returns an error unless it is safe to make the change now.
func (c *rewrite) checkSafe(ctx context.Context) error {
	if err := c.checkUnchanged(); err != nil {
		return err
	}
	if err := atomicfile.CheckReplaceable(c.path); err != nil {
		return err
	}

	a, err := c.checkServers(ctx)
	if err != nil {
		return err
	}
	if err := c.checkMembers(ctx, a); err != nil {
		return err
	}

	return c.checkOthers(ctx)
}

// checkMembers checks the new server list against the current membership. The lock must be in the same cluster as the
// new servers, or it protects nothing.
//
// The list must not add a learner or a withdrawn member. An operator may already have been told that no apiserver uses the
// withdrawn member, and may remove that member at any moment.
func (c *rewrite) checkMembers(ctx context.Context, a answers) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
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

// checkServers queries the servers in the new and the current list. Every added server must respond and be usable. A
// server that is in both lists may be down, because the apiserver's etcd client then uses the other servers.
func (c *rewrite) checkServers(ctx context.Context) (answers, error) {
	all := c.askAll(ctx, slices.Concat(c.servers, c.file.Servers))
	if err := ctx.Err(); err != nil {
		return answers{}, err
	}

	var id uint64
	for _, a := range all {
		inNew := containsServer(c.servers, a.server)
		inOld := containsServer(c.file.Servers, a.server)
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
	if err := checkSameHistory(all); err != nil {
		return found, err
	}
	return found, found.checkNotEmpty(c.file.Servers)
}

// checkNotEmpty refuses to switch the apiserver to an empty etcd, because Kubernetes would then terminate all pods. The
// check applies only if none of the apiserver's current servers responds, so that the new servers cannot be compared with
// them.
func (a answers) checkNotEmpty(present []string) error {
	i := slices.IndexFunc(a.all, func(a answer) bool { return a.IsEmpty })
	if i < 0 || a.unverifiedNote(present) == "" {
		return nil
	}
	return fail.WithHint(fail.Unsafef("the etcd at %s is empty: it has no Kubernetes objects", a.all[i].server),
		"restore the data there first: docs/restore.md\nif you do want an empty cluster, run %s with --offline", rewireCommand)
}

// askAll queries all distinct servers concurrently. It sets isBehind for each server whose revision is lower than a
// revision seen in an earlier call of askAll. Such a server cannot just be lagging, because the query is a quorum read,
// which reflects all earlier writes. The server must have a different history.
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

	known := c.maxRevision
	for i, a := range answers {
		answers[i].isBehind = checkAnswer(a) == nil && a.Revision < known
		c.maxRevision = max(c.maxRevision, a.Revision)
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

// checkSameHistory returns an error if the servers do not have the same data. Comparing cluster IDs is not enough. An etcd that
// starts with its old flags on an empty disk can have the right cluster ID without the data. It may have bootstrapped a new
// cluster with the old IDs, or joined a restored cluster without receiving the restored data.
func checkSameHistory(all []answer) error {
	same := true
	var cluster uint64
	var details []string
	for _, a := range all {
		if a.err != nil {
			continue
		}
		cluster = cmp.Or(cluster, a.ClusterID)
		same = same && a.ClusterID == cluster && !a.isBehind
		details = append(details, fmt.Sprintf("%s has revision %d of cluster %s", a.server, a.Revision, formatID(a.ClusterID)))
	}

	if same {
		return nil
	}
	return fail.WithHint(fail.Unsafef("the servers have different data: %s", strings.Join(details, ", ")),
		"if an etcd was started with old flags on an empty disk, it has bootstrapped a new cluster: stop that etcd. "+
			"If you do want the apiservers to use an etcd with different data, "+
			"stop all apiservers, then run %s with --offline for each apiserver", rewireCommand)
}

// checkOthers refuses to restart the local apiserver if it is the only ready apiserver among several. It also refuses
// if the local apiserver's process or readiness cannot be observed, because the restart could not be confirmed.
//
// Without a Restart function, kubelet normally restarts the apiserver. If the local apiserver is not ready, checkOthers
// does not rely on kubelet, and uses [Site.Revive] as the Restart function.
func (c *rewrite) checkOthers(ctx context.Context) error {
	ownErr := c.probeOwn(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case ownErr != nil && !errors.Is(ownErr, ErrNotReady):
		return fail.As(fail.ErrUnsafe, fmt.Errorf("cannot check whether this apiserver is ready: %w", ownErr))
	case ownErr != nil && c.Restart == nil:
		c.Restart = c.Revive
	}

	if err := c.checkProcessVisible(ctx, ownErr == nil); err != nil || len(c.Others) == 0 {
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
	case ownErr != nil: // the local apiserver is down too, so a restart loses nothing
		c.Reporter.Done("no other apiserver is ready. Continuing, because this apiserver is not ready either")
		return nil
	}
	return fail.WithHint(fail.As(fail.ErrUnsafe, fmt.Errorf("no other apiserver is ready: %w", errors.Join(errs...))),
		"only this apiserver is ready, so the Kubernetes API would be down while it restarts: repair another apiserver first")
}

// ownReadyTimeout is how long to wait for a definite readiness result from the local apiserver. A newly started
// apiserver denies the request until it has loaded the RBAC rules. On a busy host, several requests may exceed
// [probeTimeout].
const ownReadyTimeout = 30 * time.Second

// probeOwn checks whether the local apiserver is ready. It retries while requests are denied or time out, for up to
// [ownReadyTimeout].
func (c *rewrite) probeOwn(ctx context.Context) error {
	for began := c.Now(); ; {
		err := c.Prober.Ready(ctx, c.Own)
		netErr, isNet := errors.AsType[net.Error](err)
		inconclusive := errors.Is(err, errNotAllowed) || isNet && netErr.Timeout()
		if !inconclusive || c.Now().Sub(began) >= ownReadyTimeout {
			return err
		}

		c.Reporter.Waiting(timer.Reason("this apiserver has not said yet whether it is ready", err, c.Now().Sub(began)))
		if stopped := c.Sleep(ctx, pollInterval); stopped != nil {
			return stopped
		}
	}
}

// checkProcessVisible returns an error if the apiserver is ready but its process cannot be found. A restart could then
// not be confirmed.
func (c *rewrite) checkProcessVisible(ctx context.Context, ready bool) error {
	processes, err := c.processes(ctx)
	if err != nil || len(processes) > 0 || !ready {
		return err
	}

	return fail.WithHint(fail.Unsafef("kube-apiserver is responding at %s, but etcdha cannot see a process that matches the flags in %s. "+
		"Without seeing the process, etcdha could not confirm a restart", c.Own, c.file.Path),
		"in a container, etcdha needs access to the host's processes (hostPID)")
}

// rewireCommand is what hints advise when the user must choose the flags.
const rewireCommand advice.Command = "etcdha apiserver rewire"

package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A Request specifies which members restart, and what changes. At most one of Settings, Renews, Binary and Image may be set.
type Request struct {
	Members  []string // each as [USER@]NAME[:PORT]; empty means all members
	OnlyHere bool     // do not log in to other hosts

	Settings map[string]string // from [ParseSettings]
	Renews   bool              // renew the certificates
	Binary   *os.File          // the new etcd binary, for systemd units
	Image    string            // the new etcd image, for static pods

	Line, Flags string // the command that resumes the restart; see [provision.Change]
}

// Restarts restarts members one at a time. Call [Restarts.Check] first, [Restarts.Run] after the user's approval, and
// [Rollout.Close] at the end.
type Restarts struct {
	*Rollout
	Request
	tasks      []*hostTask
	endpoints  []string
	observeErr error    // why the cluster does not answer, or nil
	version    string   // the version of the new etcd
	kubeadm    *machine // the host that updates kubeadm's configuration; nil if no update is needed
	cas        []byte   // the CAs that the members trust, in PEM

	since    time.Time // when the restart began; zero until the hosts are told of it
	stopping *hostTask // the task whose member may be out of service, or nil

	isPartial    bool // the user has selected only some of the members
	lacksClients bool // the list of apiservers could not be read from etcd yet
}

// A hostTask is the part of a rolling restart that runs on one host.
type hostTask struct {
	provision.ChangePlan
	host   *machine
	member membership.Listed // zero if the host runs only etcd clients
	change provision.Change
	posted provision.Posted // the host's answer to the last notice
}

func (t *hostTask) isDue() bool { return t.IsOpen || !t.IsApplied }

// NewRestarts returns a rolling restart for the request. It does not log in to any host.
func NewRestarts(o Options, request Request) *Restarts {
	return &Restarts{Rollout: newRollout(o, new(membership.Observation)), Request: request, endpoints: o.Etcd.Endpoints}
}

// Check logs in to the hosts, and returns the planned work in execution order. It does not affect the running etcd.
func (r *Restarts) Check(ctx context.Context) (*Work, error) {
	w := &Work{Lines: []Line{}}
	for _, check := range []func(context.Context, *Work) error{
		r.findMembers, r.chooseMembers, r.findCertificates, r.stageEtcd, r.planTasks,
		r.awaitInterrupted, r.checkSafety, r.checkUpgrade, r.describe, r.planSettings,
	} {
		err := check(ctx, w)
		if f, is := errors.AsType[*remote.Failure](err); is && f.IsUsage() { // a host has rejected the user's input
			err = fail.As(fail.ErrUsage, err)
		}
		if err != nil {
			return nil, err
		}
	}
	return w, nil
}

// Unfinished is like [Rollout.Unfinished], but for a restart.
func (r *Restarts) Unfinished() []membership.Finding { return r.unfinishedFor(r.Line + r.Flags) }

// observe refreshes the observation of the cluster. It keeps the previous observation if the cluster does not respond.
func (r *Restarts) observe(ctx context.Context) error {
	client := r.Connect()
	defer client.Close()

	seen, err := membership.Observe(ctx, client, r.observeOptions())
	r.observeErr = err
	if err == nil {
		r.setObservation(seen)
	}
	return err
}

func (r *Restarts) setObservation(seen *membership.Observation) {
	r.seen = seen
	for _, m := range seen.Listed() {
		r.endpoints = etcdclient.Learn(r.endpoints, m.ClientURLs)
	}
}

func (r *Restarts) observeOptions() membership.ObserveOptions {
	return membership.ObserveOptions{Endpoints: r.endpoints, ClusterID: r.seen.ClusterID, Now: r.Now, Sleep: r.Sleep, TryPeers: true}
}

// findMembers loads the member list. If the cluster does not respond, it reads the list from the db file on an
// endpoint's host. This is necessary after certificates have expired or a restart was interrupted.
func (r *Restarts) findMembers(ctx context.Context, _ *Work) (err error) {
	if err := r.observe(ctx); errors.Is(err, fail.ErrUsage) {
		return err
	}

	for _, argument := range r.Members {
		// Parse is called for its side effect: the session remembers the ssh user and port in the argument.
		r.Session.Parse(argument)
	}
	if r.observeErr == nil {
		_, _ = r.readJournal(ctx) // only needed to mention unfinished work in the plan
	}
	if err := r.reachLocal(ctx); err != nil || r.observeErr == nil {
		return err
	}

	for _, endpoint := range r.endpoints {
		address, port, _ := net.SplitHostPort(path.Base(endpoint))
		// Ignore a failed login. If no host works, the earlier error from etcd is more useful to the user.
		h, _ := r.hostOf(ctx, address, address)
		if h == nil || !strings.Contains(cmp.Or(h.setting("listen-client-urls"), host.DefaultEndpoint), ":"+port) {
			continue
		}

		listed, _ := provision.ListMembers.On(ctx, h, provision.None{})
		stored := &membership.Observation{ClusterID: h.Etcd.Owner.Cluster}
		for _, m := range listed {
			stored.Members = append(stored.Members, membership.Member{Listed: m})
		}
		if len(listed) > 0 {
			r.setObservation(stored)
			return nil
		}
	}

	return r.observeErr
}

// hostOf returns the host that has the given address, and logs in to it if necessary.
func (r *Restarts) hostOf(ctx context.Context, address, name string) (*machine, error) {
	isLoopback := etcdclient.IsLoopback(address)
	switch {
	case r.local != nil && (isLoopback || r.local.has(ctx, address)):
		return r.local, nil
	case r.OnlyHere, isLoopback:
		return nil, errNotLocal
	}
	return r.reach(ctx, remote.Target{Typed: r.destinations[name], Address: address, Name: name})
}

var errNotLocal = fail.WithHint(fail.Usagef("the member does not run on this host, or this is not root"),
	"run the command as root on the host of the member, or add --ssh")

// chooseMembers creates a task for each member to be restarted. It also locks the hosts of all other members. During an
// etcd alarm, no lock can be taken in etcd, so only these host locks keep a second command from running concurrently.
func (r *Restarts) chooseMembers(ctx context.Context, _ *Work) error {
	var named []quorum.ID
	for _, argument := range r.Members {
		name, _ := r.resolveMember(argument)
		m, err := r.seen.Named(name)
		if err != nil {
			return err
		}
		named = append(named, m.ID)
	}

	isUnnamed := func(m *membership.Member) bool { return !slices.Contains(named, m.ID) }
	r.isPartial = len(named) > 0 && slices.ContainsFunc(r.seen.Listed(), isUnnamed)

	for _, m := range r.seen.Listed() {
		h, err := r.hostOfMember(ctx, m)
		isImplied := len(named) == 0 && (h != nil || !r.OnlyHere)
		switch {
		case remote.IsLockedOut(err):
			return err
		case !isImplied && !slices.Contains(named, m.ID):
			continue
		case err != nil:
			return err
		case h.Etcd.Unmanageable != nil:
			return fail.ReplaceHint(fail.As(fail.ErrUnsafe, fmt.Errorf("%s: %w", h, h.Etcd.Unmanageable.Err())), "%s",
				cmp.Or(h.Etcd.Configure, fail.Hint(h.Etcd.Unmanageable.Err())))
		case h.Etcd.Owner != r.owner(m.ID):
			return r.whyNotMain(ctx, h, m)
		}

		r.tasks = append(r.tasks, &hostTask{host: h, member: m.Listed, change: provision.Change{
			Member: r.owner(m.ID), Settings: r.Settings, Upgrades: r.upgrades(), Image: r.Image,
		}})
	}

	if len(r.tasks) == 0 {
		return errNotLocal
	}
	return nil
}

// whyNotMain returns the error for a member that etcdha cannot restart, because the main etcd unit or manifest on the
// member's host does not start that member.
func (r *Restarts) whyNotMain(ctx context.Context, h *machine, m *membership.Member) error {
	if _, err := provision.CheckUnit.On(ctx, h, r.owner(m.ID)); err != nil {
		return err
	}
	return fail.WithHint(fail.Unsafef("the main unit or manifest of etcd on %s does not lead to the data of %s", h, m.Label()),
		"check its --data-dir; if the data is lost, %s", installer.Recover)
}

// hostOfMember returns the host of a member. It tries the client URLs after the peer URLs, because the restart may be
// meant to fix a wrong peer URL.
func (r *Restarts) hostOfMember(ctx context.Context, m *membership.Member) (h *machine, err error) {
	if r.local != nil && r.local.Etcd.Owner == r.owner(m.ID) {
		return r.local, nil
	}

	addresses := slices.Compact(etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...))
	addresses = slices.DeleteFunc(addresses, etcdclient.IsLoopback)
	if len(addresses) == 0 {
		return r.hostOfLocalMember(m)
	}

	for _, address := range addresses {
		h, err = r.hostOf(ctx, address, m.Name)
		if err == nil || remote.IsLockedOut(err) {
			return h, err
		}
	}
	return nil, err
}

// hostOfLocalMember returns the host of a member that has only loopback addresses. Such a member must be on the local
// host. A host can run several etcd instances, but etcdha restarts only the main one. So hostOfLocalMember returns an
// error if the local host's main etcd is another member of the same cluster.
func (r *Restarts) hostOfLocalMember(m *membership.Member) (*machine, error) {
	switch {
	case r.local == nil:
		return nil, fail.WithHint(fail.Usagef("%s has only loopback addresses, so ssh cannot reach it", m.Label()),
			"run the command as root on its host")
	case r.local.Etcd.Owner.Cluster == r.seen.ClusterID:
		return nil, fail.WithHint(fail.Usagef("%s is not the main etcd of this host", m.Label()), "restart it by hand")
	}
	return r.local, nil
}

func (t *hostTask) plan(ctx context.Context) error {
	plan, err := provision.PlanChange.On(ctx, t.host, t.change)
	if err == nil {
		t.ChangePlan = plan
	}
	return err
}

func (r *Restarts) planTasks(ctx context.Context, _ *Work) error {
	for _, t := range r.tasks {
		if err := t.plan(ctx); err != nil {
			return err
		}
	}
	return nil
}

// due returns the remaining tasks in execution order: an interrupted restart, the followers, the leader, and then the
// hosts that run only clients.
func (r *Restarts) due() []*hostTask {
	rank := func(t *hostTask) int {
		switch {
		case t.member.ID == 0:
			return 3
		case t.IsOpen:
			return 0
		case t.member.ID == r.seen.Leader:
			return 2
		}
		return 1
	}

	due := slices.DeleteFunc(slices.Clone(r.tasks), func(t *hostTask) bool { return !t.isDue() })
	slices.SortFunc(due, func(a, b *hostTask) int { return cmp.Or(rank(a)-rank(b), strings.Compare(a.host.Name, b.host.Name)) })
	return due
}

// resumes reports whether the task was interrupted and can continue without stopping a running member.
func (t *hostTask) resumes() bool {
	needsNoStop := t.IsApplied || !t.HasProcess
	return t.IsOpen && t.member.ID != 0 && needsNoStop
}

// wasInterrupted reports whether an earlier command was interrupted while it restarted the member, with whichever change.
func (t *hostTask) wasInterrupted() bool {
	isOpen := func(w unfinished.Work) bool { return w.Code == finding.RestartUnfinished && w.StopsEtcd }
	return t.member.ID != 0 && slices.ContainsFunc(t.host.Unfinished, isOpen)
}

// awaitInterrupted waits until the restart that an interrupted command has begun is over, or can be resumed. systemd and
// kubelet complete such a restart on their own, so the member may still be stopping or starting.
func (r *Restarts) awaitInterrupted(ctx context.Context, _ *Work) error {
	i := slices.IndexFunc(r.tasks, (*hostTask).wasInterrupted)
	if i < 0 || r.mustRepair() {
		return nil
	}
	t := r.tasks[i]

	// Ignore a timeout, because checkSafety then refuses the restart and says why.
	var planErr error
	_ = r.await(ctx, "the interrupted restart of "+t.member.Label()+" is not over yet", func() error {
		planErr = t.plan(ctx)
		if planErr != nil || t.resumes() {
			return nil
		}
		if err := r.observe(ctx); err != nil {
			return err
		}

		if m, _ := r.seen.State().Member(t.member.ID); !m.Able() {
			return errors.New("it is not healthy")
		}
		return nil
	})
	return errors.Join(planErr, ctx.Err())
}

// mustRepair reports whether this command must first repair the cluster. Such a repair resumes an interrupted restart, or
// replaces expired certificates.
func (r *Restarts) mustRepair() bool {
	return slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.resumes() || len(r.expired(t)) > 0 })
}

// checkSafety checks, before the first restart, that each planned restart will be safe. It skips the checks before a repair.
func (r *Restarts) checkSafety(_ context.Context, w *Work) error {
	if r.mustRepair() {
		if len(r.seen.Listed()) < 3 {
			w.warn("etcd and the API will pause during each restart")
		}
		return nil
	}
	if r.observeErr != nil {
		return r.observeErr
	}

	for _, t := range r.due() {
		if t.member.ID == 0 {
			continue
		}

		warning, err := membership.RestartOptions{Member: t.member.ID, Settings: t.Flags, InTurn: true}.Check(r.seen)
		if err != nil {
			return err
		}
		w.warn(warning)
	}

	if len(r.seen.Alarms) > 0 && r.OnlyHere {
		w.warn("during an alarm, etcd grants no lock: make sure that nobody else restarts a member")
	}
	return nil
}

func (r *Restarts) describe(_ context.Context, w *Work) error {
	due := r.due()
	for i, t := range due {
		what := "restart etcd"
		switch {
		case t.resumes() && len(t.Files) == 0:
			what = "finish the interrupted restart, or undo it"
		case r.Renews:
			what = t.describeRenewal()
		case r.upgrades():
			what = fmt.Sprintf("put etcd %s into %s, and restart it", r.version, cmp.Or(t.host.Etcd.Program, t.host.Etcd.File))
		case len(t.Files) > 0:
			what = t.describeSettings() + ", and restart etcd"
			w.warn(t.host.Etcd.Configure)
		}

		if i == len(due)-1 && r.raisesCluster() {
			what += ": POINT OF NO RETURN"
			w.NeedsBackup = !r.mustRepair()
			w.warn("after the last restart, the cluster raises its version, and the old etcd no longer starts")
		}

		w.add(t.host, "%s", what)
		if t.host.IsStacked && t.member.ID != 0 {
			w.warn("each kube-apiserver uses only the etcd of its node, and restarts with it")
		}
	}
	return nil
}

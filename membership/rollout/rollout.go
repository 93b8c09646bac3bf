// Package rollout performs the host-side work of a membership change over ssh. A [membership.Executor] plans the
// change, checks that it is safe, and calls a [Rollout] at each step.
//
// A caller starts with [Begin] and builds a goal. It calls [Rollout.Check] with the plan, [Rollout.Prepare] after the
// user's approval, and [Rollout.Finish] after the last step. A journal in etcd records the remaining work, so that the
// same calls resume the change after a crash.
//
// [Restarts] restarts the members one at a time with [membership.Restart]. It records its progress on the hosts,
// because etcd may refuse writes.
package rollout

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// Options are the options of [Begin].
type Options struct {
	Session *remote.Session
	IsRoot  bool          // this process runs as root, and so can change the local host
	Login   *remote.Login // the etcd login for commands on the hosts; may be nil

	Etcd    etcdclient.Config
	Store   Store
	Connect func() Client // returns a new client each time, because a client caches the settings of members
	Observe func(ctx context.Context, endpoints []string) (*membership.Observation, error)

	// Apiservers is nil if the kube-apiservers must not be changed.
	Apiservers *controlplane.Apiservers

	WholeNodes bool     // add or remove a whole kubeadm control-plane node with each member
	Gone       []string // hosts that the user has declared permanently lost
	Wait       time.Duration

	Progress Progress
	Now      func() time.Time
	Sleep    func(context.Context, time.Duration) error // default: a timer
}

// A Client is a [membership.EtcdClient], or a simulation in tests.
type Client interface {
	membership.Client
	Conn(endpoint string) (*grpc.ClientConn, error)
	Close()
}

// Progress receives progress messages for the user.
type Progress interface {
	Doing(stage string)
	Done(result string)
	Waiting(why string)
}

// A Rollout performs one membership change on the hosts. It implements [membership.Apiservers].
type Rollout struct {
	Options
	seen         *membership.Observation
	journal      journal
	earlier      []unfinished.Work             // what earlier commands left unfinished, according to the journal
	unmark       func()                        // releases [Store.Mark]; nil until the plan is approved
	destinations map[string]remote.Destination // the ssh destinations that the user gave, by member name

	hosts []*machine

	local      *machine   // the local host; nil unless this process runs as root
	staying    []*machine // the reachable hosts of the voters that stay in the cluster
	apiservers []*machine // the hosts of the remaining apiservers, in rewiring order
	model      *model
	invitation provision.Invitation
	failed     *arrival // the new member whose etcd did not start, or nil

	lost      []quorum.ID   // the members to be removed that are down; see [Rollout.Lost]
	withdrawn []quorum.ID   // members that the hosts no longer use
	kept      []uint64      // members whose removal was canceled
	userTasks []advice.Hint // the tasks that are left for the user

	hasRetiredLocal bool
}

func newRollout(o Options, seen *membership.Observation) *Rollout {
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}
	return &Rollout{Options: o, seen: seen, destinations: make(map[string]remote.Destination)}
}

// Begin starts a rollout, and loads the journal of an interrupted change if there is one. The caller must call [Rollout.Close].
func Begin(ctx context.Context, o Options, seen *membership.Observation) (*Rollout, error) {
	r := newRollout(o, seen)
	data, err := r.readJournal(ctx)
	if err == nil {
		err = r.resume(data)
	}
	if err != nil {
		return nil, err
	}

	for _, a := range r.journal.Arrivals {
		// A kubeadm join from an interrupted command may still be changing the member list. Log in to each new node,
		// because the login waits until that join has ended.
		if a.IsNode {
			_, _ = r.reach(ctx, r.target(&a.place)) // [Rollout.Check] reports a failed login
		}
	}
	return r, nil
}

// Close ends the ssh session, and records in etcd that the command is no longer running.
func (r *Rollout) Close() {
	if r.unmark != nil {
		r.unmark()
	}
	r.Session.Close()
}

// IsUnfinished reports whether the hosts still need work from an earlier change.
func (r *Rollout) IsUnfinished() bool { return len(r.journal.Arrivals)+len(r.journal.Departures) > 0 }

// leaveToUser records a task for the user, which is printed at the end of the output.
func (r *Rollout) leaveToUser(format string, args ...any) {
	r.userTasks = appendNew(r.userTasks, advice.Hintf(format, args...))
}

// appendNew appends a hint, unless it is empty or the list already has it.
func appendNew(all []advice.Hint, hint advice.Hint) []advice.Hint {
	if hint.IsZero() || slices.ContainsFunc(all, func(other advice.Hint) bool { return other.Text == hint.Text }) {
		return all
	}
	return append(all, hint)
}

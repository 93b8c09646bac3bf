// Package rollout does on the hosts what a change of members needs there, over ssh. It neither plans nor judges the change:
// a [membership.Executor] does, and calls a [Rollout] at each step.
//
// A caller uses [Begin], makes the goal, and then calls [Rollout.Check] for the plan and [Rollout.Prepare] after its approval.
// [Rollout.Finish] follows the last step. The work that remains is noted in etcd, so that the same calls continue after a crash.
//
// [Restarts] restarts the members in turn, each through [membership.Restart]. Its notes are on the hosts, because etcd may take no writes.
//
// It is not offered to other programs: see docs/testing.md.
package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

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
	IsRoot  bool          // this process can change its own host
	Login   *remote.Login // to etcd, for the commands on the hosts; may be nil

	Etcd    etcdclient.Config
	Store   Store
	Connect func() Client // returns a new client each time, because a client caches the settings of members
	Observe func(ctx context.Context, endpoints []string) (*membership.Observation, error)
	// Apiservers is nil if they are to be left alone.
	Apiservers *controlplane.Apiservers

	WholeNodes bool     // each member comes or goes with a control-plane node of kubeadm
	Gone       []string // hosts that the user has declared lost for good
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

// Progress gets lines for people.
type Progress interface {
	Doing(stage string)
	Done(result string)
	Waiting(why string)
}

// A Rollout is one change of members. It implements [membership.Apiservers].
type Rollout struct {
	Options
	seen    *membership.Observation
	journal journal
	earlier []unfinished.Work             // in the journal, before this command
	unmark  func()                        // see [Store.Mark]; nil before the approval
	typed   map[string]remote.Destination // by the name of the member

	hosts []*machine

	here       *machine   // nil unless this process runs as root
	staying    []*machine // of the voters that stay, as far as they were reached
	apiservers []*machine // that stay, in the order in which they are rewired
	model      *model
	invitation provision.Invitation
	failed     *arrival // its etcd did not start

	lost      []quorum.ID // see [Rollout.Lost]
	withdrawn []quorum.ID // the hosts no longer use them
	kept      []uint64    // their removal was given up
	left      []string    // for the user to do

	hasRetiredHere bool
}

func newRollout(o Options, seen *membership.Observation) *Rollout {
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}
	return &Rollout{Options: o, seen: seen, typed: make(map[string]remote.Destination)}
}

// Begin reads what an interrupted change has left. The caller must call [Rollout.Close].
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
		if a.IsNode { // its kubeadm may still be changing the members, and the login waits for that
			_, _ = r.reach(ctx, r.target(&a.place)) // Check reports a failure
		}
	}
	return r, nil
}

// Close ends the session, and shows others that the command has ended.
func (r *Rollout) Close() {
	if r.unmark != nil {
		r.unmark()
	}
	r.Session.Close()
}

// IsUnfinished reports whether the hosts still need work from an earlier change.
func (r *Rollout) IsUnfinished() bool { return len(r.journal.Arrivals)+len(r.journal.Departures) > 0 }

// leaveToUser notes a line for the end of the output.
func (r *Rollout) leaveToUser(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(r.left, line) {
		r.left = append(r.left, line)
	}
}

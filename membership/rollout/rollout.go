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

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Options are the options of [Begin].
type Options struct {
	Program remote.Program
	Holder  remote.Holder
	Login   *remote.Login // to etcd, for the commands on the hosts; may be nil

	Etcd    etcdclient.Config
	Observe func(ctx context.Context, endpoints []string) (*membership.Observation, error)
	// Apiservers is nil if they are to be left alone.
	Apiservers *controlplane.Apiservers

	WholeNodes bool     // each member comes or goes with a control-plane node of kubeadm
	Gone       []string // hosts that the user has declared lost for good
	Wait       time.Duration

	// InstallService copies the service of this host to the hosts with these destinations.
	InstallService func(ctx context.Context, destinations []string) error

	Progress Progress
	Now      func() time.Time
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
	typed   map[string]string // the destinations that the user has given, by the name of the member
	user    string            // the first one in them

	hosts []*machine

	here       *machine   // nil unless this process runs as root
	staying    []*machine // of the voters that stay, as far as they were reached
	apiservers []*machine // that stay, in the order in which they are rewired
	model      *model
	invitation provision.Invitation

	lost      []quorum.ID // see [Rollout.Lost]
	withdrawn []quorum.ID // the hosts no longer use them
	left      []string    // for the user to do
}

// Begin reads what an interrupted change has left. The caller must call [Rollout.Close].
func Begin(ctx context.Context, o Options, seen *membership.Observation) (*Rollout, error) {
	r := &Rollout{Options: o, seen: seen, typed: make(map[string]string)}
	if err := r.readJournal(ctx); err != nil {
		return nil, err
	}
	for _, a := range r.journal.Arrivals {
		if a.IsNode { // its kubeadm may still be changing the members, and the login waits for that
			_, _ = r.reachAt(ctx, a.address(), a.Name, a.Destination) // Check reports a failure
		}
	}
	return r, nil
}

// Close ends all connections, which releases the locks of the hosts.
func (r *Rollout) Close() {
	var closing fail.Group
	for _, h := range r.hosts {
		closing.Go(h.conn.Close)
	}
	closing.Wait()
}

// IsUnfinished reports whether the hosts still need work from an earlier change.
func (r *Rollout) IsUnfinished() bool { return len(r.journal.Arrivals)+len(r.journal.Departures) > 0 }

// leaveToUser notes a line for the end of the output.
func (r *Rollout) leaveToUser(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(r.left, line) {
		r.left = append(r.left, line)
	}
}

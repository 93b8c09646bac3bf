package apiserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	// DefaultPeriod is the default interval between membership checks. The agent needs two checks to drop a member that is
	// marked for removal from the server list. The interval therefore determines how long an operator waits to remove a
	// member.
	DefaultPeriod = 10 * time.Second

	// DefaultSettle is how long, by default, a new server list must be stable before it is applied. It is longer than
	// an election, a member restart, or the pause between the steps of a membership change.
	DefaultSettle = 30 * time.Second

	// checkTimeout limits one membership check. The members are queried concurrently, and each has a few seconds to respond.
	checkTimeout = 20 * time.Second
)

// FollowOptions are the options of a [Follower].
type FollowOptions struct {
	FS   fs.FS  // the host's root file system
	File string // absolute path of the file that holds the server list
	Host string // hostname to use in the agent's reports

	// Open connects to the etcd servers listed in the file. It is called for every check, so that a changed list or
	// rotated certificates take effect immediately.
	Open func(ctx context.Context, f *etcdservers.File) (*Local, error)

	// UpdateConfig writes the list of external etcd servers to kubeadm's configuration, unless the list is already
	// there. It is retried until it succeeds. It may be nil.
	UpdateConfig func(ctx context.Context, servers []string) error

	// Period is the time between two checks. Default: DefaultPeriod.
	Period time.Duration

	// Settle is how long a new server list must be stable before it is applied. Default: DefaultSettle.
	Settle time.Duration

	Now   func() time.Time
	Sleep func(context.Context, time.Duration) error // default: a timer
	Log   *slog.Logger
}

// Local gives access to an apiserver's host and etcd cluster, based on the apiserver's current configuration file.
type Local struct {
	Cluster  Cluster
	Registry Registry
	Dialer   Dialer // uses the apiserver's certificates

	// Addresses holds the result of [OwnAddresses], and Announced holds the result of [Announced].
	Addresses, Announced []string

	Secure bool // the apiserver connects to etcd over TLS

	// Left reports whether there is an interrupted rewiring that [Site.Resume] must finish.
	Left func() (bool, error)

	// Site returns the apiserver's [Site]. It is called only when the apiserver has to be checked or rewired.
	Site func(ctx context.Context) (*Site, error)

	Close func()
}

// site is the part of [Site] that a follower uses.
type site interface {
	Rewire(ctx context.Context, f *etcdservers.File, servers []string) error
	Resume(ctx context.Context, f *etcdservers.File) error
	Serving(ctx context.Context, f *etcdservers.File) error
}

// Follower keeps one apiserver's server list in sync with the etcd membership. It also reports which members the
// apiserver uses, so that operators can safely remove the other members.
//
// A Follower applies a new list once that list has been stable for the Settle duration, or once two consecutive checks
// have seen a member marked for removal. It changes nothing while etcd has no quorum. It retries failures with
// increasing delays.
type Follower struct {
	FollowOptions
	metrics *metrics
	health  health

	pending        pending
	rewireAttempts attempts
	problems       problemLog
	lastReport     Report // the last report written to etcd; zero before the first report
	list           listTopology

	// runsOldList is true if the last check found that the apiserver process and its file have different server lists.
	runsOldList bool

	// configAttempts tracks the attempts to update kubeadm's configuration. Its servers field is the last list written.
	configAttempts attempts

	wrapSite func(*Site) site // replaced in tests
}

// NewFollower returns a follower. [Follower.Run] starts it.
func NewFollower(o FollowOptions) *Follower {
	if o.Period == 0 {
		o.Period = DefaultPeriod
	}
	if o.Settle == 0 {
		o.Settle = DefaultSettle
	}
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}

	f := &Follower{FollowOptions: o, metrics: newMetrics(), wrapSite: func(s *Site) site { return s }}
	f.health.heartbeat(o.Now())
	f.problems.log = o.Log
	return f
}

// Run checks the membership periodically until ctx is done, and then returns nil. Failures are logged, exposed in the
// metrics and health endpoints, and retried.
func (f *Follower) Run(ctx context.Context) error {
	f.Log.Info("watching etcd for membership changes", "file", f.File, "period", f.Period, "settle", f.Settle)

	for ctx.Err() == nil {
		err := f.check(ctx)
		if ctx.Err() != nil {
			break
		}

		f.problems.record(err)
		f.health.recordCheck(f.Now(), err, f.state())
		_ = f.Sleep(ctx, f.Period) // fails only when ctx is done, which ends the loop
	}

	f.Log.Info("following has ended", "file", f.File)
	return nil
}

// check reads the membership once, and changes the server list if a change is due.
func (f *Follower) check(ctx context.Context) error {
	f.health.heartbeat(f.Now())

	file, err := etcdservers.Read(f.FS, f.File)
	if err != nil {
		return f.abandonCheck(withStage("read the file", err))
	}
	f.metrics.servers.Set(float64(len(file.Servers)))

	local, err := f.Open(ctx, file)
	if err != nil {
		return f.abandonCheck(withStage("reach etcd", err))
	}
	defer local.Close()

	c := &checkRun{Follower: f, file: file, local: local}
	if err := c.observe(ctx); err != nil {
		return f.abandonCheck(err)
	}
	if err := c.detectTopology(ctx); err != nil {
		return f.abandonCheck(err)
	}

	// Resume only after the members were observed, because resuming takes the lock, which requires quorum.
	resumed, err := c.resume(ctx)
	if resumed || err != nil {
		return f.abandonCheck(err)
	}

	return c.act(ctx)
}

// abandonCheck records that a check could not determine the cluster's members, and returns err. If a new server list was
// waiting to be applied, its waiting period starts over.
func (f *Follower) abandonCheck(err error) error {
	f.pending = pending{}
	f.metrics.pending.Set(0)
	f.metrics.inStep.Set(0)
	f.metrics.refused.Set(0) // the check chose no server list, so it refused none
	return err
}

// checkRun holds the state of one membership check.
type checkRun struct {
	*Follower
	file    *etcdservers.File
	local   *Local
	members *Membership
	answers map[string]uint64 // member IDs by server URL; see [Wish.Answers]
}

// observe reads the member list, and identifies the servers whose URLs match no member.
func (c *checkRun) observe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	m, err := c.local.Cluster.Observe(ctx)
	if err != nil {
		return withStage("observe the members", err)
	}

	c.answers = Answers(ctx, c.local.Dialer, c.wish(m), m.ClusterID)
	c.members = m
	c.metrics.observed.Set(unixSeconds(c.Now()))
	c.health.heartbeat(c.Now())
	return nil
}

// resume completes or reverts an interrupted rewiring, which a command or an earlier run of this agent has left behind.
// If the rewiring is still running, resume waits for it.
//
// resume reports whether it found a rewiring. If so, the file may have changed, and the current check is outdated.
func (c *checkRun) resume(ctx context.Context) (bool, error) {
	left, err := c.local.Left()
	if err == nil && !left {
		return false, nil
	}

	var s *Site
	if err == nil {
		s, err = c.site(ctx)
	}
	if err == nil {
		err = c.wrapSite(s).Resume(ctx, c.file)
	}
	if err != nil {
		return false, withStage("resume an interrupted change", err)
	}
	return true, nil
}

// site returns the apiserver's [Site], set up to report its progress to this follower.
func (c *checkRun) site(ctx context.Context) (*Site, error) {
	s, err := c.local.Site(ctx)
	if err != nil {
		return nil, fmt.Errorf("inspect this host: %w", err)
	}

	s.Reporter = progress{c.Follower}
	if restart := s.Restart; restart != nil {
		s.Restart = func(ctx context.Context) error { return c.runLongStep(ctx, s.Timeout, restart) }
	}
	return s, nil
}

// runLongStep runs a function that reports no progress, and keeps the liveness check passing meanwhile. The function
// must return within timeout.
func (c *checkRun) runLongStep(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	c.health.heartbeat(c.Now().Add(cmp.Or(timeout, DefaultTimeout)))
	defer func() { c.health.heartbeat(c.Now()) }()
	return do(ctx)
}

// wish returns the input to [Choose] for the given membership.
func (c *checkRun) wish(m *Membership) Wish {
	return Wish{
		Current: c.file.Servers, Topology: c.list.topology, Members: m.Members, Answers: c.answers,
		Addresses: c.local.Addresses, Secure: c.local.Secure,
	}
}

// choose returns the server list that the given membership requires.
func (c *checkRun) choose(m *Membership) (Choice, error) { return Choose(c.wish(m)) }

// act changes the apiserver's server list if a change is due. Otherwise it reports in etcd which servers the apiserver
// uses.
//
// One check never does both. So a change that follows a report is always based on a newer member list than the report was.
// Operators rely on this order: once a report has confirmed that the apiserver does not use a member marked for removal,
// the apiserver does not start using that member.
func (c *checkRun) act(ctx context.Context) error {
	choice, refused := c.choose(c.members)
	c.metrics.refused.Set(boolToFloat(refused != nil))
	if refused != nil {
		c.pending = pending{}
	} else {
		c.pending = c.pending.next(c.Now(), choice.Servers, SameServers(choice.Servers, c.file.Servers), c.dropsWithdrawn(choice))
	}

	c.metrics.inStep.Set(boolToFloat(refused == nil && !c.pending.exists() && !c.runsOldList))
	c.runsOldList = false // confirm sets this again if the process still has an old list
	c.metrics.pending.Set(c.pending.age(c.Now()).Seconds())

	if refused != nil {
		return errors.Join(withStage("choose the servers", refused), c.confirm(ctx))
	}

	// While an etcdha command is changing the membership, more changes may follow. So restart the period for which the new
	// server list must be stable. The exception is a new list that drops a member marked for removal: that list is applied
	// while the command still runs.
	if c.members.IsChanging && !c.pending.withdrawn {
		c.pending.since = c.Now()
	}
	if !c.pending.isDue(c.Now(), c.Settle) {
		return errors.Join(c.confirm(ctx), c.updateConfig(ctx, choice))
	}
	if err := c.rewireAttempts.backoffError(c.Now(), choice.Servers); err != nil {
		return errors.Join(err, c.confirm(ctx))
	}

	return c.rewire(ctx, choice)
}

// dropsWithdrawn reports whether choice drops a server only because its member is marked for removal.
func (c *checkRun) dropsWithdrawn(choice Choice) bool {
	all := *c.members
	all.Members = slices.Clone(all.Members)
	for i := range all.Members {
		all.Members[i].Withdrawn = false
	}

	unmarked, err := c.choose(&all)
	return err == nil && slices.ContainsFunc(c.file.Servers, func(server string) bool {
		return slices.Contains(unmarked.Servers, server) && !slices.Contains(choice.Servers, server)
	})
}

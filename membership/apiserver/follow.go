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
	// DefaultPeriod is the time between two checks. The apiserver leaves a withdrawn member
	// after two of them, while an operator waits for it.
	DefaultPeriod = 10 * time.Second
	// DefaultSettle outlasts an election, the restart of a member, and the moments
	// between the steps of one change of the membership.
	DefaultSettle = 30 * time.Second

	// lookTimeout bounds one check of the members: each of them has seconds to answer, and
	// all are asked concurrently.
	lookTimeout = 20 * time.Second
)

// FollowOptions are the options of a [Follower].
type FollowOptions struct {
	FS   fs.FS  // the root of the host
	File string // absolute path of the file that holds the list
	Host string // hostname, for the reports
	// Open connects to the etcd of the file. It is called for each check, so that a changed
	// list and rotated certificates take effect at once.
	Open func(ctx context.Context, f *etcdservers.File) (*Local, error)
	// UpdateConfig writes an external list to the configuration that upgrades read, unless it
	// is there already. It is called again until it succeeds. May be nil.
	UpdateConfig func(ctx context.Context, servers []string) error
	// Period is the time between two checks. Default: DefaultPeriod.
	Period time.Duration
	// Settle is how long the members must require the same new list before the apiserver
	// gets it. Default: DefaultSettle.
	Settle time.Duration
	Now    func() time.Time
	Sleep  func(context.Context, time.Duration) error // default: a timer
	Log    *slog.Logger
}

// Local is the host and the etcd of an apiserver, as its present file describes them.
type Local struct {
	Cluster  Cluster
	Registry Registry
	Dialer   Dialer // with the certificates of the file
	// Addresses are the addresses of this host, see [OwnAddresses]. Announced are those that
	// the apiserver may have announced, see [Announced].
	Addresses, Announced []string
	Secure               bool // see [Wish]
	// Left reports whether a killed rewiring has to be resumed by [Site.Resume].
	Left func() (bool, error)
	// Site is called when the apiserver has to be checked or rewired.
	Site  func(ctx context.Context) (*Site, error)
	Close func()
}

// site is the part of [Site] that a follower uses.
type site interface {
	Rewire(ctx context.Context, f *etcdservers.File, servers []string) error
	Resume(ctx context.Context, f *etcdservers.File) error
	Serving(ctx context.Context, f *etcdservers.File) error
}

// Follower keeps the list of one apiserver up to date with the members of its etcd. It
// reports which members the apiserver uses, so that other members can be removed.
//
// It changes the list when the members have required the same new one for the time
// Settle, or when it has seen a withdrawal twice in a row. It changes nothing while etcd
// has no quorum. After a failure it tries again, after longer and longer pauses.
type Follower struct {
	FollowOptions
	metrics *metrics
	health  health

	pending pending
	tried   attempts
	trouble trouble
	sent    Report // the last one; the zero value before that
	list    listTopology
	oldList bool     // the last check found an apiserver that runs with another list than that of the file
	config  attempts // to update the configuration that upgrades read; servers is its list when last written

	enter func(*Site) site // replaced in tests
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
	f := &Follower{FollowOptions: o, metrics: newMetrics(), enter: func(s *Site) site { return s }}
	f.health.beat(o.Now())
	f.trouble.log = o.Log
	return f
}

// Run follows the members until ctx ends, and then returns nil. It logs each failure,
// shows it in metrics and health, and tries again.
func (f *Follower) Run(ctx context.Context) error {
	f.Log.Info("watching etcd for membership changes", "file", f.File, "period", f.Period, "settle", f.Settle)
	for ctx.Err() == nil {
		err := f.look(ctx)
		if ctx.Err() != nil {
			break
		}
		f.trouble.tell(err)
		f.health.looked(f.Now(), err, f.state())
		_ = f.Sleep(ctx, f.Period) // it fails when ctx ends
	}
	f.Log.Info("following has ended", "file", f.File)
	return nil
}

// look checks the members once, and changes the list if it is time.
func (f *Follower) look(ctx context.Context) error {
	f.health.beat(f.Now())
	file, err := etcdservers.Read(f.FS, f.File)
	if err != nil {
		return f.outOfSight(during("read the file", err))
	}
	f.metrics.servers.Set(float64(len(file.Servers)))
	local, err := f.Open(ctx, file)
	if err != nil {
		return f.outOfSight(during("reach etcd", err))
	}
	defer local.Close()
	v := &visit{Follower: f, file: file, local: local}
	if err := v.observe(ctx); err != nil {
		return f.outOfSight(err)
	}
	if err := v.recognise(ctx); err != nil {
		return f.outOfSight(err)
	}
	if resumed, err := v.resume(ctx); resumed || err != nil { // needs the lock, and so quorum
		return f.outOfSight(err)
	}
	return v.act(ctx)
}

// outOfSight records that the members were not seen. A pending change has to settle
// again.
func (f *Follower) outOfSight(err error) error {
	f.pending = pending{}
	f.metrics.pending.Set(0)
	f.metrics.inStep.Set(0)
	f.metrics.refused.Set(0) // without the members there is nothing to decide
	return err
}

// visit is one check, after the file was read.
type visit struct {
	*Follower
	file    *etcdservers.File
	local   *Local
	members *Membership
	answers map[string]uint64 // see [Wish]
}

// observe reads the members.
func (v *visit) observe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	m, err := v.local.Cluster.Observe(ctx)
	if err != nil {
		return during("observe the members", err)
	}
	v.members, v.answers = m, Answers(ctx, v.local.Dialer, v.wish(m), m.ClusterID)
	v.metrics.observed.Set(seconds(v.Now()))
	v.health.beat(v.Now())
	return nil
}

// resume completes or reverts a change that was killed: one of this agent before it
// restarted, or one of a command. It waits for a change that still runs. It returns true
// if there was such a change. The file may then have changed, and this check is outdated.
func (v *visit) resume(ctx context.Context) (bool, error) {
	left, err := v.local.Left()
	if err == nil && !left {
		return false, nil
	}
	var s *Site
	if err == nil {
		s, err = v.site(ctx)
	}
	if err == nil {
		err = v.enter(s).Resume(ctx, v.file)
	}
	if err != nil {
		return false, during("resume an interrupted change", err)
	}
	return true, nil
}

// site returns the site, which reports its progress to this follower.
func (v *visit) site(ctx context.Context) (*Site, error) {
	s, err := v.local.Site(ctx)
	if err != nil {
		return nil, fmt.Errorf("inspect this host: %w", err)
	}
	s.Reporter = progress{v.Follower}
	if restart := s.Restart; restart != nil {
		s.Restart = func(ctx context.Context) error { return v.patiently(ctx, s.Timeout, restart) }
	}
	return s, nil
}

// patiently runs a function that reports no progress and ends within the timeout. Health
// checks pass meanwhile.
func (v *visit) patiently(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	v.health.beat(v.Now().Add(cmp.Or(timeout, DefaultTimeout)))
	defer func() { v.health.beat(v.Now()) }()
	return do(ctx)
}

// wish returns what decides the list, for these members.
func (v *visit) wish(m *Membership) Wish {
	return Wish{
		Current: v.file.Servers, Topology: v.list.topology, Members: m.Members, Answers: v.answers,
		Addresses: v.local.Addresses, Secure: v.local.Secure,
	}
}

// choose decides the list for these members.
func (v *visit) choose(m *Membership) (Choice, error) { return Choose(v.wish(m)) }

// act rewires the apiserver if that is due, and otherwise confirms which servers it uses.
// It never does both: a confirmation promises that every later decision knows the marks
// that were read for it.
func (v *visit) act(ctx context.Context) error {
	choice, refused := v.choose(v.members)
	v.metrics.refused.Set(bit(refused != nil))
	if refused != nil {
		v.pending = pending{}
	} else {
		v.pending = v.pending.next(v.Now(), choice.Servers, SameServers(choice.Servers, v.file.Servers), v.withdraws(choice))
	}
	v.metrics.inStep.Set(bit(refused == nil && !v.pending.waits() && !v.oldList))
	v.oldList = false // unless this check finds it again
	v.metrics.pending.Set(v.pending.age(v.Now()).Seconds())
	if refused != nil {
		return errors.Join(during("choose the servers", refused), v.confirm(ctx))
	}
	if v.members.IsChanging && !v.pending.withdrawn { // the time counts from the end of that command
		v.pending.since = v.Now()
	}
	if !v.pending.due(v.Now(), v.Settle) {
		return errors.Join(v.confirm(ctx), v.updateConfig(ctx, choice))
	}
	if err := v.tried.waits(v.Now(), choice.Servers); err != nil {
		return errors.Join(err, v.confirm(ctx))
	}
	return v.rewire(ctx, choice)
}

// withdraws reports whether a list drops a server only because its member is withdrawn.
func (v *visit) withdraws(choice Choice) bool {
	all := *v.members
	all.Members = slices.Clone(all.Members)
	for i := range all.Members {
		all.Members[i].Withdrawn = false
	}
	unmarked, err := v.choose(&all)
	return err == nil && slices.ContainsFunc(v.file.Servers, func(server string) bool {
		return slices.Contains(unmarked.Servers, server) && !slices.Contains(choice.Servers, server)
	})
}

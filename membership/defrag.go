package membership

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/membership/quorum"
)

// DefragOptions configure a defragmentation.
type DefragOptions struct {
	Client  Client
	Observe ObserveOptions
	Who     string // holder of the lock
	// Members are the members to defragment. Default: every voter.
	Members []quorum.ID
	// Free is the share of a db, from 0 to 1, that has to be free. Members with less, or with less than 1 MiB
	// free, are skipped. 0 skips none.
	Free float64
	// MayAct is called before each member stops serving, and before the leader is moved. Its error ends the
	// defragmentation. May be nil.
	MayAct func() error
	// Progress is called with each event, for people.
	Progress func(DefragProgress)
	// Observed is called with the state of the cluster at the end, unless there was an error. May be nil.
	Observed func(*Observation)
}

// DefragProgress is the progress of one member, or only a warning.
type DefragProgress struct {
	Member        string
	Leader        bool // it was the leader before
	Done          bool
	Before, After int64 // size of its db in bytes
	Warning       string
}

// Defrag defragments every voter, or the given members, one at a time. The leader is last, after its leadership was moved.
// A member does not serve requests while its db is rewritten. So Defrag returns an unsafe error ([fail.ErrUnsafe])
// if another member is not healthy, or if the others have no quorum. There are two exceptions: a cluster of one voter, and a
// NOSPACE alarm, since nothing can be written then anyway and defragmenting helps to end it. A member that is not
// healthy itself is skipped.
//
// etcd does not defragment learners. It copies the whole db, even if that frees little. Set [DefragOptions.Free] to skip
// members that are done when you call Defrag again after an error.
func Defrag(ctx context.Context, o DefragOptions) error {
	d := &defrag{options: o, led: make(map[quorum.ID]bool), done: make(map[quorum.ID]bool), warned: make(map[string]bool)}
	d.run = newRun(o.Client, o.Observe, o.Who, d)
	defer d.unlock(ctx)
	if err := d.all(ctx); err != nil {
		return fmt.Errorf("defragment: %w", err)
	}
	if o.Observed != nil {
		o.Observed(d.last)
	}
	return nil
}

// defrag is one call of Defrag. It is the [Reporter] of its own run, to report what it waits for.
type defrag struct {
	*run
	silent
	options DefragOptions
	led     map[quorum.ID]bool
	done    map[quorum.ID]bool
	warned  map[string]bool // by text
}

func (d *defrag) Waiting(_ Step, why string) { d.warn("waiting: " + why) }

func (d *defrag) warn(text string) {
	if !d.warned[text] {
		d.warned[text] = true
		d.options.Progress(DefragProgress{Warning: text})
	}
}

func (d *defrag) all(ctx context.Context) error {
	o, err := d.observe(ctx)
	if err != nil {
		return err
	}
	for _, m := range o.Listed() {
		if m.Learner {
			d.warn(fmt.Sprintf("%s is a learner, and etcd cannot defragment learners", m.Label()))
		}
	}
	for {
		m, err := d.pick(o)
		if err != nil || m == nil {
			return err
		}
		if err := d.ensureLock(ctx, Step{}); err != nil {
			return err
		}
		if d.lock == nil {
			d.warn("an alarm is active, so the cluster lock cannot be taken: make sure that nobody else is changing the cluster")
		}
		if o, err = d.observe(ctx); err != nil { // under the lock, so that nobody else changes it from here on
			return err
		}
		if m, err = d.pick(o); err != nil || m == nil {
			return err
		}
		if err := d.one(ctx, o, m); err != nil {
			return err
		}
		if o, err = d.back(ctx, m); err != nil {
			return err
		}
	}
}

// back waits until a rewritten member has caught up, so that the next one can stop
// serving.
func (d *defrag) back(ctx context.Context, m *Member) (*Observation, error) {
	for began := d.Now(); ; {
		o, err := d.observe(ctx)
		if err != nil || o.able(m.ID) || d.Now().Sub(began) >= patience {
			return o, err
		}
		d.warn("waiting: " + m.Label() + " is catching up")
		if err := d.Sleep(ctx, pause); err != nil {
			return nil, fmt.Errorf("wait for %s: %w", m.Label(), err)
		}
	}
}

// pick returns the member to defragment next, or nil if all are done. It returns an error if the cluster needs that
// member.
func (d *defrag) pick(o *Observation) (*Member, error) {
	if o.Leader == 0 {
		return nil, errNoLeader
	}
	m := d.next(o)
	if m == nil {
		return nil, nil
	}
	warning, err := o.spare(m, "is rewritten")
	if warning != "" {
		d.warn(warning)
	}
	return m, err
}

// next returns the voter to defragment next. The leader is last.
func (d *defrag) next(o *Observation) *Member {
	var next *Member
	for _, m := range o.Listed() {
		switch {
		case m.Learner || d.done[m.ID]:
		case len(d.options.Members) > 0 && !slices.Contains(d.options.Members, m.ID):
		case m.Status != nil && m.Status.FreesLittle(d.options.Free):
		case !o.able(m.ID):
			d.warn(fmt.Sprintf("%s was not defragmented: it is not healthy (%s)", m.Label(), o.Health(m)))
		case next == nil || next.ID == o.Leader:
			next = m
		}
	}
	return next
}

// minFree is the least that is worth a defragmentation. etcd always has a few free pages, which can be more than a tenth of
// a small db, right after it was defragmented too.
const minFree = 1 << 20 // bytes

// FreesLittle reports whether [Defrag] skips the member if [DefragOptions.Free] is share.
func (s *Status) FreesLittle(share float64) bool {
	free := s.DBSize - s.DBSizeInUse
	return share > 0 && (free < minFree || float64(free) < share*float64(s.DBSize))
}

// one defragments a member. If it leads, one moves the leadership instead, and the next
// round defragments it.
func (d *defrag) one(ctx context.Context, o *Observation, m *Member) error {
	if m.ID == o.Leader {
		if next := o.healthiest(anyone); next != nil {
			d.led[m.ID] = true
			return d.moveLeader(ctx, m, o.step(quorum.MoveLeader, next))
		}
	}
	p := DefragProgress{Member: m.Label(), Leader: d.led[m.ID], Before: m.Status.DBSize}
	if d.lock != nil && d.lock.Held(actTimeout) != nil {
		return nil // the next round takes the lock again and observes the cluster
	}
	if err := d.mayAct(m); err != nil {
		return err
	}
	d.options.Progress(p)
	if err := d.rewrite(ctx, m); err != nil {
		return fmt.Errorf("%s: %w", m.Label(), err)
	}
	d.done[m.ID] = true
	s, err := d.Client.Status(ctx, m.Endpoint)
	if err != nil {
		return fmt.Errorf("%s was defragmented, but its status could not be read: %w", m.Label(), err)
	}
	p.Done, p.After = true, s.DBSize
	d.options.Progress(p)
	return nil
}

func (d *defrag) mayAct(m *Member) error {
	if d.options.MayAct == nil {
		return nil
	}
	if err := d.options.MayAct(); err != nil {
		return fmt.Errorf("%s: %w", m.Label(), err)
	}
	return nil
}

// moveLeader calls MayAct before each attempt, since attempts can take long.
func (d *defrag) moveLeader(ctx context.Context, leader *Member, s Step) error {
	for !d.last.took(s) {
		p := judge(d.last, s)
		err := d.permit(p)
		if err == nil {
			err = d.mayAct(leader)
		}
		if err == nil {
			err = d.take(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

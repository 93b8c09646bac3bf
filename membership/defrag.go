package membership

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/quorum"
)

// DefragOptions configure a defragmentation.
type DefragOptions struct {
	Client  Client
	Observe ObserveOptions
	Who     string // name of the lock holder, shown to other operators

	// Members are the members to defragment. Default: every voter.
	Members []quorum.ID

	// Free is the fraction of a db, from 0 to 1, that must be unused for a defragmentation. A member is skipped if its
	// db has a smaller unused fraction, or less than 1 MiB unused. If Free is 0, neither limit applies.
	Free float64

	// MayAct, if not nil, is called before each member stops serving, and before the leadership is moved. If it returns
	// an error, the defragmentation stops.
	MayAct func() error

	// Progress is called with each event to show to the user.
	Progress func(DefragProgress)

	// Observed, if not nil, is called with the final state of the cluster after a successful defragmentation.
	Observed func(*Observation)
}

// DefragProgress reports either the progress of one member or a warning.
type DefragProgress struct {
	Member        string
	Leader        bool // the member was the leader, and handed over before its defragmentation
	Done          bool
	Before, After int64 // db size in bytes
	Warning       string
}

// Defrag defragments every voter, or the given members, one at a time. The leader goes last, and hands over its
// leadership first. Unhealthy members are skipped, and so are learners, which etcd cannot defragment.
//
// A member serves no requests while its db is rewritten. Defrag therefore returns an unsafe error ([fail.ErrUnsafe]) if
// another member is unhealthy, or if the other members have no quorum. It makes an exception for a cluster with one
// voter. It also makes an exception during a NOSPACE alarm, which already blocks writes and which defragmentation helps
// to clear. If a member's disk is on this host, Defrag also refuses unless that disk has room for the new db.
//
// etcd copies the whole db, even if that frees little space. When you retry after an error, set [DefragOptions.Free] to
// skip the members that are done.
func Defrag(ctx context.Context, o DefragOptions) error {
	d := newDefrag(o)
	defer d.unlock(ctx)

	if err := d.defragAll(ctx); err != nil {
		return fmt.Errorf("defragment: %w", err)
	}

	if o.Observed != nil {
		o.Observed(d.last)
	}
	return nil
}

// PlanDefrag returns the members that [Defrag] would defragment now, in that order, or the error with which it would refuse
// to begin. It reports the same warnings, and calls [DefragOptions.Observed] with the state of the cluster. It changes
// nothing, and takes no lock.
func PlanDefrag(ctx context.Context, o DefragOptions) ([]*Member, error) {
	d := newDefrag(o)
	seen, err := d.begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("defragment: %w", err)
	}

	var planned []*Member
	for {
		m, err := d.pick(seen)
		if err != nil {
			return nil, fmt.Errorf("defragment: %w", err)
		}
		if m == nil {
			break
		}

		d.done[m.ID] = true
		planned = append(planned, m)
	}

	if o.Observed != nil {
		o.Observed(seen)
	}
	return planned, nil
}

// defrag holds the state of one call to Defrag. It implements [Reporter], to pass on the reasons for waiting.
type defrag struct {
	*run
	nopReporter
	options   DefragOptions
	wasLeader map[quorum.ID]bool
	done      map[quorum.ID]bool
	warned    map[string]bool // warnings that were already shown
}

func newDefrag(o DefragOptions) *defrag {
	d := &defrag{options: o, wasLeader: make(map[quorum.ID]bool), done: make(map[quorum.ID]bool), warned: make(map[string]bool)}
	d.run = newRun(o.Client, o.Observe, o.Who, d)
	return d
}

func (d *defrag) Waiting(_ Step, why advice.Hint) { d.warn("waiting: " + why.Text) }

func (d *defrag) warn(text string) {
	if !d.warned[text] {
		d.warned[text] = true
		d.options.Progress(DefragProgress{Warning: text})
	}
}

// begin observes the cluster, warns of its learners, and checks the disks that it can see.
func (d *defrag) begin(ctx context.Context) (*Observation, error) {
	o, err := d.observe(ctx)
	if err != nil {
		return nil, err
	}

	for _, m := range o.Listed() {
		if m.Learner {
			d.warn(fmt.Sprintf("%s is a learner, and etcd cannot defragment learners", m.Label()))
		}
	}

	for _, m := range o.filter(func(m *Member) bool { return d.wants(m) && o.isHealthy(m.ID) }) {
		if err := d.checkRoom(ctx, m); err != nil {
			return nil, err
		}
	}
	return o, nil
}

func (d *defrag) defragAll(ctx context.Context) error {
	o, err := d.begin(ctx)
	if err != nil {
		return err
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

		// Observe again under the lock, which keeps other operators from changing the cluster.
		if o, err = d.observe(ctx); err != nil {
			return err
		}
		if m, err = d.pick(o); err != nil || m == nil {
			return err
		}

		if err := d.defragMember(ctx, o, m); err != nil {
			return err
		}
		if o, err = d.waitCaughtUp(ctx, m); err != nil {
			return err
		}
	}
}

// waitCaughtUp waits until a defragmented member has caught up, so that the next member can stop serving.
func (d *defrag) waitCaughtUp(ctx context.Context, m *Member) (*Observation, error) {
	for began := d.Now(); ; {
		o, err := d.observe(ctx)
		if err != nil || o.isHealthy(m.ID) || d.Now().Sub(began) >= transientTimeout {
			return o, err
		}

		d.warn("waiting: " + m.Label() + " is catching up")
		if err := d.Sleep(ctx, retryInterval); err != nil {
			return nil, fmt.Errorf("wait for %s: %w", m.Label(), err)
		}
	}
}

// pick returns the member to defragment next, or nil if all members are done. It returns an error if it is not safe to
// take that member out of service.
func (d *defrag) pick(o *Observation) (*Member, error) {
	if o.Leader == 0 {
		return nil, errNoLeader
	}

	m := d.next(o)
	if m == nil {
		return nil, nil
	}

	warning, err := o.checkOutage(m, "is rewritten")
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
		case !d.wants(m):
		case !o.isHealthy(m.ID):
			d.warn(fmt.Sprintf("%s was not defragmented: it is not healthy (%s)", m.Label(), o.Health(m)))
		case next == nil || next.ID == o.Leader:
			next = m
		}
	}
	return next
}

// wants reports whether m remains to be defragmented.
func (d *defrag) wants(m *Member) bool {
	isSelected := len(d.options.Members) == 0 || slices.Contains(d.options.Members, m.ID)
	isSkipped := m.Learner || m.Status != nil && m.Status.FreesLittle(d.options.Free)
	return isSelected && !isSkipped && !d.done[m.ID]
}

// minFree is the smallest amount of unused space that is worth a defragmentation. Even a freshly defragmented db has a
// few free pages, and they can exceed a tenth of a small db.
const minFree = 1 << 20 // in bytes

// FreesLittle reports whether the db has so little unused space that [Defrag] skips the member. The share argument is
// the value of [DefragOptions.Free].
func (s *Status) FreesLittle(share float64) bool {
	free := s.DBSize - s.DBSizeInUse
	return share > 0 && (free < minFree || float64(free) < share*float64(s.DBSize))
}

// defragMember defragments m. If m is the leader and another voter is healthy, defragMember only moves the leadership to
// that voter, and a later call defragments m.
func (d *defrag) defragMember(ctx context.Context, o *Observation, m *Member) error {
	if m.ID == o.Leader {
		if next := o.healthiest(anyMember); next != nil {
			d.wasLeader[m.ID] = true
			return d.moveLeader(ctx, m, o.step(quorum.MoveLeader, next))
		}
	}

	// Check again, because the disk may have filled up during the turns of the other members.
	if err := d.checkRoom(ctx, m); err != nil {
		return err
	}

	p := DefragProgress{Member: m.Label(), Leader: d.wasLeader[m.ID], Before: m.Status.DBSize}
	if d.lock != nil && d.lock.Held(changeTimeout) != nil {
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

	p.Done = true
	p.After = s.DBSize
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

// moveLeader moves the leadership, and retries until the move takes effect. It calls MayAct before each attempt,
// because an attempt can take a long time.
func (d *defrag) moveLeader(ctx context.Context, leader *Member, s Step) error {
	for !d.last.tookEffect(s) {
		p := evaluateStep(d.last, s)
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

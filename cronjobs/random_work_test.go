package cronjobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// begun identifies a run.
type begun struct {
	cluster string
	job     jobname.Name
	at      time.Time
}

// step is an irrevocable step, from the call of MayAct to its end.
type step struct {
	begun
	asked, made time.Time
}

// work is what the jobs do. Most are quick, some last longer than their slot, and some fail. Each ends with an
// irrevocable step.
func (c *chaos) work(ctx context.Context, cluster string, r Run) (string, error) {
	b := begun{cluster, r.Job, time.Now()}
	defer context.AfterFunc(ctx, func() {
		c.dice.Lock()
		defer c.dice.Unlock()
		c.over[b] = time.Now()
	})()

	d := time.Duration(c.n(120)) * time.Second
	if c.chance(5) && !c.quieted() {
		d = time.Duration(c.n(180)) * time.Minute
	}
	if _, err := takes(d)(ctx, cluster, r); err != nil {
		return c.outlast(ctx, b, r)
	}

	if err := c.step(b, r); err != nil {
		return "", err
	}
	if ctx.Err() != nil {
		return c.outlast(ctx, b, r)
	}

	if c.quieted() {
		return "done", nil
	}
	switch c.n(20) {
	case 0:
		return "", fail.Verificationf("damaged")
	case 1, 2:
		return "", errors.New("refused")
	}
	return "done", nil
}

// step takes a step if MayAct allows it, within the time that the end of a term leaves.
func (c *chaos) step(b begun, r Run) error {
	asked := time.Now()
	if err := r.MayAct(); err != nil {
		return err
	}
	time.Sleep(time.Duration(c.n(int(termLeft))))
	c.dice.Lock()
	defer c.dice.Unlock()
	c.steps = append(c.steps, step{b, asked, time.Now()})
	return nil
}

// outlast stops late, sometimes later than the end of the lease. In some cases, the run has still
// succeeded.
func (c *chaos) outlast(ctx context.Context, b begun, r Run) (string, error) {
	d := termLeft
	if c.chance(25) {
		d = 12 * leaseLeft
	}
	time.Sleep(time.Second + time.Duration(c.n(int(d))))
	if errors.Is(ctx.Err(), context.Canceled) && r.MayAct() == nil { // otherwise the deadline of the job has passed
		c.t.Errorf("%s of %s may act after its term", b.job, b.cluster)
	}
	if !c.chance(30) {
		return "", ctx.Err()
	}
	c.dice.Lock()
	defer c.dice.Unlock()
	c.late[begun{b.cluster, b.job, r.Slot.UTC()}] = true
	return "done", nil
}

func (c *chaos) quieted() bool {
	c.dice.Lock()
	defer c.dice.Unlock()
	return c.quiet
}

var errDown = errors.New("the store is down")

func (c *chaos) store() error {
	c.dice.Lock()
	defer c.dice.Unlock()
	if c.down {
		return errDown
	}
	return nil
}

// keeps accepts a record, refuses it, or accepts it and loses the answer.
func (c *chaos) keeps(status.Record) (bool, error) {
	if err := c.store(); err != nil {
		return false, err
	}
	if c.quieted() {
		return true, nil
	}
	switch c.n(20) {
	case 0:
		return false, errors.New("connection refused")
	case 1:
		return true, errors.New("connection reset")
	}
	return true, nil
}

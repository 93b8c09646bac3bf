package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// round maps the name of each job to its usage in one round.
type round map[string]usage

func (o *options) newRounds() []round {
	rounds := make([]round, o.rounds)
	for i := range rounds {
		rounds[i] = make(round)
	}
	return rounds
}

// measureBackup measures how snapshots are saved, verified and restored.
func (t *tools) measureBackup(ctx context.Context, w io.Writer) (err error) {
	t.gateway, err = startGateway(ctx, t.o, t.dir, false)
	if err != nil {
		return err
	}
	defer t.gateway.close()
	rounds, err := t.measureUsual(ctx)
	if err != nil {
		return err
	}
	large, err := t.measureLarge(ctx)
	if err != nil {
		return err
	}
	printBackup(w, t.o, rounds, large)
	return nil
}

// measureUsual measures all jobs. The member runs only as long as it is needed.
func (t *tools) measureUsual(ctx context.Context) ([]round, error) {
	rounds := t.o.newRounds()
	err := t.withMember(ctx, &t.o.small, func(m *member) error { return t.measure(ctx, rounds, m, t.smallSaves(m)) })
	if err != nil {
		return nil, err
	}
	err = t.withMember(ctx, &t.o.usual, func(m *member) error {
		return t.measure(ctx, rounds, m, slices.Concat(t.etcdhaSaves(m), t.besideMember(m)))
	})
	if err != nil {
		return nil, err
	}
	return rounds, t.measure(ctx, rounds, nil, t.restores())
}

// measureLarge runs each job once whose memory must not depend on the size of the db.
func (t *tools) measureLarge(ctx context.Context) (round, error) {
	large := make(round)
	err := t.withMember(ctx, &t.o.large, func(m *member) error {
		return t.measure(ctx, []round{large}, m, t.etcdhaSaves(m))
	})
	if err != nil {
		return nil, err
	}
	return large, t.measure(ctx, []round{large}, nil, t.restores()[:1])
}

// withMember calls f with a member that holds the data s, of which there is a snapshot. The snapshot stays until the
// next call.
func (t *tools) withMember(ctx context.Context, s *shape, f func(*member) error) (err error) {
	if err := os.RemoveAll(t.snapshot); err != nil {
		return err
	}

	m, err := startMember(ctx, t.o, t.dir, *s)
	if err != nil {
		return fmt.Errorf("start member: %w", err)
	}
	defer func() { err = errors.Join(err, m.close()) }()

	t.o.progress("saving a snapshot") // which also reads the whole db into the cache
	if _, err := measure(ctx, t.save(m, "host", t.snapshot)[0], environment(t.dir)); err != nil {
		return err
	}

	fi, err := os.Stat(t.snapshot)
	if err != nil {
		return err
	}
	s.size = fi.Size()
	return f(m)
}

// measure runs all jobs once a round, in every second round in the opposite order. m may be nil.
func (t *tools) measure(ctx context.Context, rounds []round, m *member, jobs []job) error {
	jobs = slices.Clone(jobs)
	for i, r := range rounds {
		for _, j := range jobs {
			used, err := t.run(ctx, m, j)
			if err != nil {
				return err
			}
			r[j.name] = used
			t.o.progress("round %d: %s: %.2f s", i+1, j.name, used.wall.Seconds())
		}
		slices.Reverse(jobs)
	}
	return nil
}

// run runs the steps of a job, and removes what they made.
func (t *tools) run(ctx context.Context, m *member, j job) (used usage, err error) {
	defer func() {
		for _, path := range j.clear {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}()

	unix.Sync() // the job would otherwise wait for data of the one before it
	if j.do != nil {
		return j.do(ctx)
	}

	var w *writer
	if j.besideWriter {
		if w, err = m.startWriter(ctx); err != nil {
			return used, err
		}
		defer w.stop()
	}

	before := m.cpu()
	for _, step := range j.steps {
		u, err := measure(ctx, step, append(environment(t.dir), j.env...))
		if err != nil {
			return used, err
		}
		used = used.then(u)
	}
	used.member = m.cpu() - before

	if w != nil {
		used.lostPuts, used.slowest = w.lost(), time.Duration(w.slowest.Load())
	}
	if j.store != "" {
		used.stored, err = sizeOf(j.store)
	}
	if j.name == etcdhaRehearse {
		used.etcds, err = timeOfEtcds(used.output)
	}
	return used, err
}

// median returns the middle of the values, or the mean of the middle two.
func median(values []float64) float64 {
	values = slices.Sorted(slices.Values(values))
	n := len(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}

// percentile returns the smallest of the values that at least percent of them do not exceed, or 0 without values.
func percentile(values []time.Duration, percent int) time.Duration {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)*percent+99)/100-1]
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/status/jobname"
)

// measureBill counts the requests and bytes of what init sets up, with and without a lock of 30 days.
func (t *tools) measureBill(ctx context.Context, w io.Writer) error {
	const week = 7 * day
	for _, store := range []struct {
		isLocked bool
		ages     []time.Duration // of the backups after a prune
		stored   float64         // bytes, on average
	}{
		{false, slices.Concat(every(time.Hour, 1, 23), every(day, 1, 14), every(week, 3, 8)), 56*backupSize + 3.5*changesPerDay},
		// The lifecycle rule keeps what was pruned or merged for 30 more days, and merges write each change three times.
		{true, slices.Concat(every(time.Hour, 1, 719), every(week, 5, 8)), (736+720)*backupSize + (3+1)*30*changesPerDay},
	} {
		err := t.withInstallation(ctx, store.isLocked, store.ages, func(in *installation) error {
			m := &month{installation: in}
			if err := m.count(ctx); err != nil {
				return err
			}
			fmt.Fprintf(w, "\nA month with %d backups; locked: %t.\n\n", len(store.ages)+1, store.isLocked)
			m.print(w, store.stored)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// month makes the calls of the daemon's scheduler, with a clock that it moves forward.
type month struct {
	*installation
	bill
}

// Names of items, beside those of the jobs.
const (
	watching  = "three daemons watch the store"
	capturing = "capture"
)

// lookPeriod is how often a daemon reads the change log, and a passive one the record of the job health.
const lookPeriod = 5 * time.Minute

func (m *month) count(ctx context.Context) error {
	plain, captured := m.cluster, m.cluster
	plain.Capture, plain.Keep.Moments, captured.CaptureInterval = nil, 0, quickInterval
	active, activeErr := m.newWorker(plain)
	passive, passiveErr := m.newWorker(plain)
	capturer, capturerErr := m.newWorker(captured)
	if err := cmp.Or(activeErr, passiveErr, capturerErr); err != nil {
		return err
	}
	defer active.Close()
	defer passive.Close()
	defer capturer.Close()

	if err := m.countRehearsal(ctx, capturer); err != nil {
		return err
	}
	// The day goes from noon to noon, so that the capture after it lists a half day of backups, as it does on average.
	noon := time.Now().Truncate(day).Add(day + day/2)
	m.ahead.Store(int64(time.Until(noon)))
	if err := m.runJob(ctx, active, jobname.Snapshot); err != nil {
		return err
	}
	if err := observe(ctx, active); err != nil {
		return err
	}
	if err := observe(ctx, passive); err != nil {
		return err
	}
	m.o.progress("counting a day")
	for _, since := range every(time.Minute, 1, int(day/time.Minute)) {
		m.ahead.Store(int64(time.Until(noon.Add(since))))
		if err := m.countMinute(ctx, active, passive, noon.Add(since)); err != nil {
			return err
		}
	}
	m.o.progress("counting a capture")
	return m.countChanges(ctx, capturer)
}

func observe(ctx context.Context, w *jobs.Worker) error {
	if s := w.Observe(ctx).Stores[0]; s.Err != "" || s.Unread > 0 {
		return fmt.Errorf("%d backups cannot be read: %s", s.Unread, s.Err)
	}
	return nil
}

func (m *month) countMinute(ctx context.Context, active, passive *jobs.Worker, now time.Time) (err error) {
	var asked []jobname.Name // the jobs whose records the passive daemon reads
	for _, j := range m.cluster.Jobs {
		isCountedApart := j.Name == jobname.Verify || j.Name == jobname.Rehearse
		switch {
		case j.Name == jobname.Health:
			if now.Equal(now.Truncate(lookPeriod)) {
				asked = append(asked, j.Name)
			}
		case !isCountedApart && j.Schedule.Latest(now).Equal(now):
			m.meter.take()
			err = errors.Join(err, m.runJob(ctx, active, j.Name), observe(ctx, active))
			m.add("`"+string(j.Name)+"`", m.meter.take(), daysOfAMonth)
			asked = append(asked, j.Name)
		}
	}

	m.meter.take()
	err = errors.Join(err, observe(ctx, active))
	m.add(watching, m.meter.take(), daysOfAMonth)

	for _, name := range asked {
		_, lastErr := passive.Last(ctx, name)
		err = errors.Join(err, lastErr)
	}
	err = errors.Join(err, observe(ctx, passive))
	m.add(watching, m.meter.take(), daysOfAMonth*(daemons-1))
	return err
}

// countChanges counts the capture, and all that reads its log. The log ends with the usual number of single segments.
func (m *month) countChanges(ctx context.Context, w *jobs.Worker) error {
	const merged = 2 * changelog.MergeAtOnce
	const segments = merged + usualSingles
	timesOf := func(period time.Duration) float64 { return float64(daysOfAMonth*day) / float64(period) }
	if err := observe(ctx, w); err != nil {
		return err
	}
	m.meter.take()
	if err := m.capture(ctx, w, segments); err != nil {
		return err
	}
	all, interval := m.meter.take(), m.cluster.CaptureInterval
	listings := where(all, func(r *request) bool { return r.isList && r.isOfLog() })
	isOfSegment := func(r *request) bool { return r.isOfLog() && r.method == http.MethodPut }
	isLogRead := func(r *request) bool { return r.method == http.MethodGet && r.isOfLog() && !r.isList }
	puts := float64(len(where(all, isOfSegment)) - merged/changelog.MergeAtOnce)
	m.add(capturing, where(all, func(r *request) bool { return r.isList }), timesOf(changelog.ListingPeriod(interval))/float64(len(listings)))
	m.add(capturing, where(all, func(r *request) bool { return !r.isList && !isLogRead(r) }), timesOf(interval)/puts)
	m.add(capturing, where(all, isLogRead), 3*timesOf(interval)/merged) // the second merge reads all of it, and reads that back

	err := observe(ctx, w)
	isOfLook := func(r *request) bool {
		return r.isOfLog() || strings.Contains(r.key, "/jobs/follow/") || r.method == http.MethodHead
	}
	m.add(watching, where(m.meter.take(), isOfLook), daemons*timesOf(lookPeriod))

	err = errors.Join(err, m.runJob(ctx, w, jobname.Verify))
	m.add("`verify`", m.meter.take(), timesOf(7*day))
	m.item("`verify`").changes *= float64(m.cluster.Keep.Moments+day/2) / float64(segments*interval)
	return err
}

// countRehearsal needs the real time, for the certificates of its member. A rehearsal follows its backup by half an hour.
func (m *month) countRehearsal(ctx context.Context, w *jobs.Worker) error {
	if err := m.runJob(ctx, w, jobname.Snapshot); err != nil {
		return err
	}
	if err := m.capture(ctx, w, 2); err != nil {
		return err
	}
	m.meter.take()
	err := m.runJob(ctx, w, jobname.Rehearse)
	m.add("`rehearse`", m.meter.take(), daysOfAMonth)
	m.item("`rehearse`").changes *= float64(time.Hour/2) / float64(2*m.cluster.CaptureInterval)
	return err
}

package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// capturing returns a cluster with stores that all get every change.
func capturing(c config.Cluster, stores ...string) config.Cluster {
	c.Capture = stores
	return stored(c, stores...)
}

// diary has lines with the time of the day.
type diary struct {
	w     *world
	lines []string
}

func (d *diary) note(format string, args ...any) {
	d.w.change(func() { d.lines = append(d.lines, time.Now().UTC().Format("15:04:05 ")+fmt.Sprintf(format, args...)) })
}

func (d *diary) has(want ...string) {
	d.w.t.Helper()
	d.w.change(func() { d.w.same("the captures", slices.Sorted(slices.Values(d.lines)), want) })
}

// The active instance captures for its whole term, and with the configuration in use.
func TestCaptureFollowsTheTerm(t *testing.T) {
	tell(t, "2026-03-02T10:00:00Z", func(w *world) {
		d := &diary{w: w}
		w.capture = func(ctx context.Context, instance string, r CaptureRun) error {
			d.note("%s begins %s", instance, r.Store)
			r.Report(time.Now(), nil, nil)
			<-ctx.Done()
			d.note("%s ends %s", instance, r.Store)
			return nil
		}
		c, ballot := capturing(named("production", w.job(jobname.Snapshot, "@hourly")), "s3"), w.ballot("production")
		ballot.give("a")
		a, b := w.start("a", c), w.start("b", c)
		w.until("10:10:00")
		ballot.give("b")
		w.until("10:20:00")
		standby, active := a.of("production").Captures, b.of("production").Captures
		if !reflect.DeepEqual(standby[0], status.Capture{Store: "s3"}) || active[0].Complete.IsZero() {
			w.t.Errorf("the standby shows %+v, and the active instance %+v", standby, active)
		}
		if err := b.configure(func(f *config.File) { f.Clusters[0] = capturing(named("production", c.Jobs...), "far") }); err != nil {
			w.t.Fatal(err)
		}
		w.until("10:30:00")
		a.stop()
		b.stop()
		d.has("10:00:00 a begins s3", "10:10:00 a ends s3", "10:10:00 b begins s3",
			"10:20:00 b begins far", "10:20:00 b ends s3", "10:30:00 b ends far")
	})
}

// A capture that panics or is refused is shown, is tried again after a pause, and does not affect the other stores.
func TestCaptureFailsAlone(t *testing.T) {
	tell(t, "2026-03-02T10:00:00Z", func(w *world) {
		d, panics := &diary{w: w}, 2
		w.capture = func(ctx context.Context, _ string, r CaptureRun) error {
			d.note("%s", r.Store)
			switch {
			case r.Store == "locked":
				return fail.WithHint(fail.Usagef("it locks its objects"), "use another one")
			case r.Store == "buggy" && panics > 0:
				panics--
				panic("a bug")
			}
			r.Report(time.Now(), nil, nil)
			<-ctx.Done()
			return nil
		}
		n := w.start("a", capturing(named("production", w.job(jobname.Snapshot, "@hourly")), "good", "buggy", "locked"))
		defer n.stop()
		w.until("10:01:10")
		d.has("10:00:00 buggy", "10:00:00 good", "10:00:00 locked", "10:00:30 buggy", "10:00:30 locked", "10:01:00 buggy", "10:01:00 locked")
		c := n.of("production")
		want := (status.Capture{Store: "locked", Err: "it locks its objects", Hint: advice.Prose("use another one"), Refused: true})
		if !reflect.DeepEqual(c.Captures[2], want) || c.Captures[1].Err != "" {
			w.t.Errorf("shown are %+v", c.Captures)
		}
		if len(c.Troubles) != 2 || !strings.Contains(c.Troubles[1].Err, "a bug") {
			w.t.Errorf("the last errors are %+v", c.Troubles)
		}
	})
}

// The backup for a capture waits for a defragmentation, and has the deadline of the job snapshot.
func TestBackupOfACaptureTakesItsTurn(t *testing.T) {
	tell(t, "2026-03-02T10:00:00Z", func(w *world) {
		d := &diary{w: w}
		w.do = takes(10 * time.Minute)
		w.capture = func(ctx context.Context, _ string, r CaptureRun) error {
			time.Sleep(35 * time.Minute)
			err := r.InTurn(ctx, func(ctx context.Context) error {
				d.note("begins")
				<-ctx.Done()
				return ctx.Err()
			})
			d.note("late: %t", errors.Is(err, context.DeadlineExceeded))
			<-ctx.Done()
			return nil
		}
		snapshot := w.job(jobname.Snapshot, "@daily")
		snapshot.Deadline = 15 * time.Minute
		n := w.start("a", capturing(named("production", snapshot, w.job(jobname.Defrag, "30 10 * * *")), "s3"))
		defer n.stop()
		w.until("11:00:00")
		d.has("10:40:00 begins", "10:55:00 late: true")
	})
}

// Each new hole is one event. Holes from before the start are none.
func TestEachNewHoleInTheLogSendsOneEvent(t *testing.T) {
	tell(t, "2026-03-02T10:00:00Z", func(w *world) {
		w.capture = func(ctx context.Context, _ string, _ CaptureRun) error { <-ctx.Done(); return nil }
		see := func(holes ...status.Period) {
			w.change(func() {
				w.stores = []status.Store{{Name: "s3", Read: time.Now(), Log: status.Log{Read: time.Now(), Holes: holes}}}
			})
		}
		old := status.Period{Since: time.Now().Add(-3 * time.Hour), Until: time.Now().Add(-2 * time.Hour)}
		fresh := status.Period{Since: time.Now(), Until: time.Now().Add(7 * time.Minute)}
		see(old)
		n := w.start("a", capturing(named("production", w.job(jobname.Snapshot, "@daily")), "s3"))
		defer n.stop()
		w.until("10:10:00")
		see(old, fresh)
		w.until("10:20:00")
		see(fresh) // after a prune
		w.until("10:30:00")
		if told := w.told(); len(told) != 1 || !strings.HasSuffix(told[0],
			"notice: production: the change log in store s3 has a hole of 7 minutes starting at 2026-03-02 10:00 UTC; that period "+
				"cannot be restored") {
			w.t.Errorf("events: %q", told)
		}
	})
}

// A single run says that nothing is captured, unless a daemon may be active.
func TestOnceDoesNotCapture(t *testing.T) {
	tell(t, "2026-03-02T10:00:00Z", func(w *world) {
		w.log = new(strings.Builder)
		n := w.node("a", capturing(named("production", w.job(jobname.Snapshot, "@daily"), w.job(jobname.Verify, "@daily")), "s3"))
		for _, job := range []jobname.Name{jobname.Verify, jobname.Snapshot} {
			if _, err := n.Once(w.t.Context(), "production", job); err != nil {
				w.t.Fatal(err)
			}
			const msg = ` msg="--once ignores the capture setting: changes between backups are not saved"`
			if warned := strings.Contains(w.log.String(), slog.LevelWarn.String()+msg); warned != (job == jobname.Snapshot) {
				w.t.Errorf("the log of %s:\n%s", job, w.log)
			}
		}
	})
}

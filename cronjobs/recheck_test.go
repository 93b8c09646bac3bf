package cronjobs

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

type probing struct {
	Worker
	mayPass func() bool
}

func (p probing) MayPass(context.Context, status.Record) bool { return p.mayPass() }

func (w *world) startProbing(name jobname.Name, mayPass func() bool) *node {
	n := w.node("a", named("c", w.job(name, "0 4 * * *")))
	n.o.Open = func(f *config.File, c config.Cluster) (Worker, error) {
		worker, err := n.open(f, c)
		return probing{worker, mayPass}, err
	}
	n.run()
	return n
}

func TestAFailureEndsWithItsCause(t *testing.T) {
	final := fail.Usagef("refused")
	for name, c := range map[string]struct {
		job                            jobname.Name
		err                            error
		isProbed, isObserved, restarts bool
		passes                         bool
	}{
		"a fixed finding":      {job: jobname.Audit, err: final, isProbed: true, passes: true},
		"a better verdict":     {job: jobname.Verify, err: final, isObserved: true, passes: true},
		"between two retries":  {job: jobname.Verify, err: errors.New("refused"), isObserved: true, passes: true},
		"a restart":            {job: jobname.Rehearse, err: final, restarts: true, passes: true},
		"no sign of a change":  {job: jobname.Verify, err: final},
		"nothing left to free": {job: jobname.Defrag, err: final, isProbed: true, passes: true},
		"a defragmentation":    {job: jobname.Defrag, err: final, isObserved: true},
	} {
		tell(t, "2026-03-10T03:59:00Z", func(w *world) {
			var isFixed atomic.Bool
			w.quorum = func() bool { return !c.isObserved || isFixed.Load() }
			w.do = func(context.Context, string, Run) (string, error) {
				if isFixed.Load() {
					return "done", nil
				}
				return "", c.err
			}
			mayPass := func() bool { return c.isProbed && isFixed.Load() }
			n := w.startProbing(c.job, mayPass)
			w.until("04:31:00")
			isFixed.Store(true)
			if c.restarts {
				n.stop()
				n = w.startProbing(c.job, mayPass)
			}
			defer n.stop()
			w.until("04:32:30")
			job := n.of("c").Jobs[0]
			if job.Last == nil {
				w.t.Fatalf("%s: got no last run, want one", name)
			}
			expect.Equal(t, name+": last run passed", job.Last.Passed, c.passes)
			expect.Equal(t, name+": next slot", job.Next.UTC().Format(time.DateTime), "2026-03-11 04:00:00")
		})
	}
}

func TestExtraRunsAreLimited(t *testing.T) {
	tell(t, "2026-03-10T03:59:00Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) { return "", fail.Usagef("refused") }
		n := w.startProbing(jobname.Audit, func() bool { return true })
		w.until("03:58:00")
		n.stop()
		if got := w.tries(jobname.Audit); len(got) != 1+14 {
			t.Errorf("%d runs in a day: %q", len(got), got)
		}
	})
}

func TestFixedWarningDisappearsFromTheAudit(t *testing.T) {
	tell(t, "2026-03-10T03:59:00Z", func(w *world) {
		var isFixed atomic.Bool
		w.do = func(_ context.Context, _ string, run Run) (string, error) {
			if !isFixed.Load() {
				run.Audited(&status.Audit{Results: []status.AuditResult{{Verdict: "warn"}}})
			}
			return "done", nil
		}
		n := w.startProbing(jobname.Audit, isFixed.Load)
		defer n.stop()
		w.until("04:31:00")
		isFixed.Store(true)
		w.until("04:42:00")
		if hasWarnings(n.of("c").Jobs[0].Last) {
			t.Errorf("the warning stays after the runs %q", w.tries(jobname.Audit))
		}
	})
}

// The pauses have grown to minutes during an outage. The job still fails after it, which must be known a minute later.
func TestRetriesSpeedUpAfterAnOutage(t *testing.T) {
	tell(t, "2026-03-10T03:59:00Z", func(w *world) {
		var isOver atomic.Bool
		var attemptsAfter atomic.Int32
		w.quorum = isOver.Load
		w.do = func(context.Context, string, Run) (string, error) {
			if isOver.Load() {
				attemptsAfter.Add(1)
			}
			return "", errors.New("refused")
		}
		n := w.startProbing(jobname.Verify, func() bool { return false })
		defer n.stop()

		w.until("04:06:00")
		isOver.Store(true)
		w.until("04:08:30")

		expect.Equal(t, "attempts after the outage", attemptsAfter.Load(), 4)
	})
}

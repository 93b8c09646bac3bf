package cronjobs

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// A failed run is repeated until it succeeds.
func TestRetry(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			if time.Now().UTC().Format("15:04:05") < "09:02:00" {
				return "", errors.New("no route to host")
			}
			return "saved", nil
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("09:00:59")
		running := n.of("c").Jobs[0]
		expect.Equal(t, "attempt", running.Attempt, 3)
		expect.Equal(t, "running since", running.Running.UTC().Format(time.TimeOnly), "09:00:00")
		expect.Equal(t, "hour of the next slot", running.Next.Hour(), 10)
		troubles := n.of("c").Troubles
		if len(troubles) != 1 {
			w.t.Fatalf("got %d troubles, want 1: %+v", len(troubles), troubles)
		}
		expect.Equal(t, "error of the trouble", troubles[0].Err, "no route to host")
		expect.Equal(t, "subject of the trouble", troubles[0].What, "verify")
		w.until("09:59:00")
		n.stop()
		w.same("tries", w.tries(jobname.Verify), []string{"09:00:00 for 09:00 by a", "09:00:10 for 09:00 by a", "09:00:30 for 09:00 by a",
			"09:01:00 for 09:00 by a", "09:02:20 for 09:00 by a"})
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a, 5 tries"})
		r := w.kept[0]
		expect.Equal(t, "summary", r.Summary, "saved")
		expect.Equal(t, "format", r.Format, 1)
		expect.Equal(t, "cluster", r.Cluster, "c")
		expect.Equal(t, "version", r.Etcdha, "v1")
		expect.Equal(t, "start", r.Started.Format(time.TimeOnly), "09:00:00")
		expect.Equal(t, "end", r.Finished.Format(time.TimeOnly), "09:02:20")
	})
}

// Attempts end when the next slot begins, which starts with new attempts.
func TestWindowEnds(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			time.Sleep(50 * time.Second)
			return "", fail.WithHint(errors.New("refused"), "is it running?")
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "*/5 * * * *")))
		w.until("09:09:59")
		n.stop()
		w.same("tries", w.tries(jobname.Verify)[:6], []string{
			"08:55:00 for 08:55 by a", "08:56:00 for 08:55 by a", "08:57:10 for 08:55 by a", "08:58:40 for 08:55 by a",
			"09:00:00 for 09:00 by a", "09:01:00 for 09:00 by a"})
		w.same("records", w.records(jobname.Verify)[:1], []string{"10T08:55 by a, 4 tries, other: refused"})
		if r := w.kept[0]; r.Hint != "is it running?" {
			t.Errorf("hint is %q", r.Hint)
		}
	})
}

// If the last attempt lasts beyond the next slot, that slot is run as well.
func TestFailureBeyondTheNextSlot(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			time.Sleep(7 * time.Minute)
			return "", errors.New("too slow")
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "*/5 * * * *")))
		w.until("09:16:00")
		w.change(func() { w.do = nil })
		w.until("09:26:00")
		n.stop()
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a, other: too slow", "10T09:05 by a, other: too slow",
			"10T09:10 by a, other: too slow", "10T09:20 by a, 1 missed", "10T09:25 by a"})
	})
}

// A run ends at its deadline, including all attempts.
func TestDeadline(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		verify, prune := w.job(jobname.Verify, "0 * * * *"), w.job(jobname.Prune, "0 * * * *")
		verify.Deadline, prune.Deadline = 10*time.Minute, 10*time.Minute
		w.do = func(ctx context.Context, cluster string, r Run) (string, error) {
			if r.Job == jobname.Verify {
				return takes(time.Hour)(ctx, cluster, r)
			}
			return "", errors.New("refused")
		}
		n := w.start("a", named("c", verify, prune))
		w.until("09:59:00")
		n.stop()
		w.same("verify", w.records(jobname.Verify), []string{"10T09:00 by a, deadline: not done within 10m0s: context deadline exceeded"})
		w.same("prune", w.records(jobname.Prune), []string{"10T09:00 by a, 6 tries, other: refused"})
	})
}

// A store may refuse a new key for a while. The daemon retries that like any other error.
func TestTheDaemonOutlastsARefusal(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) {
			if time.Now().UTC().Format(time.TimeOnly) < "09:04:00" {
				return "", fail.As(fail.ErrPermanent, errors.New("unknown key"))
			}
			return "verified", nil
		}

		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("09:59:00")
		n.stop()

		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a, 6 tries"})
	})
}

// A run that somebody waits for gives up on a refusal after the first attempt beyond two minutes. Other errors get more time.
func TestOnceRetriesARefusalBriefly(t *testing.T) {
	refusal := fail.As(fail.ErrPermanent, errors.New("unknown key"))

	for err, want := range map[error]int{refusal: 5, errors.Join(refusal, errors.New("no route")): 16} {
		tell(t, "2026-03-10T09:00:00Z", func(w *world) {
			w.do = func(context.Context, string, Run) (string, error) { return "", err }

			record, _ := w.node("job", named("c", w.job(jobname.Verify, "0 * * * *"))).Once(context.Background(), "c", jobname.Verify)
			if record.Attempts != want {
				t.Errorf("%v: %d attempts, want %d", err, record.Attempts, want)
			}
		})
	}
}

// The two minutes begin with the refusal, and not with the run.
func TestOnceOutlastsALateRefusal(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			if r.Attempt > 1 {
				return "saved", nil
			}
			time.Sleep(10 * time.Minute)
			return "", fail.As(fail.ErrPermanent, errors.New("unknown key"))
		}

		n := w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		if _, err := n.Once(context.Background(), "c", jobname.Snapshot); err != nil {
			t.Error(err)
		}
	})
}

// A final error is not retried, and its kind is recorded.
func TestFinalErrors(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		errs := map[jobname.Name]error{
			jobname.Verify:       fail.Verificationf("damaged"),
			jobname.Prune:        fail.Unsafef("unsafe"),
			jobname.Defrag:       fail.Usagef("which?"),
			jobname.Rehearse:     kindError{errors.New("bucket gone"), status.KindStore},
			jobname.VerifySample: kindError{fail.Verificationf("segment 9"), status.KindChanges},
		}
		var jobs []config.Job
		for name := range errs {
			jobs = append(jobs, w.job(name, "0 * * * *"))
		}
		w.do = func(_ context.Context, _ string, r Run) (string, error) { return "", errs[r.Job] }
		n := w.start("a", named("c", jobs...))
		w.until("09:59:00")
		n.stop()
		w.same("verify", w.records(jobname.Verify), []string{"10T09:00 by a, verification: damaged"})
		w.same("verify-sample", w.records(jobname.VerifySample), []string{"10T09:00 by a, changes: segment 9"})
		w.same("prune", w.records(jobname.Prune), []string{"10T09:00 by a, unsafe: unsafe"})
		w.same("defrag", w.records(jobname.Defrag), []string{"10T09:00 by a, usage: which?"})
		w.same("rehearse", w.records(jobname.Rehearse), []string{"10T09:00 by a, 16 tries, store: bucket gone"})
	})
}

type kindError struct {
	error
	kind string
}

func (e kindError) Kind() string { return e.kind }

func (e kindError) Unwrap() error { return e.error }

// Repeated failures of health are logged once, not after each attempt or run. For other jobs, and for the first
// failure of health, each failed attempt is logged.
func TestRetriesOfHealthAreLoggedOnce(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		w.log = new(strings.Builder)
		w.do = func(context.Context, string, Run) (string, error) { return "", errors.New("m3 is down") }
		n := w.start("a", named("c", w.job(jobname.Health, "@every 1m"), w.job(jobname.Verify, "0 * * * *")))
		w.until("09:05:30")
		n.stop()
		if got := len(w.tries(jobname.Health)); got < 15 {
			t.Fatalf("%d tries of health", got)
		}
		for line, want := range map[string]int{
			`level=WARN msg="a job failed and will be retried" cluster=c job=health `: 2, // of the first run
			`level=ERROR msg="a job has failed" cluster=c job=health `:                1,
			`level=WARN msg="a job failed and will be retried" cluster=c job=verify `: 6,
		} {
			if got := strings.Count(w.log.String(), line); got != want {
				t.Errorf("%d lines %q, want %d:\n%s", got, line, want, w.log)
			}
		}
	})
}

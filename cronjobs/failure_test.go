package cronjobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// failsBetween makes each attempt fail from one time of the day until another.
func failsBetween(from, until string) func(context.Context, string, Run) (string, error) {
	return func(context.Context, string, Run) (string, error) {
		if now := time.Now().UTC().Format(time.TimeOnly); from <= now && now < until {
			return "", fail.WithHint(errors.New("refused"), "check the key")
		}
		return "done", nil
	}
}

// hintFor returns the hint of the verdict's reason that begins with a text, or "".
func hintFor(c status.Cluster, text string) string {
	for _, r := range status.Judge(c, time.Now()).Reasons {
		if strings.HasPrefix(r.Text, text) {
			return r.Hint.Text
		}
	}
	return ""
}

// published returns the failures that the elector of a cluster would publish now.
func (w *world) published(cluster string) []status.Failure {
	var candidate Candidate
	w.change(func() { candidate = w.candidates[cluster] })
	return candidate.Failures()
}

func TestTheFirstFailedAttemptChangesTheVerdict(t *testing.T) {
	for _, name := range slices.DeleteFunc(slices.Clone(jobname.All), func(n jobname.Name) bool { return n.Traits().Watch }) {
		tell(t, "2026-03-10T08:50:00Z", func(w *world) {
			w.do = failsBetween("09:00:00", "09:00:20")
			n := w.start("a", named("c", w.job(name, "0 * * * *")))
			defer n.stop()

			w.until("09:00:01")
			expect.Equal(t, string(name)+": hint after the first attempt", hintFor(n.of("c"), string(name)+" failed"), "check the key")
			expect.Equal(t, string(name)+": published failures", len(w.published("c")), 1)

			w.until("09:00:31")
			expect.Equal(t, string(name)+": hint after a success", hintFor(n.of("c"), string(name)+" failed"), "")
			expect.Equal(t, string(name)+": published failures after a success", len(w.published("c")), 0)
		})
	}
}

func TestAFailureStaysPublishedIfNoStoreTakesItsRecord(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = failsBetween("09:00:00", "10:00:00")
		w.add = func(status.Record) (bool, error) { return false, errors.New("read-only") }
		job := w.job(jobname.Snapshot, "0 * * * *")
		job.Deadline = time.Second
		n := w.start("a", named("c", job))
		defer n.stop()

		w.until("09:30:00")

		elsewhere := status.Cluster{Observation: status.Observation{Failures: w.published("c")}}
		expect.Equal(t, "hint in another process", hintFor(elsewhere, "snapshot failed 30 minutes ago: refused"), "check the key")
	})
}

func TestCommandsOfAFailureReachAnotherProcess(t *testing.T) {
	const command advice.Command = "etcdha snapshot save"
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) {
			return "", fail.WithHint(errors.New("refused"), "run %s now", command)
		}
		job := w.job(jobname.Snapshot, "0 * * * *")
		job.Deadline = time.Second
		n := w.start("a", named("c", job))
		defer n.stop()

		w.until("09:30:00")

		c := n.of("c")
		record := throughJSON(t, c.Job(jobname.Snapshot).Last)
		failure := throughJSON(t, w.published("c"))[0]
		for name, hint := range map[string]advice.Hint{"record": record.Advice(), "failure": failure.AsJob().Last.Advice()} {
			if !slices.Equal(hint.Commands, []advice.Command{command}) {
				t.Errorf("the %s has the commands %q, want %q", name, hint.Commands, command)
			}
		}
	})
}

// throughJSON returns a value as another process would read it.
func throughJSON[T any](t *testing.T, value T) (read T) {
	encoded, err := json.Marshal(value)
	expect.NoError(t, err)
	expect.NoError(t, json.Unmarshal(encoded, &read))
	return read
}

func TestAnAttemptThatHangsFailsAtTheDeadline(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = takes(48 * time.Hour)
		n := w.start("a", named("c", w.job(jobname.Snapshot, "0 0 * * *")))
		defer n.stop()

		w.until("09:50:01")

		expect.Contains(t, hintFor(n.of("c"), "snapshot failed"), "--once snapshot")
		expect.Equal(t, "published failures", len(w.published("c")), 1)
	})
}

// Each error has another request id, and each change of the published failures costs a write to etcd.
func TestAFailingCaptureIsOneErrorAndFewWrites(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.capture = func(ctx context.Context, _ string, r CaptureRun) error {
			for i := 0; ctx.Err() == nil; i++ {
				r.Report(time.Now(), fail.WithHint(fmt.Errorf("refused, request x%d", i), "check the key"), nil)
				time.Sleep(5 * time.Second)
			}
			return nil
		}
		n := w.start("a", capturing(named("c"), "s3"))
		defer n.stop()

		w.until("09:00:01")
		expect.Equal(t, "hint after the first attempt", hintFor(n.of("c"), "changes are not captured in store s3"), "check the key")

		var texts []string
		for range 150 {
			texts = append(texts, w.published("c")[0].Err)
			time.Sleep(2 * time.Second)
		}
		expect.Equal(t, "published errors in five minutes", len(slices.Compact(texts)), 5)
		expect.Equal(t, "listed errors", len(n.of("c").Troubles), 1)
	})
}

// The length of the trouble decides, whatever the job, its deadline and the kind of run.
func TestAMinuteOfFailuresIsToldOnce(t *testing.T) {
	for _, name := range []jobname.Name{jobname.Snapshot, jobname.Verify, jobname.Prune} {
		failure := fmt.Sprintf("09:01:00 a failure: c: %s failed: refused", name)
		recovery := fmt.Sprintf(" a recovery: c: %s succeeds again (was: refused)", name)

		for end, want := range map[string][]string{
			"09:00:01": nil,
			"09:00:59": nil,
			"09:01:01": {failure, "09:02:20" + recovery},
			"09:12:00": {failure, "09:15:00" + recovery},
			"23:00:00": {failure},
		} {
			for _, isOnce := range []bool{false, true} {
				tell(t, "2026-03-10T08:50:00Z", func(w *world) {
					w.do = failsBetween("09:00:00", end)
					n := w.node("a", named("c", w.job(name, "0 9 * * *")))

					if isOnce {
						w.until("09:00:00")
						_, _ = n.Once(context.Background(), "c", name)
					} else {
						n.run()
						w.until("10:30:00")
						n.stop()
					}

					w.same(fmt.Sprintf("events of %s until %s, once: %t", name, end, isOnce), w.told(), want)
				})
			}
		}
	}
}

func TestAReloadDoesNotRestartTheMinute(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = failsBetween("09:00:00", "23:00:00")
		n := w.start("a", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		defer n.stop()

		w.until("09:00:45")
		expect.NoError(t, n.configure(func(f *config.File) { f.SpoolDir = "/elsewhere" }))
		w.until("09:01:30")

		w.same("told", w.told(), []string{"09:01:00 a failure: c: snapshot failed: refused"})
	})
}

func TestWaitingForOtherWorkIsNotTold(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			if r.Attempt < 7 {
				return "", fail.As(ErrBusy, errors.New("an operator is changing the membership"))
			}
			return "done", nil
		}

		_, err := w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *"))).Once(context.Background(), "c", jobname.Snapshot)

		expect.NoError(t, err)
		w.same("told", w.told(), nil)
	})
}

func TestAnUndeliveredAlertIsRepeatedAtTheEndOfItsRun(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.do = failsBetween("09:00:00", "23:00:00")
		n := w.node("job", named("c", w.job(jobname.Verify, "0 9 * * *")))
		var sent []string
		n.o.Deliver = func(e notify.Event) bool {
			sent = append(sent, e.Time.UTC().Format(time.TimeOnly))
			return false
		}

		_, _ = n.Once(context.Background(), "c", jobname.Verify)

		w.same("deliveries", sent, []string{"09:01:00", "09:55:00"})
		expect.Equal(t, "recorded as undelivered", w.kept[0].Undelivered, true)
	})
}

// onceUntil runs a job, and stops it after some time.
func (n *node) onceUntil(stop time.Duration, job jobname.Name) error {
	ctx, cancel := context.WithTimeout(context.Background(), stop)
	defer cancel()
	_, err := n.Once(ctx, "c", job)
	return err
}

func TestAStoppedSingleRunIsToldOnce(t *testing.T) {
	const stopped = "the run was stopped after 45 seconds, before it had succeeded"
	failing := failsBetween("09:00:00", "23:00:00")

	for name, test := range map[string]struct {
		do   func(context.Context, string, Run) (string, error)
		stop time.Duration
		want string
	}{
		"while it works":    {takes(time.Hour), 45 * time.Second, "09:00:45 job failure: c: snapshot failed: " + stopped},
		"between attempts":  {failing, 45 * time.Second, "09:00:45 job failure: c: snapshot failed: " + stopped + ": refused"},
		"after its failure": {failing, 90 * time.Second, "09:01:00 job failure: c: snapshot failed: refused"},
	} {
		tell(t, "2026-03-10T09:00:00Z", func(w *world) {
			w.do = test.do
			c := named("c", w.job(jobname.Snapshot, "0 * * * *"))

			expect.ErrorIs(t, w.node("job", c).onceUntil(test.stop, jobname.Snapshot), errInterrupted)
			w.until("10:00:00")
			expect.ErrorIs(t, w.node("job", c).onceUntil(test.stop, jobname.Snapshot), errInterrupted)

			w.same(name, w.told(), []string{test.want})
			expect.Equal(t, name+": records", len(w.kept), 2)
		})
	}
}

// Kubernetes starts the next pod while it stops the replaced one.
func TestTheSuccessorOfAReplacedRunTellsTheRecovery(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.do = takes(10 * time.Minute)
		c := named("c", w.job(jobname.Verify, "*/5 * * * *"))
		go func() { _ = w.node("old", c).onceUntil(5*time.Minute+time.Second, jobname.Verify) }()

		w.until("09:05:00")
		expect.NoError(t, w.node("new", c).onceUntil(time.Hour, jobname.Verify))

		const stopped = "the run was stopped after 5 minutes, before it had succeeded"
		w.same("told", w.told(), []string{
			"09:05:01 old failure: c: verify failed: " + stopped,
			"09:15:00 new recovery: c: verify succeeds again (was: " + stopped + ")",
		})
	})
}

func TestARunThatIsStoppedBeforeItBeginsIsTold(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		b := w.ballot("c")
		c := named("c", w.job(jobname.Prune, "0 * * * *"))

		_ = w.node("job", c).onceUntil(time.Minute, jobname.Prune)
		w.until("10:00:00")
		b.give("job")
		expect.NoError(t, w.node("job", c).onceUntil(time.Minute, jobname.Prune))

		const stopped = "the run was stopped after 1 minute, before it had succeeded"
		w.same("told", w.told(), []string{
			"09:01:00 job failure: c: prune failed: " + stopped,
			"10:00:00 job recovery: c: prune succeeds again (was: " + stopped + ")",
		})
	})
}

func TestTheStopOfADaemonIsQuiet(t *testing.T) {
	for _, do := range []func(context.Context, string, Run) (string, error){takes(time.Hour), failsBetween("09:00:00", "23:00:00")} {
		tell(t, "2026-03-10T08:59:00Z", func(w *world) {
			w.do = do
			n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))

			w.until("09:00:45")
			n.stop()

			w.same("told", w.told(), nil)
			w.same("records", w.records(jobname.Verify), nil)
		})
	}
}

func TestARetryRepeatsOnlyTheStepsThatMayStillPass(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		calls := make(map[string]int)
		w.do = func(_ context.Context, _ string, r Run) (_ string, failed error) {
			for name, err := range map[string]error{"passed": nil, "damaged": fail.Verificationf("damaged"), "refused": errors.New("refused")} {
				_, err := Step(r, name, func() (string, error) {
					calls[name]++
					return "", err
				})
				failed = errors.Join(failed, err)
			}
			return "", failed
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "* * * * *")))

		w.until("09:01:50")
		n.stop()

		expect.Equal(t, "calls in two runs", calls, map[string]int{"passed": 2, "damaged": 2, "refused": 6})
	})
}

func TestAWatchedRunStopsQuietly(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.do = takes(time.Hour)
		n := w.node("init", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		n.o.StopsQuietly = true

		expect.ErrorIs(t, n.onceUntil(45*time.Second, jobname.Snapshot), errInterrupted)

		expect.Equal(t, "events", len(w.told()), 0)
		expect.Equal(t, "records", len(w.kept), 0)
	})
}

func TestTheWaitForEtcdCountsTowardTheAlert(t *testing.T) {
	tell(t, "2026-03-10T09:00:00Z", func(w *world) {
		w.do = failsBetween("09:00:00", "23:00:00")
		w.ballot("c").fails(errors.New("connection refused"))

		_ = w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *"))).onceUntil(10*time.Minute, jobname.Snapshot)

		w.same("told", w.told(), []string{"09:01:00 job failure: c: snapshot failed: refused"})
	})
}

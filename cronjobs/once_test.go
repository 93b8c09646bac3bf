package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// A CronJob runs the slots of the schedule, even if it starts some seconds late.
func TestOnce(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		n := w.node("job", named("c", w.job(jobname.Prune, "0 * * * *")))
		for i := range 3 {
			time.Sleep(time.Duration(i) * time.Hour) // at 9, 10 and 12
			r, err := n.Once(context.Background(), "c", jobname.Prune)
			if err != nil || !r.Passed {
				t.Errorf("Once: %+v, %v", r, err)
			}
		}
		if _, err := n.Once(context.Background(), "c", jobname.Prune); err != nil {
			t.Error(err)
		}
		w.same("records", w.records(jobname.Prune),
			[]string{"10T09:00 by job", "10T10:00 by job", "10T12:00 by job, 1 missed", "10T12:00 by job"})
		if got := w.kept[3].Slot.Format(time.TimeOnly); got != "12:00:08" {
			t.Errorf("the second run of the slot counts for %s", got)
		}
		if w.open["c"] != 0 {
			t.Error("the worker was not closed")
		}
	})
}

// Runs that follow each other within a second have their own slots. Each starts in a second in which no other run has started or
// ended, so that the results of an earlier run do not count for it.
func TestOnceWithinTheSameSecond(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		w.do = takes(1300 * time.Millisecond)
		job := named("c", w.job(jobname.Snapshot, "0 * * * *"))
		time.Sleep(200 * time.Millisecond)
		for _, name := range []string{"pod", "person", "pod", "person"} {
			if _, err := w.node(name, job).Once(context.Background(), "c", jobname.Snapshot); err != nil {
				t.Errorf("Once: %v", err)
			}
		}
		var runs []string
		for i, a := range w.acts {
			runs = append(runs, fmt.Sprintf("%s for %s", a.from.UTC().Format("05.0"), a.run.Slot.Format("05")))
			if a.from.Before(a.run.Slot) {
				t.Errorf("the run began at %s, want no earlier than its slot %s", a.from, a.run.Slot)
			}
			if i > 0 && !a.run.Slot.After(w.acts[i-1].to) {
				t.Errorf("got the slot %s, want one after the previous run ended at %s", a.run.Slot, w.acts[i-1].to)
			}
		}
		w.same("runs", runs, []string{"07.2 for 00", "09.0 for 09", "11.0 for 11", "13.0 for 13"})
		w.same("records", w.records(jobname.Snapshot), []string{"10T09:00 by pod", "10T09:00 by person", "10T09:00 by pod", "10T09:00 by person"})
	})
}

// If the clock of another instance is a little ahead, the run waits until its own clock reaches that second.
// It does not wait for a clock that was completely wrong.
func TestOnceWithClockAhead(t *testing.T) {
	for name, c := range map[string]struct {
		ahead      time.Duration
		want, says string
	}{
		"a little": {4 * time.Minute, "09:04:08 for 09:04:08",
			`level=INFO msg="delaying the job: its last run has a timestamp that is ahead of this host's clock" cluster=c ` +
				`job=prune until=2026-03-10T09:04:08.000Z last=2026-03-10T09:00:00.000Z instance=other`},
		"wrong": {20 * time.Minute, "09:00:07 for 09:00:07", ""},
	} {
		tell(t, "2026-03-10T09:00:07Z", func(w *world) {
			w.log = new(strings.Builder)
			job := named("c", w.job(jobname.Prune, "0 9 * * *"))
			other := w.node("other", job)
			other.setClock(c.ahead)
			for _, n := range []*node{other, w.node("own", job)} {
				if _, err := n.Once(context.Background(), "c", jobname.Prune); err != nil {
					t.Errorf("%s: Once: %v", name, err)
				}
			}
			last := w.acts[1]
			if got := last.from.UTC().Format(time.TimeOnly) + " for " + last.run.Slot.Format(time.TimeOnly); got != c.want {
				t.Errorf("%s: %s, want %s", name, got, c.want)
			}
			said := ""
			for line := range strings.Lines(w.log.String()) {
				if strings.Contains(line, "delaying the job") {
					said += strings.TrimSpace(line)
				}
			}
			if said != c.says {
				t.Errorf("%s: %s\nwant %s", name, said, c.says)
			}
		})
	}
}

// While it waits for its second, it does not delay runs of other clusters.
func TestWaitingOnceDoesNotDelayOtherClusters(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		one, two := named("c", w.job(jobname.Prune, "0 9 * * *")), named("d", w.job(jobname.Prune, "0 9 * * *"))
		other := w.node("other", one)
		other.setClock(4 * time.Minute)
		if _, err := other.Once(context.Background(), "c", jobname.Prune); err != nil {
			t.Fatal(err)
		}
		n := w.node("own", one, two)
		n.gate.resize(1)
		var runs sync.WaitGroup
		for _, cluster := range []string{"c", "d"} {
			runs.Go(func() {
				if _, err := n.Once(context.Background(), cluster, jobname.Prune); err != nil {
					t.Errorf("%s: %v", cluster, err)
				}
			})
			synctest.Wait()
		}
		runs.Wait()
		w.same("tries", w.tries(jobname.Prune), []string{"09:00:07 for 09:00 by other", "09:00:07 for 09:00 by own", "09:04:08 for 09:04 by own"})
	})
}

// If it is interrupted while it waits for its second, it makes no attempt, and records that the run was stopped.
func TestOnceInterruptedWhileWaiting(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		n := w.node("job", named("c", w.job(jobname.Verify, "0 * * * *")))
		if _, err := n.Once(context.Background(), "c", jobname.Verify); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		_, err := n.Once(ctx, "c", jobname.Verify)
		expect.ErrorIs(t, err, errInterrupted)
		expect.Equal(t, "number of tries", len(w.acts), 1)
		expect.Equal(t, "number of records", len(w.kept), 2)
	})
}

// It makes as many attempts as a daemon, and returns the error itself.
func TestOnceFails(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) {
			return "", fail.WithHint(errors.New("refused"), "is it running?")
		}
		job := w.job(jobname.Verify, "0 * * * *")
		job.Deadline = time.Minute
		n := w.node("job", named("c", job))
		r, err := n.Once(context.Background(), "c", jobname.Verify)
		expect.Equal(t, "error", fmt.Sprint(err), "refused")
		expect.Equal(t, "hint", fail.Hint(err).Text, "is it running?")
		expect.Equal(t, "attempts", r.Attempts, 3)
		expect.Equal(t, "error of the record", r.Error, "refused")
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by job, 3 tries, other: refused"})
		w.same("told", w.told(), []string{"09:00:37 job failure: c: verify failed: refused"})
	})
}

// It waits for the lock at most for the deadline of the job.
func TestOnceWaitsForItsTurn(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		b := w.ballot("c")
		job := w.job(jobname.Prune, "0 * * * *")
		job.Deadline = 10 * time.Minute
		n := w.node("job", named("c", job))
		_, err := n.Once(context.Background(), "c", jobname.Prune)
		if err == nil || err.Error() != "run prune of cluster c: this instance did not get the lock for running jobs within 10m0s" {
			t.Errorf("Once: %v", err)
		}
		b.give("a/once")
		if _, err = n.Once(context.Background(), "c",
			jobname.Prune); fail.Hint(err).Text != "instance a/once is currently running a job for this cluster" {
			t.Errorf("Once: %v, hint %q", err, fail.Hint(err))
		}
		time.AfterFunc(time.Minute, func() { b.give("job") })
		if _, err = n.Once(context.Background(), "c", jobname.Prune); err != nil {
			t.Errorf("Once: %v", err)
		}
		w.same("tries", w.tries(jobname.Prune), []string{"09:21:07 for 09:00 by job"})
	})
}

// A backup, or the proof of one, runs at once, even if another instance has the lock. It has its own slot,
// and no slot is run twice.
func TestOnceBesideActiveInstance(t *testing.T) {
	tell(t, "2026-03-10T09:59:50Z", func(w *world) {
		w.do = takes(10 * time.Second)
		b := w.ballot("c")
		b.give("a")
		c := named("c", w.job(jobname.Snapshot, "0 * * * *"), w.job(jobname.Verify, "0 10 * * *"))
		daemon := w.start("a", c)
		w.until("10:00:03")
		var runs sync.WaitGroup
		for _, job := range []jobname.Name{jobname.Snapshot, jobname.Verify} {
			runs.Go(func() {
				if _, err := w.node("job", c).Once(context.Background(), "c", job); err != nil {
					t.Errorf("Once: %v", err)
				}
			})
		}
		runs.Wait()
		w.until("11:01:00")
		daemon.stop()
		w.same("backups", w.tries(jobname.Snapshot),
			[]string{"09:59:50 for 09:00 by a", "10:00:00 for 10:00 by a", "10:00:03 for 10:00 by job", "11:00:00 for 11:00 by a"})
		if got := w.acts[3].run.Slot.Format(time.TimeOnly); got != "10:00:03" {
			t.Errorf("it counts for %s", got)
		}
		for _, a := range w.acts {
			if a.run.Beside != (a.instance == "job") {
				t.Errorf("%s: Beside is %t", a.instance, a.run.Beside)
			}
		}
		w.same("verified", w.tries(jobname.Verify), []string{"10:00:00 for 10:00 by a", "10:00:03 for 10:00 by job"})
		if got := len(w.kept); got != 6 {
			t.Errorf("%d records: %+v", got, w.kept)
		}
		if got := daemon.of("c").Troubles; len(got) != 0 {
			t.Errorf("troubles: %+v", got)
		}
	})
}

// The proof of a backup takes no lock: it may take hours, and a daemon that starts meanwhile must be able to take
// backups.
func TestOnceVerifiesWithoutALock(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		b := w.ballot("c")
		b.give("job") // it could get the lock
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			if r.Job == jobname.Verify {
				time.Sleep(3 * time.Hour)
			}
			return "", nil
		}
		c := named("c", w.job(jobname.Snapshot, "0 * * * *"), w.job(jobname.Verify, "0 0 1 1 *"))
		var proof sync.WaitGroup
		proof.Go(func() {
			if _, err := w.node("job", c).Once(context.Background(), "c", jobname.Verify); err != nil {
				t.Errorf("Once: %v", err)
			}
		})
		synctest.Wait()
		if len(b.lock) > 0 {
			t.Error("it has taken the lock")
		}
		proof.Wait()
		w.same("proofs", w.tries(jobname.Verify), []string{"09:00:07 for 09:00 by job"})
	})
}

// A snapshot does not wait long for a lock that is unavailable.
func TestOnceWithoutQuorum(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		w.ballot("c")
		_, err := w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *"))).Once(context.Background(), "c", jobname.Snapshot)
		if err != nil {
			t.Errorf("Once: %v", err)
		}
		w.same("tries", w.tries(jobname.Snapshot), []string{"09:01:07 for 09:01 by job"})
		if !w.acts[0].run.Beside {
			t.Error("Beside is false, although the lock is unavailable")
		}
	})
}

// A snapshot continues if it loses the lock, for example when an alarm ends and another instance gets the lock first.
func TestOnceLosesTheLock(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		b := w.ballot("c")
		b.give("job")
		w.do = takes(10 * time.Minute)
		time.AfterFunc(time.Minute, func() { b.give("a") })
		_, err := w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *"))).Once(context.Background(), "c", jobname.Snapshot)
		if err != nil {
			t.Errorf("Once: %v", err)
		}
		w.same("tries", w.tries(jobname.Snapshot), []string{"09:00:07 for 09:00 by job", "09:01:07 for 09:01 by job"})
		w.same("records", w.records(jobname.Snapshot), []string{"10T09:01 by job"})
	})
}

// A defragmentation that loses the lock waits for it again, but not beyond its deadline.
func TestOnceRepeatsAnInterruptedDefrag(t *testing.T) {
	for _, c := range []struct {
		lockReturnsAfter time.Duration
		wantTries        int
		wantErr          error
	}{
		{2 * time.Minute, 2, nil},
		{48 * time.Hour, 1, errInterrupted},
	} {
		tell(t, "2026-03-10T09:00:07Z", func(w *world) {
			b := w.ballot("c")
			b.give("job")
			w.do = takes(3 * time.Minute)
			time.AfterFunc(time.Minute, func() { b.give("") })
			defer time.AfterFunc(c.lockReturnsAfter, func() { b.give("job") }).Stop()

			_, err := w.node("job", named("c", w.job(jobname.Defrag, "0 9 * * *"))).Once(context.Background(), "c", jobname.Defrag)
			if !errors.Is(err, c.wantErr) {
				t.Errorf("lock after %s: got the error %v, want %v", c.lockReturnsAfter, err, c.wantErr)
			}
			if got := w.tries(jobname.Defrag); len(got) != c.wantTries {
				t.Errorf("lock after %s: got the tries %q, want %d", c.lockReturnsAfter, got, c.wantTries)
			}
		})
	}
}

// It does not wait for a lock that it can never get.
func TestOnceWithAMissingFile(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		w.ballot("c").fails(fail.WithHint(fail.Usagef("open ca.crt: no such file"), "mount it"))
		begin := time.Now()
		_, err := w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *"))).Once(context.Background(), "c", jobname.Snapshot)
		expect.ErrorIs(t, err, fail.ErrUsage)
		expect.Equal(t, "error", fmt.Sprint(err), "run snapshot of cluster c: open ca.crt: no such file")
		expect.Equal(t, "hint", fail.Hint(err).Text, "mount it")
		if waited := time.Since(begin); waited > 2*time.Second {
			t.Errorf("it has waited for %s", waited)
		}
		w.same("told", w.told(), []string{"09:00:08 job failure: c: snapshot was not run: run snapshot of cluster c: open ca.crt: no such file"})
	})
}

// If a CronJob keeps failing, an event is sent each day.
func TestOnceFailsForDays(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) { return "", errors.New("refused") }
		job := w.job(jobname.Verify, "0 */8 * * *")
		job.Deadline = time.Second
		for range 8 {
			_, _ = w.node("job", named("c", job)).Once(context.Background(), "c", jobname.Verify)
			time.Sleep(8 * time.Hour)
		}
		w.same("told", w.told(), []string{"09:00:07 job failure: c: verify failed: refused",
			"01:00:07 job failure: c: verify still fails: refused", "01:00:07 job failure: c: verify still fails: refused"})
	})
}

// An event that was not delivered does not count: the next failed run sends another. A watch has to store that it has caught up,
// although its error is no news.
func TestOnceRepeatsAnUndeliveredFailure(t *testing.T) {
	for _, name := range []jobname.Name{jobname.Verify, jobname.Health} {
		tell(t, "2026-03-10T09:00:07Z", func(w *world) {
			w.do = func(context.Context, string, Run) (string, error) { return "", errors.New("refused") }
			job := w.job(name, "0 * * * *")
			job.Deadline = time.Second

			var sentBy []int
			for run := range 5 {
				n := w.node("job", named("c", job))
				n.o.Deliver = func(notify.Event) bool {
					sentBy = append(sentBy, run)
					return run >= 2
				}
				_, _ = n.Once(context.Background(), "c", name)
				time.Sleep(time.Hour)
			}

			if fmt.Sprint(sentBy) != "[0 1 2]" {
				t.Errorf("%s: the runs %v have sent an event", name, sentBy)
			}
		})
	}
}

// A job that changes something does not wait while a daemon is active, and says what to do instead. If it is interrupted,
// it does not report a timeout.
func TestOnceBesideADaemon(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		b := w.ballot("c")
		b.give("a")
		n := w.node("job", named("c", w.job(jobname.Prune, "0 * * * *")))
		begin := time.Now()
		_, err := n.Once(context.Background(), "c", jobname.Prune)
		expect.Equal(t, "error", fmt.Sprint(err), "run prune of cluster c: a is active: the active daemon runs this job itself")
		expect.Equal(t, "hint", fail.Hint(err).Text, "while that daemon is active, "+status.ByHand(jobname.Prune).Text)
		if took := time.Since(begin); took > 0 {
			t.Errorf("Once refused after %s, want no wait", took)
		}
		b.give("b/once")
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err = n.Once(ctx, "c", jobname.Prune)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "interrupted before it began") {
			t.Errorf("Once: %v", err)
		}
	})
}

// An interrupted run says so, and is recorded as failed.
func TestOnceInterrupted(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		w.do = takes(time.Hour)
		n := w.node("job", named("c", w.job(jobname.Verify, "0 * * * *")))
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err := n.Once(ctx, "c", jobname.Verify)
		if !errors.Is(err, errInterrupted) || len(w.kept) != 1 {
			t.Errorf("Once: %v, records %q", err, w.records(jobname.Verify))
		}
	})
}

// An unknown cluster or job is a usage error. If the state is unknown, only a snapshot runs.
func TestOnceRefuses(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		down := errors.New("store is down")
		w.last = func(string) error { return down }
		n := w.node("job", named("c", w.job(jobname.Prune, "0 * * * *"), w.job(jobname.Snapshot, "0 * * * *")))
		for _, test := range []struct {
			cluster string
			job     jobname.Name
			want    string
			kind    error
		}{
			{"d", jobname.Prune, "no cluster d in etcdha.yaml", fail.ErrUsage},
			{"c", jobname.Verify, "cluster c has no job verify", fail.ErrUsage},
			{"c", jobname.Prune, "cannot read the history of the prune job: store is down", down},
		} {
			_, err := n.Once(context.Background(), test.cluster, test.job)
			expect.Equal(t, fmt.Sprintf("error of Once(%s, %s)", test.cluster, test.job), fmt.Sprint(err), test.want)
			expect.ErrorIs(t, err, test.kind)
		}
		if _, err := n.Once(context.Background(), "c", jobname.Snapshot); err != nil {
			t.Error(err)
		}
		if len(w.kept) != 1 || w.kept[0].Slot.Format(time.TimeOnly) != "09:00:07" {
			t.Errorf("records: %+v", w.kept)
		}
		w.opens = func(config.Cluster) error { return errors.New("no key") }
		if _, err := n.Once(context.Background(), "c", jobname.Snapshot); err == nil || err.Error() != "open cluster c: no key" {
			t.Errorf("Once: %v", err)
		}
	})
}

// A daemon that starts later continues from the record of a CronJob.
func TestDaemonAfterOnce(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		c := named("c", w.job(jobname.Snapshot, "0 * * * *"))
		if _, err := w.node("job", c).Once(context.Background(), "c", jobname.Snapshot); err != nil {
			t.Fatal(err)
		}
		n := w.start("a", c)
		w.until("10:10:00")
		n.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T09:00 by job", "10T10:00 by a"})
	})
}

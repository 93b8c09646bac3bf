package cronjobs

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// bug panics until 9:20, like code that misses a header in an answer.
func bug() {
	if time.Now().UTC().Format(time.TimeOnly) < "09:20:00" {
		panic("no header")
	}
}

// A run that panics is retried, recorded, counted and reported like any other failed run.
func TestRunPanics(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.log = new(strings.Builder)
		w.do = func(_ context.Context, cluster string, _ Run) (string, error) {
			if cluster == "bad" {
				bug()
			}
			return "done", nil
		}
		verify := w.job(jobname.Verify, "0 * * * *")
		verify.Deadline = 25 * time.Second
		n := w.start("a", named("bad", verify), named("good", w.job(jobname.Prune, "0 * * * *")))
		w.until("09:10:00")
		got := n.of("bad").Troubles
		if len(got) != 1 {
			w.t.Fatalf("got %d troubles, want 1: %+v", len(got), got)
		}
		expect.Equal(t, "subject of the trouble", got[0].What, "verify")
		expect.Equal(t, "error of the trouble", got[0].Err, "panic: no header")
		expect.Contains(t, got[0].Hint, "bug in etcdha")
		w.until("10:10:00")
		n.stop()
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a, 2 tries, other: panic: no header", "10T10:00 by a"})
		w.same("others", w.records(jobname.Prune), []string{"10T09:00 by a", "10T10:00 by a"})
		w.same("told", w.told(), []string{"09:00:10 a failure: bad: verify failed: panic: no header",
			"10:00:00 a recovery: bad: verify succeeds again (was: panic: no header)"})
		if len(w.ran) != 4 {
			t.Errorf("%d runs were counted, not 4", len(w.ran))
		}
		if log := w.log.String(); !strings.Contains(log, "cluster=bad") || !strings.Contains(log, "cronjobs.bug(") {
			t.Errorf("the log has no stack:\n%s", log)
		}
	})
}

// Any other panic is a problem of its cluster only, whose jobs continue afterwards.
func TestPanicAffectsOneCluster(t *testing.T) {
	for what, arm := range map[string]func(w *world){
		"cluster": func(w *world) { w.opens = func(c config.Cluster) error { ofBad(c.Name); return nil } },
		"records": func(w *world) { w.last = func(cluster string) error { ofBad(cluster); return nil } },
		"record":  func(w *world) { w.add = func(r status.Record) (bool, error) { ofBad(r.Cluster); return true, nil } },
		"member": func(w *world) {
			w.member = func() (*LocalMember, error) { bug(); return &LocalMember{ID: 7, Leader: 7}, nil }
		},
		"emergency": func(w *world) {
			w.leaderless("08:00:00", "11:00:00")
			w.save = func(context.Context) (string, error) { bug(); return "e1", nil }
		},
	} {
		t.Run(what, func(t *testing.T) {
			tell(t, "2026-03-10T08:59:00Z", func(w *world) {
				w.log = new(strings.Builder)
				arm(w)
				bad := watched()
				bad.Name, bad.Jobs = "bad", []config.Job{w.job(jobname.Verify, "0 * * * *")}
				n := w.start("a", bad, named("good", w.job(jobname.Prune, "0 * * * *")))
				w.until("10:10:00")
				n.stop()
				if all := w.records(jobname.Verify); len(all) == 0 || all[len(all)-1] != "10T10:00 by a" {
					t.Errorf("the jobs of the cluster did not continue: %q", all)
				}
				w.same("others", w.records(jobname.Prune), []string{"10T09:00 by a", "10T10:00 by a"})
				if log := w.log.String(); !strings.Contains(log, "cronjobs.bug(") {
					t.Errorf("the log has no stack:\n%s", log)
				}
			})
		})
	}
}

// A panic outside of all jobs stops the cluster on this instance. The cluster is shown with the error, its
// worker is closed, and it starts again after a pause.
func TestClusterRestartsAfterPanic(t *testing.T) {
	for name, elects := range map[string]func(string, Elector) Elector{
		"when the election is set up": func(cluster string, e Elector) Elector { ofBad(cluster); return e },
		"in the election":             func(cluster string, e Elector) Elector { return &buggy{e, cluster} },
	} {
		t.Run(name, func(t *testing.T) {
			tell(t, "2026-03-10T08:59:00Z", func(w *world) {
				w.log, w.elects = new(strings.Builder), elects
				bad := watched()
				bad.Name, bad.Jobs = "bad", []config.Job{w.job(jobname.Verify, "0 * * * *")}
				w.member = func() (*LocalMember, error) { return &LocalMember{ID: 7, Leader: 7}, nil }
				n := w.start("a", bad, named("good", w.job(jobname.Prune, "0 * * * *")))
				w.until("09:19:00")
				shown := n.of("bad")
				if len(shown.Troubles) == 0 {
					w.t.Fatalf("got no trouble, want the panic: %+v", shown)
				}
				expect.Equal(t, "error of the first trouble", shown.Troubles[0].Err, "panic: no header")
				expect.Equal(t, "error during the pause", shown.Err, "panic: no header")
				expect.Equal(t, "active instance during the pause", shown.Active, "")
				if got := w.workers("bad"); got != 0 {
					t.Errorf("%d workers are open during the pause", got)
				}
				w.until("10:10:00")
				shown = n.of("bad")
				expect.Equal(t, "error after the pause", shown.Err, "")
				expect.Equal(t, "active instance after the pause", shown.Active, "a")
				expect.Equal(t, "open workers after the pause", w.workers("bad"), 1)
				n.stop()
				w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a", "10T10:00 by a"})
				w.same("others", w.records(jobname.Prune), []string{"10T09:00 by a", "10T10:00 by a"})
				if log := w.log.String(); !strings.Contains(log, "cluster=bad") || !strings.Contains(log, "cronjobs.bug(") {
					t.Errorf("the log has no stack:\n%s", log)
				}
			})
		})
	}
}

// buggy is an elector that panics when it has run for a second.
type buggy struct {
	Elector
	cluster string
}

func (b *buggy) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	time.Sleep(time.Second)
	ofBad(b.cluster)
	b.Elector.Run(ctx, lead)
}

func ofBad(cluster string) {
	if cluster == "bad" {
		bug()
	}
}

// If reading the configuration panics, the current configuration stays in use.
func TestReloadPanics(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		n := w.node("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		load := n.o.Load
		n.o.Load = func() (*config.File, error) { bug(); return load() }
		n.run()
		if err := n.Reload(); err == nil || n.Fleet().Config.Err != "panic: no header" {
			t.Errorf("error %v, shown %q", err, n.Fleet().Config.Err)
		}
		w.until("09:30:00")
		if err := n.Reload(); err != nil || n.Fleet().Config.Err != "" {
			t.Errorf("error %v, shown %q", err, n.Fleet().Config.Err)
		}
		n.stop()
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a"})
	})
}

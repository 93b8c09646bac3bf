package cronjobs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/status/jobname"
)

// slowElector waits for a lease duration before its only term, as a new [election.Elector] does.
type slowElector struct {
	Elector
	w       *world
	follows bool
	terms   *[]string // the beginnings and ends of the terms of all electors
}

func (e slowElector) Reconfigure(config.Cluster) bool { return e.follows }

func (e slowElector) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	select {
	case <-time.After(election.DefaultLeaseDuration):
	case <-ctx.Done():
		return
	}

	e.w.change(func() { *e.terms = append(*e.terms, "begins "+timeOfDay()) })
	lead(ctx, election.Term{MayAct: ctx.Err})
	e.w.change(func() { *e.terms = append(*e.terms, "ends "+timeOfDay()) })
}

func timeOfDay() string { return time.Now().UTC().Format(time.TimeOnly) }

// startCapturing starts a daemon with a slow elector. It returns the lists of its terms, and of the starts of its capture.
func (w *world) startCapturing(follows bool) (n *node, terms, captures *[]string) {
	terms, captures = new([]string), new([]string)
	w.elects = func(_ string, e Elector) Elector { return slowElector{e, w, follows, terms} }
	w.capture = func(ctx context.Context, _ string, _ CaptureRun) error {
		w.change(func() { *captures = append(*captures, timeOfDay()) })
		<-ctx.Done()
		time.Sleep(w.lastUpload)
		return nil
	}

	c := stored(named("c", w.job(jobname.Verify, "0 * * * *")), "s3")
	c.Capture = []string{"s3"}
	return w.start("a", c), terms, captures
}

func (n *node) addEndpoint() {
	err := n.configure(func(f *config.File) { f.Clusters[0].Endpoints = []string{"https://c:2379", "https://d:2379"} })
	if err != nil {
		n.w.t.Fatal(err)
	}
	synctest.Wait()
}

func TestReloadKeepsTheLockAndTheCapture(t *testing.T) {
	tell(t, "2026-03-10T09:10:00Z", func(w *world) {
		n, terms, captures := w.startCapturing(true)
		w.until("09:20:00")
		n.addEndpoint()
		w.until("10:10:00")
		n.stop()

		w.same("terms", *terms, []string{"begins 09:10:15", "ends 10:10:00"})
		w.same("captures", *captures, []string{"09:10:15", "09:20:00"})
		w.same("records", w.records(jobname.Verify), []string{"10T10:00 by a"})
	})
}

func TestReloadThatNeedsAnotherElector(t *testing.T) {
	tell(t, "2026-03-10T09:10:00Z", func(w *world) {
		n, terms, _ := w.startCapturing(false)
		w.until("09:20:00")
		n.addEndpoint()
		w.until("09:30:00")
		n.stop()

		w.same("terms", *terms, []string{"begins 09:10:15", "ends 09:20:00", "begins 09:20:15", "ends 09:30:00"})
	})
}

// Another instance may be able to use the new configuration.
func TestReloadReleasesTheLockIfTheClusterCannotStart(t *testing.T) {
	tell(t, "2026-03-10T09:10:00Z", func(w *world) {
		n, terms, _ := w.startCapturing(true)
		w.until("09:20:00")
		w.change(func() { w.opens = func(config.Cluster) error { return errors.New("no key") } })
		n.addEndpoint()
		w.until("09:30:00")
		n.stop()

		w.same("terms", *terms, []string{"begins 09:10:15", "ends 09:20:00"})
	})
}

// The lock stays held, but not for a job of the old configuration.
func TestAJobThatAReloadInterruptsMayNotAct(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		var mayAct []func() error
		w.do = func(ctx context.Context, cluster string, r Run) (string, error) {
			w.change(func() { mayAct = append(mayAct, r.MayAct) })
			return takes(time.Hour)(ctx, cluster, r)
		}
		n, _, _ := w.startCapturing(true)
		w.until("09:00:10")
		n.addEndpoint()
		w.until("09:02:00")
		defer n.stop()

		if len(mayAct) != 2 {
			t.Fatalf("the job has started %d times, want twice", len(mayAct))
		}
		if mayAct[0]() == nil {
			t.Error("the interrupted job may act")
		}
		if err := mayAct[1](); err != nil {
			t.Errorf("the repeated job may not act: %v", err)
		}
	})
}

func TestShutdownDuringAReloadReleasesTheLock(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = takes(time.Hour)
		n, terms, _ := w.startCapturing(true)
		w.until("09:00:10")
		go func() { _ = n.configure(func(f *config.File) { f.SpoolDir = "/spool" }) }()
		w.until("09:00:20")
		n.stop()

		w.same("terms", *terms, []string{"begins 08:59:15", "ends 09:00:40"})
	})
}

// A handover spreads clusters over the instances, and pauses a capture.
func TestOnlyADaemonWithOneCapturedClusterAvoidsHandovers(t *testing.T) {
	tell(t, "2026-03-10T09:10:00Z", func(w *world) {
		n, _, _ := w.startCapturing(true)
		defer n.stop()
		w.until("09:20:00")

		var stays func() bool
		w.change(func() { stays = w.candidates["c"].Stays })
		if !stays() {
			t.Error("it hands over its only cluster")
		}

		err := n.configure(func(f *config.File) { f.Clusters = append(f.Clusters, named("d", w.job(jobname.Verify, "@daily"))) })
		if err != nil || stays() {
			t.Errorf("with a second cluster, it stays: %t, %v", stays(), err)
		}
	})
}

func TestAReloadDoesNotWaitForASlowStore(t *testing.T) {
	tell(t, "2026-03-10T09:10:00Z", func(w *world) {
		w.lastUpload = 25 * time.Second
		n, _, captures := w.startCapturing(true)
		w.until("09:20:00")
		n.addEndpoint()
		w.until("09:30:00")
		n.stop()

		w.same("captures", *captures, []string{"09:10:15", "09:20:01"})
		if now := timeOfDay(); now != "09:30:25" {
			t.Errorf("the shutdown has ended at %s, and not with the last upload", now)
		}
	})
}

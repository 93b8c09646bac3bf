package cronjobs

import (
	"context"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// resizing is a cluster with a daily backup, whose members a test changes. The world's mu guards it.
type resizing struct {
	*world
	seen     status.Observation // the members, planned work and lost data
	saved    status.Backup      // the newest backup
	storeErr string
	saveErr  error
	isStale  bool // new backups keep the old voters
	runs     int
}

// tellResizing runs a story that begins with the voter 1, and with its backup.
func tellResizing(t *testing.T, story func(r *resizing)) {
	tell(t, "2026-03-10T08:00:00Z", func(w *world) {
		r := &resizing{world: w, saved: status.Backup{ID: "b", Lineage: "c1-1", Rung: status.Listed}}
		r.setVoters("1")
		w.do, w.sees = r.run, r.fillIn

		n := w.start("a", stored(named("c", w.job(jobname.Snapshot, "@daily")), "s3"))
		defer n.stop()
		r.expectRuns(1, "the start", func() {})
		story(r)
	})
}

func (r *resizing) fillIn(seen *status.Observation) {
	seen.Members, seen.HasPlannedWork, seen.Lost = r.seen.Members, r.seen.HasPlannedWork, r.seen.Lost
	r.stores = []status.Store{{Name: "s3", Read: time.Now(), Err: r.storeErr, Backups: []status.Backup{r.saved}}}
}

func (r *resizing) run(context.Context, string, Run) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.runs++
	if r.saveErr == nil && !r.isStale {
		r.save()
	}
	return "", r.saveErr
}

func (r *resizing) save() {
	r.saved.Started, r.saved.Voters = time.Now(), nil
	for _, m := range r.seen.Members {
		r.saved.Voters = append(r.saved.Voters, m.ID)
	}
}

func (r *resizing) setVoters(ids ...string) {
	r.seen.Members = nil
	for _, id := range ids {
		r.seen.Members = append(r.seen.Members, status.Member{ID: id, Name: "m" + id, Healthy: true})
	}
}

// expectRuns makes a change, and expects a number of runs soon after it, and no more within half an hour.
func (r *resizing) expectRuns(want int, what string, change func()) {
	r.t.Helper()
	r.change(change)

	for _, wait := range []time.Duration{observePeriod + maxSleep + time.Second, 30 * time.Minute} {
		time.Sleep(wait)
		r.change(func() {
			if r.runs != want {
				r.t.Errorf("%v after %s: %d runs, want %d", wait, what, r.runs, want)
			}
		})
	}
	r.change(func() { r.runs = 0 })
}

func TestEachChangeOfVotersIsBackedUpOnce(t *testing.T) {
	tellResizing(t, func(r *resizing) {
		r.expectRuns(0, "a new learner", func() { r.seen.Members = append(r.seen.Members, status.Member{ID: "2", Learner: true}) })
		r.expectRuns(1, "its promotion", func() { r.setVoters("1", "2") })
		r.expectRuns(0, "a voter that has not started", func() { r.seen.Members = append(r.seen.Members, status.Member{ID: "3"}) })
		r.expectRuns(1, "its start", func() { r.setVoters("1", "2", "3") })
		r.expectRuns(1, "a return to earlier voters", func() { r.setVoters("1", "2") })
		r.same("events", r.told(), nil)
	})
}

func TestBackupOfVotersWaitsForARunningCommand(t *testing.T) {
	tellResizing(t, func(r *resizing) {
		r.expectRuns(0, "a step of a command", func() { r.seen.HasPlannedWork = true; r.setVoters("1", "2") })
		r.expectRuns(1, "its end", func() { r.seen.HasPlannedWork = false })
		r.expectRuns(0, "a command with its own backup", func() { r.setVoters("1", "2", "3"); r.save() })
	})
}

func TestBackupOfVotersDoesNotLoop(t *testing.T) {
	tellResizing(t, func(r *resizing) {
		r.expectRuns(0, "a change while the store is down", func() { r.storeErr = "down"; r.setVoters("1", "2") })
		r.expectRuns(1, "the return of the store", func() { r.storeErr = "" })
		r.expectRuns(1, "a change with suspicious backups", func() { r.saved.Suspicious = "few keys"; r.setVoters("1", "3") })
		r.expectRuns(1, "a change that the db lacks", func() { r.isStale = true; r.setVoters("1", "4") })
		r.expectRuns(1, "a change whose backup fails", func() { r.saveErr = fail.Usagef("no key"); r.setVoters("1", "5") })
		r.expectRuns(0, "a loss of data", func() { r.seen.Lost = &status.Lost{}; r.setVoters("1") })
		r.expectRuns(0, "a manifest without members", func() { r.seen.Lost, r.saved.Voters = nil, nil })
	})
}

package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status/jobname"
)

// A snapshot and a defragmentation wait for each other. Other jobs do not.
func TestExclusiveJobs(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = takes(10 * time.Minute)
		n := w.start("a",
			named("c", w.job(jobname.Snapshot, "0 * * * *"), w.job(jobname.Defrag, "5 * * * *"), w.job(jobname.Verify, "5 * * * *")))
		w.until("09:40:00")
		n.stop()
		w.same("snapshot", w.tries(jobname.Snapshot), []string{"08:59:00 for 08:00 by a"})
		w.same("defrag", w.tries(jobname.Defrag), []string{"09:09:00 for 09:05 by a"})
		w.same("verify", w.tries(jobname.Verify), []string{"09:05:00 for 09:05 by a"})
	})
}

// The limit of concurrent runs applies to all clusters together, except for health. One place is for snapshots.
func TestConcurrency(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = takes(10 * time.Minute)
		var clusters []config.Cluster
		for _, name := range []string{"c1", "c2", "c3", "c4", "c5"} {
			clusters = append(clusters, named(name, w.job(jobname.Verify, "0 * * * *"), w.job(jobname.Health, "0 * * * *")))
		}
		n := w.node("a", clusters...)
		if err := n.configure(func(f *config.File) { f.Concurrency = 3 }); err != nil {
			t.Fatal(err)
		}
		n.run()
		w.until("09:05:00")
		if got := len(w.tries(jobname.Verify)); got != 2 {
			t.Errorf("%d current runs, want 2", got)
		}
		if got := len(w.tries(jobname.Health)); got != 5 {
			t.Errorf("%d current health checks, want 5", got)
		}
		waiting := 0
		for _, c := range n.Fleet().Clusters {
			if j := c.Jobs[0]; j.Running.IsZero() {
				waiting++
				if !j.Next.Equal(time.Now()) {
					t.Errorf("a waiting job is due at %s", j.Next)
				}
			}
		}
		if waiting != 3 {
			t.Errorf("%d waiting jobs, want 3", waiting)
		}
		if err := n.configure(func(f *config.File) { f.Concurrency = 4 }); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := len(w.tries(jobname.Verify)); got != 3 {
			t.Errorf("%d started runs, want 3", got)
		}
		w.until("09:30:00")
		n.stop()
		if got := len(w.records(jobname.Verify)); got != 5 {
			t.Errorf("%d records, want 5", got)
		}
	})
}

// A snapshot that waits for the defragmentation of its own cluster does not delay snapshots of other
// clusters.
func TestDefragDelaysOnlyItsCluster(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = func(ctx context.Context, c string, r Run) (string, error) {
			if r.Job == jobname.Defrag {
				return takes(40*time.Minute)(ctx, c, r)
			}
			return "", nil
		}
		var clusters []config.Cluster
		for i := range 6 {
			clusters = append(clusters, named(fmt.Sprint("c", i), w.job(jobname.Snapshot, "10 * * * *")))
			if i < 3 {
				clusters[i].Jobs = append(clusters[i].Jobs, w.job(jobname.Defrag, "0 9 * * *"))
			}
		}
		n := w.start("a", clusters...)
		w.until("09:50:00")
		n.stop()
		var late []string
		for _, r := range w.kept {
			if r.Job == jobname.Snapshot && r.Slot.Format("15:04") == "09:10" && r.Started.After(r.Slot) {
				late = append(late, r.Cluster+" "+r.Started.Format("15:04"))
			}
		}
		slices.Sort(late)
		w.same("late", late, []string{"c0 09:40", "c1 09:40", "c2 09:40"})
	})
}

// Snapshots do not wait for the verification of a fleet, nor for a defragmentation that waits for it.
func TestBackupsDoNotWaitForOthers(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = func(ctx context.Context, c string, r Run) (string, error) {
			if r.Job == jobname.Verify {
				return takes(50*time.Minute)(ctx, c, r)
			}
			return takes(time.Minute)(ctx, c, r)
		}
		var clusters []config.Cluster
		for i := range 12 {
			clusters = append(clusters, named(fmt.Sprint("c", i), w.job(jobname.Verify, "0 9 * * *"),
				w.job(jobname.Defrag, "1 9 * * *"), w.job(jobname.Snapshot, "30 * * * *")))
		}
		n := w.start("a", clusters...)
		w.until("11:45:00")
		n.stop()
		for _, r := range w.kept {
			if late := r.Started.Sub(r.Slot); r.Job == jobname.Snapshot && r.Slot.Hour() > 8 && late > 12*time.Minute {
				t.Errorf("the backup of %s at %s was begun %s later", r.Cluster, r.Slot.Format(time.TimeOnly), late)
			}
		}
		if got := len(w.records(jobname.Snapshot)); got != 12*4 {
			t.Errorf("%d backups, want 48", got)
		}
	})
}

// A job that has waited for its turn runs for the newest slot at that time.
func TestSlotsPassWhileItWaits(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = func(ctx context.Context, c string, r Run) (string, error) {
			if r.Job == jobname.Verify {
				return takes(55*time.Minute)(ctx, c, r)
			}
			return "", nil
		}
		n := w.node("a", named("c", w.job(jobname.Verify, "0 * * * *"), w.job(jobname.Prune, "1,11,21,31,41 * * * *")))
		if err := n.configure(func(f *config.File) { f.Concurrency = 1 }); err != nil {
			t.Fatal(err)
		}
		n.run()
		w.until("09:59:00")
		n.stop()
		w.same("tries", w.tries(jobname.Prune), []string{"09:55:00 for 09:41 by a"})
		w.same("records", w.records(jobname.Prune), []string{"10T09:41 by a, 4 missed"})
	})
}

// An attempt whose turn comes after the next slot is dropped.
func TestWindowEndsWhileItWaits(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = func(ctx context.Context, c string, r Run) (string, error) {
			if r.Job == jobname.Verify {
				return takes(50*time.Minute)(ctx, c, r)
			}
			return "", errors.New("refused")
		}
		n := w.node("a", named("c", w.job(jobname.Prune, "*/20 * * * *"), w.job(jobname.Verify, "5 0 * * * *")))
		if err := n.configure(func(f *config.File) { f.Concurrency = 1 }); err != nil {
			t.Fatal(err)
		}
		n.run()
		w.until("09:50:06")
		n.stop()
		w.same("tries", w.tries(jobname.Prune), []string{"09:00:00 for 09:00 by a", "09:50:05 for 09:40 by a"})
		w.same("records", w.records(jobname.Prune), []string{"10T09:00 by a, other: refused"})
	})
}

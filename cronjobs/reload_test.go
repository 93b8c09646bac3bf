package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// A new configuration adds, changes and removes clusters, and does not disturb the others.
func TestReload(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = takes(30 * time.Second)
		verify := w.job(jobname.Verify, "0 * * * *")
		n := w.start("a", named("stays", verify), named("changes", verify), named("goes", verify))
		w.until("09:00:10")
		done := make(chan error)
		go func() {
			done <- n.configure(func(f *config.File) {
				changed := named("changes", w.job(jobname.Verify, "30 * * * *"))
				f.Clusters = []config.Cluster{named("comes", w.job(jobname.Verify, "1 * * * *")), changed, f.Clusters[0]}
				f.Clusters[2].Line = 40 // it stands further below now
			})
		}()
		synctest.Wait()
		if got := names(n); got != "comes changes stays" {
			t.Errorf("clusters while runs come to their end: %s", got)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:00:30" {
			t.Errorf("it was done at %s", clock)
		}
		synctest.Wait()
		if len(w.opened) != 5 {
			w.t.Fatalf("got %d opened workers, want 5: %+v", len(w.opened), w.opened)
		}
		expect.Equal(t, "workers that the reload opened", w.opened[3:], []string{"comes", "changes"})
		for cluster, want := range map[string]int{"goes": 0, "changes": 1, "stays": 1, "comes": 1} {
			expect.Equal(t, "open workers of "+cluster, w.open[cluster], want)
		}
		w.until("09:40:00")
		n.stop()
		w.same("tries", w.tries(jobname.Verify), []string{"09:00:00 for 09:00 by a", "09:00:00 for 09:00 by a", "09:00:00 for 09:00 by a",
			"09:01:00 for 09:01 by a", "09:30:00 for 09:30 by a"})
		if got := w.records(jobname.Verify); len(got) != 5 {
			t.Errorf("records: %q", got)
		}
	})
}

func names(n *node) string {
	var all []string
	for _, c := range n.Fleet().Clusters {
		all = append(all, c.Name)
	}
	return strings.Join(all, " ")
}

// After a change of its configuration, a cluster is shown with its earlier state until it is observed again. A
// record that waits for a store is not lost.
func TestReloadKeepsObservationAndUnsavedRecords(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.add = func(status.Record) (bool, error) { return false, errors.New("store is down") }
		read := time.Now()
		w.stores = []status.Store{
			{Name: "s3", URL: "s3://etcd", Read: read, Backups: []status.Backup{{ID: "b1"}}},
			{Name: "local", Read: read},
			{Name: "goes", Read: read},
		}
		n := w.start("a", stored(named("c", w.job(jobname.Verify, "0 * * * *")), "s3", "local", "goes"))
		w.until("09:10:00")
		w.change(func() {
			w.add = nil
			w.opens = func(config.Cluster) error { return errors.New("no key") }
		})
		change := func(f *config.File) {
			f.SpoolDir += "/spool"
			f.Clusters[0].Stores = []config.Store{{Name: "comes"}, {Name: "local", URL: "/elsewhere"}, {Name: "s3", URL: "s3"}}
		}
		if err := n.configure(change); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		shown := n.of("c")
		expect.Equal(t, "error", shown.Err, "no key")
		expect.Equal(t, "number of troubles", len(shown.Troubles), 2)
		if shown.Jobs[0].Last == nil {
			t.Errorf("got no last run, want the one from before the reload: %+v", shown)
		}
		known := []status.Store{
			{Name: "comes"},
			{Name: "local"},
			{Name: "s3", URL: "s3://etcd", Read: read, Backups: []status.Backup{{ID: "b1"}}},
		}
		if c := n.of("c"); c.ID != "c1" || c.Observed.IsZero() {
			t.Errorf("shown as %+v", c)
		} else if !reflect.DeepEqual(c.Stores, known) {
			t.Errorf("stores (-want +got):\n%s", cmp.Diff(known, c.Stores))
		}
		w.change(func() {
			w.opens = nil
			w.stores = []status.Store{{Name: "comes", Read: time.Now()}, {Name: "local"},
				{Name: "s3", Err: "refused", Hint: advice.Prose("look")}}
		})
		known[0].Read, known[2].Err, known[2].Hint = time.Now(), "refused", advice.Prose("look")
		if err := n.configure(change); err != nil {
			t.Fatal(err)
		}
		w.until("10:10:00")
		if c := n.of("c"); c.Err != "" {
			t.Errorf("seen as %+v", c)
		} else if !reflect.DeepEqual(c.Stores, known) {
			t.Errorf("stores (-want +got):\n%s", cmp.Diff(known, c.Stores))
		}
		n.stop()
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a", "10T10:00 by a"})
	})
}

// A job with a new schedule waits for its next slot, also after a restart, and is not overdue until then. Only a backup is taken at
// once. From then on, a slot that is missed while no instance runs is run afterwards.
func TestNewSchedule(t *testing.T) {
	tell(t, "2026-04-01T02:50:00Z", func(w *world) {
		n := w.start("a", named("c", w.job(jobname.Defrag, "0 3 1 * *"), w.job(jobname.Snapshot, "0 3 1 * *")))
		time.Sleep(21*24*time.Hour + 9*time.Hour) // until Wednesday noon
		weekly := named("c", w.job(jobname.Defrag, "0 3 * * 6"), w.job(jobname.Snapshot, "0 3 * * 6"))
		if err := n.configure(func(f *config.File) { f.Clusters[0] = weekly }); err != nil {
			t.Fatal(err)
		}
		for _, day := range []string{"Wednesday", "Thursday"} {
			time.Sleep(time.Hour)
			if c := n.of("c"); c.Overdue(&c.Jobs[0]) {
				t.Errorf("overdue on %s: %+v", day, c.Jobs[0])
			}
			n.stop()
			time.Sleep(23 * time.Hour)
			n = w.start("a", weekly)
		}
		time.Sleep(6 * 24 * time.Hour)
		n.stop()
		time.Sleep(3 * 24 * time.Hour)
		n = w.start("a", weekly)
		time.Sleep(time.Hour)
		n.stop()
		w.same("defragmentations", w.tries(jobname.Defrag),
			[]string{"03:00:00 for 03:00 by a", "03:00:00 for 03:00 by a", "11:50:00 for 03:00 by a"})
		w.same("records", w.records(jobname.Defrag), []string{"01T03:00 by a", "25T03:00 by a", "02T03:00 by a"})
		w.same("backups", w.records(jobname.Snapshot),
			[]string{"01T03:00 by a", "01T03:00 by a", "18T03:00 by a, 2 missed", "25T03:00 by a", "02T03:00 by a"})
	})
}

// A cluster with a long run does not delay the change of another one.
func TestReloadDoesNotWaitForOthers(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = func(ctx context.Context, cluster string, r Run) (string, error) {
			if cluster == "slow" {
				return takes(time.Hour)(ctx, cluster, r)
			}
			return "", nil
		}
		job := w.job(jobname.Verify, "0 * * * *")
		n := w.start("a", named("slow", job), named("quick", job))
		w.until("09:00:10")
		go func() {
			if err := n.configure(func(f *config.File) {
				f.Clusters = []config.Cluster{named("slow", w.job(jobname.Verify, "1 * * * *")), named("quick", w.job(jobname.Verify, "20 0 * * * *"))}
			}); err != nil {
				t.Error(err)
			}
		}()
		w.until("09:02:00")
		n.stop()
		w.same("tries", w.tries(jobname.Verify), []string{"09:00:00 for 09:00 by a", "09:00:00 for 09:00 by a",
			"09:00:20 for 09:00 by a", "09:01:00 for 09:01 by a"})
	})
}

// An invalid configuration has no effect, and is shown until a valid one is read.
func TestReloadOfInvalidConfigHasNoEffect(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		loaded := n.Fleet().Config.Loaded
		w.until("09:30:00")
		n.err = errors.New("etcdha.yaml:3: no such key")
		if err := n.Reload(); err == nil || err.Error() != "etcdha.yaml:3: no such key" {
			t.Errorf("Reload: %v", err)
		}
		shown := n.Fleet().Config
		expect.Equal(t, "error of the configuration", shown.Err, "etcdha.yaml:3: no such key")
		expect.Equal(t, "time of the last load", shown.Loaded, loaded)
		expect.Equal(t, "configuration file", shown.File, "etcdha.yaml")
		w.until("10:30:00")
		n.err = nil
		if err := n.Reload(); err != nil {
			t.Error(err)
		}
		if c := n.Fleet().Config; c.Err != "" || !c.Loaded.Equal(time.Now()) {
			t.Errorf("it is shown as %+v", c)
		}
		n.stop()
		if len(w.opened) != 1 {
			t.Errorf("opened: %q", w.opened)
		}
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a", "10T10:00 by a"})
	})
}

// A mistyped key of one cluster rejects the whole configuration, so that everything that works continues.
// Clusters without changes are not tried.
func TestReloadRejectsUnusableFiles(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		verify := w.job(jobname.Verify, "0 * * * *")
		n := w.node("a", named("sound", verify), named("stays", verify))
		n.o.Try = func(_ *config.File, c config.Cluster) error {
			return fail.WithHint(fmt.Errorf("cluster %s: open ca.crt: no such file", c.Name), "mount it")
		}
		n.run()
		w.until("09:30:00")
		err := n.configure(func(f *config.File) {
			f.Clusters[0] = named("sound", w.job(jobname.Verify, "30 * * * *"))
			f.Clusters[0].Line = 7
		})
		expect.Equal(t, "error", fmt.Sprint(err), "etcdha.yaml:7: cluster sound: open ca.crt: no such file; mount it")
		expect.ErrorIs(t, err, fail.ErrUsage)
		if c := n.Fleet().Config; c.Err != err.Error() {
			t.Errorf("it is shown as %+v", c)
		}
		w.until("10:40:00")
		n.stop()
		if len(w.opened) != 2 {
			t.Errorf("opened: %q", w.opened)
		}
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a", "10T09:00 by a", "10T10:00 by a", "10T10:00 by a"})
	})
}

// A configuration that changes before the daemon runs is used from the start.
func TestReloadBeforeTheStart(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		n := w.node("a", named("changes", w.job(jobname.Verify, "0 * * * *")), named("goes", w.job(jobname.Verify, "0 * * * *")))
		err := n.configure(func(f *config.File) {
			f.Clusters = []config.Cluster{named("changes", w.job(jobname.Prune, "0 * * * *"))}
		})
		expect.ErrorIs(t, err, nil)
		expect.Equal(t, "opened workers", w.opened, nil)
		expect.Equal(t, "clusters", names(n), "changes")
		n.run()
		w.until("09:00:10")
		n.stop()
		w.same("opened", w.opened, []string{"changes"})
		w.same("records", w.records(jobname.Prune), []string{"10T09:00 by a"})
		w.same("others", w.records(jobname.Verify), nil)
	})
}

// With an invalid configuration at the start, the daemon does not run.
func TestInvalidConfigPreventsTheStart(t *testing.T) {
	wrong := errors.New("etcdha.yaml:3: no such key")
	_, err := New(Options{Now: time.Now, Load: func() (*config.File, error) { return nil, wrong }})
	if !errors.Is(err, wrong) {
		t.Errorf("New: %v", err)
	}
}

// A cluster that cannot be opened does not affect the others. It is tried again after pauses and with
// each reload.
func TestOpenFails(t *testing.T) {
	tell(t, "2026-03-10T08:58:00Z", func(w *world) {
		var tries []string
		missing := true
		w.opens = func(c config.Cluster) error {
			if c.Name != "broken" {
				return nil
			}
			tries = append(tries, time.Now().UTC().Format(time.TimeOnly))
			if missing {
				return fail.WithHint(errors.New("open ca.crt: no such file"), "mount it")
			}
			return nil
		}
		job := w.job(jobname.Verify, "0 * * * *")
		backups := w.job(jobname.Snapshot, "0 * * * *")
		n := w.start("a", stored(named("broken", job, backups), "s3"), named("c", job))
		w.until("09:00:00")
		broken := n.of("broken")
		expect.Equal(t, "error", broken.Err, "open ca.crt: no such file")
		expect.Equal(t, "hint", broken.Hint.Text, "mount it")
		expect.Equal(t, "number of troubles", len(broken.Troubles), 1)
		expect.Equal(t, "number of jobs", len(broken.Jobs), 2)
		if len(broken.Stores) != 1 {
			w.t.Fatalf("got %d stores, want 1: %+v", len(broken.Stores), broken.Stores)
		}
		expect.Equal(t, "backup is overdue now", broken.BackupOverdue(&broken.Stores[0], time.Now()), false)
		expect.Equal(t, "backup is overdue later", broken.BackupOverdue(&broken.Stores[0], time.Now().Add(status.Stale)), true)
		if len(w.records(jobname.Verify)) != 1 {
			t.Error("the other cluster does not run")
		}
		if err := n.Reload(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		w.change(func() { missing = false })
		w.until("09:59:00")
		w.same("tries", tries, []string{"08:58:00", "08:58:10", "08:58:30", "08:59:10", "09:00:00", "09:02:40"})
		if s := n.of("broken"); s.Err != "" || s.ID != "c1" {
			t.Errorf("shown as %+v", s)
		}
		w.until("10:01:00")
		n.stop()
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a", "10T09:00 by a", "10T10:00 by a", "10T10:00 by a"}) // caught up
	})
}

// The daemon ends while a cluster cannot be opened, and while a reload waits for runs.
func TestEndDuringReload(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.opens = func(c config.Cluster) error {
			if c.Name == "broken" {
				return errors.New("no")
			}
			return nil
		}
		w.do = takes(time.Hour)
		job := w.job(jobname.Verify, "0 * * * *")
		n := w.start("a", named("broken", job), named("c", job), named("d", job))
		w.until("09:00:10")
		done := make(chan error)
		go func() {
			done <- n.configure(func(f *config.File) {
				f.Clusters = []config.Cluster{f.Clusters[0], named("c", w.job(jobname.Prune, "@daily"))}
			})
		}()
		time.Sleep(10 * time.Second)
		n.stop()
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:00:40" {
			t.Errorf("the end was at %s", clock)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		expect.Equal(t, "number of opened workers", len(w.opened), 2)
		expect.Equal(t, "open workers of c", w.open["c"], 0)
		expect.Equal(t, "open workers of d", w.open["d"], 0)
	})
}

// Only the line numbers of a cluster are ignored when two configurations are
// compared.
func TestConfigComparisonIgnoresOnlyLineNumbers(t *testing.T) {
	full := config.Cluster{Name: "c", Line: 1, Jobs: []config.Job{{Name: jobname.Prune, Line: 2}}}
	bare := withoutLines(full)

	lines := 0
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Struct:
			for i := range v.NumField() {
				if v.Type().Field(i).Name == "Line" {
					lines++
					if v.Field(i).Int() != 0 {
						t.Errorf("a line of %s is left", v.Type())
					}
					continue
				}
				walk(v.Field(i))
			}
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		}
	}
	walk(reflect.ValueOf(bare))

	expect.Equal(t, "line fields", lines, 2)
	expect.Equal(t, "cluster name", bare.Name, "c")
	expect.Equal(t, "job name", bare.Jobs[0].Name, jobname.Prune)
	if full.Jobs[0].Line != 2 {
		t.Error("the cluster itself was changed")
	}
}

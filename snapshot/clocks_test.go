package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// Wrong clocks must not cause a loss of backups, and must not make a backup look newer than it is.

// timed is a store with its own clock.
type timed struct {
	*memory
	now time.Time
	err error
}

func (s *timed) Now(context.Context) (time.Time, error) { return s.now, s.err }

func TestFastClockDoesNotSweepRecentUploads(t *testing.T) {
	store := &timed{memory: january(), now: today}
	store.upload(life, "20260130T000000Z-r8-0001", "db.zst", today.Add(-time.Hour)) // a running save
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	p := must.Get(c.PlanPrune(t.Context(), lastOne, today.AddDate(0, 0, 30)))
	if got := names(p.Leftovers); len(got) != 0 {
		t.Errorf("leftovers %q", got)
	}
}

// A store that is full or read-only cannot tell its time, and can still be pruned.
func TestPruneWorksOnAFullOrReadOnlyStore(t *testing.T) {
	for _, reason := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, fs.ErrPermission} {
		store := &timed{memory: january(), err: fmt.Errorf("%w: %w", storage.ErrUnavailable, reason)}
		store.upload(life, "20260130T000000Z-r8-0001", "db.zst", today.AddDate(0, 0, -2))
		store.upload(life, "20260130T000000Z-r8-0002", "db.zst", today.Add(-time.Hour))
		p := plan(t, &snapshot.Catalog{Store: store, Cluster: "prod"})
		if got := names(p.Leftovers); len(got) != 1 || !strings.HasSuffix(got[0], "-0001") {
			t.Errorf("%v: got the leftovers %q, want only the one that ends in -0001", reason, got)
		}
		if len(p.Remove()) == 0 {
			t.Errorf("%v: the plan removes no backup, want at least one", reason)
		}
	}
	store := &timed{memory: january(), err: errDown}
	if _, err := (&snapshot.Catalog{Store: store, Cluster: "prod"}).PlanPrune(t.Context(), lastOne, today); !errors.Is(err, errDown) {
		t.Errorf("a store that is down: %v", err)
	}
}

func TestASaveThatIsSweptFails(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	target := newMemory()
	s.options.Catalogs = []*snapshot.Catalog{{Store: swept(target), Cluster: "prod"}}
	if err := s.mustFail("upload: try again"); kindOf(err) != nil {
		t.Errorf("%v has the kind %v", err, kindOf(err))
	}
	if backups, problems := list(t, &snapshot.Catalog{Store: target, Cluster: "prod"}); len(backups) != 0 || len(problems) != 0 {
		t.Errorf("listed: %q, %v", ids(backups), problems)
	}
}

// A report of a host whose clock was ahead does not stay the newest one.
func TestLaterReportIsTheNewest(t *testing.T) {
	_, c, b := reported(t)
	ahead := proven
	ahead.Time = start.AddDate(1, 0, 0)
	must.Do(c.AddReport(t.Context(), b, ahead))
	must.Do(c.AddReport(t.Context(), b, snapshot.Report{Kind: snapshot.ReportVerification, Time: start, Checks: failed}))
	again, _ := list(t, c)
	r, err := c.LatestReport(t.Context(), again[0], snapshot.ReportVerification)
	expect.NoError(t, err)
	expect.Equal(t, "the latest report has passed", r.Passed, false)
	expect.Equal(t, "time of the latest report", r.Time, start)
}

func TestLatestSkipsBackupsDatedInTheFuture(t *testing.T) {
	store := newMemory()
	store.commit(manifestAt("20260101T000000Z"), manifestAt("20360101T000000Z"))
	c := &snapshot.Catalog{Store: store, Cluster: "prod", Now: func() time.Time { return today }}
	if b, err := c.Resolve(t.Context(), snapshot.Latest, nil); err != nil || b.ID != "20260101T000000Z-r8-beef" {
		t.Errorf("latest: %v, error %v", b, err)
	}
	found := must.Get(c.Find(t.Context(), snapshot.Search{Ref: snapshot.Latest}))
	if len(found.Passed) != 1 || !errors.Is(found.Passed[0].Reason, snapshot.ErrMisdated) {
		t.Errorf("passed over: %v", found.Passed)
	}
	for _, ref := range []string{"20360101", "@2030-01-01T00:00:00Z"} {
		if _, err := c.Resolve(t.Context(), ref, nil); err != nil {
			t.Errorf("%s: %v", ref, err)
		}
	}
}

// A member with other data says nothing about the backup.
func TestLiveMismatchDoesNotFailBackup(t *testing.T) {
	store := january()
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, _ := list(t, c)
	differs := snapshot.Report{Kind: snapshot.ReportVerification, Time: start, Checks: append(snapshot.Checks{
		{Name: snapshot.RungLive, Verdict: snapshot.Mismatch, Detail: "m3 differs"}}, proven.Checks...)}
	must.Do(c.AddReport(t.Context(), backups[0], differs))
	p := must.Get(c.PlanPrune(t.Context(), retention.Policy{Last: 1, Location: time.UTC}, today))
	oldest := p.Decisions[len(p.Decisions)-1]
	if !oldest.Keep || !strings.Contains(strings.Join(oldest.Reasons, ", "), "newest verified again") {
		t.Errorf("%s: keep %t, %q", oldest.Backup.ID, oldest.Keep, oldest.Reasons)
	}
}

// An empty object in place of a release does not end a hold.
func TestUnreadableReleaseKeepsHold(t *testing.T) {
	store := january()
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, _ := list(t, c)
	must.Do(c.Hold(t.Context(), backups[0], snapshot.Hold{Time: start, Reason: "audit"}, strings.NewReader("ab")))
	for _, key := range store.keys() {
		if stem, ok := strings.CutSuffix(key, "-hold.json"); ok {
			store.objects[stem+"-release.json"] = nil
		}
	}
	p := plan(t, c)
	if oldest := p.Decisions[len(p.Decisions)-1]; !oldest.Keep {
		t.Errorf("%s: %q", oldest.Backup.ID, oldest.Reasons)
	}
}

// A manifest without read permission does not hide the other backups.
func TestForbiddenManifest(t *testing.T) {
	store := january()
	forbidden := keyOf(manifestAt("20260102T000000Z"), "manifest.json")
	c := &snapshot.Catalog{Cluster: "prod", Store: &faulty{Store: store, open: func(ctx context.Context, key string) (io.ReadCloser, error) {
		if key == forbidden {
			return nil, storage.ErrUnavailable
		}
		return store.Open(ctx, key)
	}}}
	backups, problems := list(t, c)
	expect.Equal(t, "number of backups", len(backups), 3)
	if len(problems) != 1 {
		t.Fatalf("got %d problems, want 1: %+v", len(problems), problems)
	}
	expect.Equal(t, "backup with a problem", problems[0].ID, "20260102T000000Z-r8-beef")
}

// A backup may be removed only while the backups that replace it exist.
func TestRemovalChecksKeptBackups(t *testing.T) {
	for name, change := range map[string]func(c *snapshot.Catalog, newest *snapshot.Backup){
		"no longer exists": func(c *snapshot.Catalog, newest *snapshot.Backup) {
			must.Do(c.Store.Delete(t.Context(), keyOf(newest.Manifest, "manifest.json")))
		},
		"no longer counts as verified": func(c *snapshot.Catalog, newest *snapshot.Backup) {
			report := snapshot.Report{Kind: snapshot.ReportVerification, Time: start.AddDate(0, 1, 0), Checks: failed}
			must.Do(c.AddReport(t.Context(), newest, report))
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := january()
			c := &snapshot.Catalog{Store: store, Cluster: "prod"}
			backups, _ := list(t, c)
			newest := backups[len(backups)-1]
			must.Do(c.AddReport(t.Context(), newest, proven))
			p := plan(t, c)
			change(c, newest)
			if err := apply(t.Context(), p, p.Remove()[0]); !errors.Is(err, snapshot.ErrChanged) || !strings.HasSuffix(err.Error(), name) {
				t.Errorf("error %v", err)
			}
		})
	}
}

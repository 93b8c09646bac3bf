package hidden

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

func TestLockedBackupsComeBack(t *testing.T) {
	b := newBucket(t, 7*day)
	deleted, untouched, overwritten := b.save("shop"), b.save("shop"), b.save("shop")
	before := contents(t, b)
	b.deleteBelow(deleted)
	b.pass(time.Hour)
	b.write(overwritten+"db.zst", "garbage")
	b.write(overwritten+"db.zst", "more garbage")
	after := contents(t, b)

	store := b.find("shop").Show(b)
	expect.Equal(t, "shown objects", contents(t, store), before)
	expect.Equal(t, "summary", Describe(In(store)),
		"2 locked backups were deleted or overwritten between 2026-03-01T03:00:00Z and 2026-03-01T04:00:00Z")
	expect.Equal(t, "first backup", fmt.Sprint(Lookup(store, path.Base(deleted))), "deleted, locked until 2026-03-08")
	expect.Equal(t, "second backup", fmt.Sprint(Lookup(store, path.Base(untouched))), "<nil>")
	expect.Equal(t, "third backup", fmt.Sprint(Lookup(store, path.Base(overwritten))), "overwritten, locked until 2026-03-08")

	if err := store.Delete(t.Context(), overwritten+"db.zst"); !errors.Is(err, storage.ErrLocked) {
		t.Errorf("delete a hidden object: %v", err)
	}
	if err := store.Put(t.Context(), deleted+"db.zst", strings.NewReader("new")); !errors.Is(err, storage.ErrExist) {
		t.Errorf("replace a hidden object: %v", err)
	}
	lock, err := store.(storage.Locker).Lock(t.Context(), deleted+manifestName)
	expect.NoError(t, err)
	expect.Equal(t, "lock", lock, "deleted, but still available as an old version")
	expect.Equal(t, "objects of the bucket", contents(t, b), after)
}

// The deletion counts although it is noticed after the end of the locks.
func TestClustersOfAnEmptiedBucketAreFound(t *testing.T) {
	b := newBucket(t, day)
	b.save("shop")
	b.save("shop2")
	b.deleteBelow("")
	b.pass(30 * day)
	for cluster, want := range map[string][]string{"": {"shop", "shop2"}, "shop": {"shop"}} {
		got, err := (&snapshot.Catalog{Store: b.find(cluster).Show(b)}).Clusters(t.Context())
		expect.NoError(t, err)
		expect.Equal(t, "clusters", got, want)
	}
	expect.Equal(t, "summary", Describe(b.find("shop").Backups()), "1 locked backup was deleted at 2026-03-01T02:00:00Z")
}

func TestOrdinaryWorkHidesNothing(t *testing.T) {
	failedSave := func(b *bucket) string {
		dir := b.backupDir("shop")
		b.write(dir+"db.zst", "first attempt")
		b.deleteBelow(dir)
		b.pass(time.Minute)
		return dir
	}
	for name, work := range map[string]func(*bucket){
		"a prune after the lock": func(b *bucket) {
			dir := b.save("shop")
			b.pass(day)
			b.deleteBelow(dir)
		},
		"an upload that is sent twice": func(b *bucket) { b.write(b.save("shop")+"db.zst", "data") },
		"a failed save":                func(b *bucket) { failedSave(b) },
		"a second attempt": func(b *bucket) {
			dir := failedSave(b)
			b.write(dir+"db.zst", "data")
			b.write(dir+manifestName, "manifest")
		},
		"a file of a desktop": func(b *bucket) {
			key := b.save("shop") + "Thumbs.db"
			b.versions[key] = slices.Clone(b.versions[b.keys("")[0]])
			v := &b.versions[key][0]
			v.Key, v.Current, v.Deleted, v.Hidden = key, false, true, b.now
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBucket(t, day)
			work(b)
			v := b.find("shop")
			expect.Equal(t, "summary", Describe(v.Backups()), "")
			expect.Equal(t, "shown objects", contents(t, v.Show(b)), contents(t, b))
		})
	}
}

func TestUnlockedBackupsComeBackOnlyOnRequest(t *testing.T) {
	b := newBucket(t, 0)
	b.save("shop")
	before := contents(t, b)
	b.deleteBelow("")
	v := b.find("shop")
	expect.Equal(t, "needed", v.IsNeeded(), false)

	v.All = true
	expect.NoError(t, v.Find(t.Context(), b, "shop"))
	expect.Equal(t, "summary", Describe(v.Backups()), "1 backup was deleted at 2026-03-01T01:00:00Z")
	expect.Equal(t, "shown objects", contents(t, v.Show(b)), before)
}

// A daemon searches with one view for months.
func TestRepeatedSearches(t *testing.T) {
	b := newBucket(t, day)
	pruned := b.save("shop")
	b.pass(day)
	dir := b.save("shop")
	b.deleteBelow(pruned)
	b.deleteBelow(dir + manifestName)
	v := b.find("shop")
	first := b.lockRequests.Swap(0)
	expect.NoError(t, v.Find(t.Context(), b, "shop"))
	expect.Equal(t, "requests without that for the pruned backup", b.lockRequests.Load(), first-1)

	b.listErr = storage.ErrUnavailable
	if err := v.Find(t.Context(), b, "shop"); !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("search during an outage: %v", err)
	}
	expect.Equal(t, "hidden backups after the outage", len(v.Backups()), 1)

	b.listErr = nil
	b.write(dir+manifestName, "manifest")
	expect.NoError(t, v.Find(t.Context(), b, "shop"))
	expect.Equal(t, "summary after the repair", Describe(v.Backups()), "")
	expect.NoError(t, v.Show(b).Delete(t.Context(), dir+manifestName))
}

const logDir = "shop/" + lineageID + "/log/"

func revisions(t *testing.T, store storage.Store) (all []int64) {
	t.Helper()
	index, err := logIn(store).Index(t.Context())
	expect.NoError(t, err)
	for _, span := range index.Spans {
		expect.NoError(t, logIn(store).Read(t.Context(), span.Position(span.First), func(s *changelog.Segment) error {
			all = append(all, s.Last)
			return nil
		}))
	}
	return all
}

func TestLockedChangesComeBack(t *testing.T) {
	b := newBucket(t, day)
	b.save("shop")
	b.capture(3)
	v := b.find("shop")
	expect.Equal(t, "revisions", revisions(t, v.Show(b)), []int64{2, 3, 4})
	expect.Equal(t, "warnings", b.warnings.String(), "")

	b.write(b.keys(logDir)[0], "garbage")
	b.deleteBelow(b.keys(logDir)[2])
	v.ForgetChanges()
	expect.Equal(t, "revisions of the damaged log", revisions(t, v.Show(b)), []int64{2, 3, 4})
	expect.Equal(t, "warnings", strings.Count(b.warnings.String(), "changes were deleted or overwritten at 2026-03-01T01:03:00Z"), 1)
	n, what := v.Changes()
	expect.Equal(t, "hidden objects", n, 2)
	expect.Equal(t, "description", what, "locked change log segments were deleted or overwritten at 2026-03-01T01:03:00Z")

	b.deleteBelow("")
	expect.Equal(t, "revisions of the emptied bucket", revisions(t, b.find("").Show(b)), []int64{2, 3, 4})
}

func TestPrunedChangesStayDeleted(t *testing.T) {
	b := newBucket(t, day)
	b.capture(2)
	pruned := b.keys(logDir)
	b.save("shop")
	b.capture(1)
	b.pass(day)
	expect.NoError(t, storage.DeleteAll(t.Context(), b, pruned))
	expect.Equal(t, "revisions", revisions(t, b.find("shop").Show(b)), []int64{4})
	expect.Equal(t, "warnings", b.warnings.String(), "")
}

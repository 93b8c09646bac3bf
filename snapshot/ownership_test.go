package snapshot_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// twins are two copies of the disk of one member. They run in turns, at the same address and on the same host.
type twins struct {
	*testing.T
	cluster *throwaway.Cluster
	catalog *snapshot.Catalog
}

func newTwins(t *testing.T) twins {
	t.Parallel()
	cluster := etcdtest.New(t, throwaway.Options{Members: 1, Token: "twins", Quota: 64 << 20})
	return twins{t, cluster, &snapshot.Catalog{Store: newMemory(), Cluster: "prod"}}
}

// start ends the running twin, and starts a disk.
func (t twins) start(disk string) {
	t.cluster.Kill()
	m := t.cluster.Members[0]
	must.Do(os.RemoveAll(m.DataDir))
	must.Do(os.Symlink(disk, m.DataDir))
	must.Do(t.cluster.Start(t.Context()))
}

// put writes keys, and returns the last revision.
func (t twins) put(prefix string, keys int) (revision int64) {
	client := must.Get(t.cluster.Config().Dial(t.cluster.Members[0].ClientURL))
	defer client.Close()
	for i := range keys {
		revision = wait.Etcd(t, func(ctx context.Context) (*clientv3.PutResponse, error) {
			return client.Put(ctx, fmt.Sprint(prefix, i), "")
		}).Header.Revision
	}
	return revision
}

func (t twins) member() *snapshot.Member {
	live := must.Get(snapshot.Connect(t.Context(), t.cluster.Config(), discard))
	t.Cleanup(live.Close)
	return must.Get(live.Choose(t.Context(), false))
}

// save takes a backup that is dated later by some time.
func (t twins) save(later time.Duration) *snapshot.Backup {
	return must.Get(snapshot.Save(t.Context(), snapshot.SaveOptions{
		Member: t.member(), Catalogs: []*snapshot.Catalog{t.catalog},
		SpoolDir: t.TempDir(), Now: func() time.Time { return time.Now().Add(later) }, Random: rand.Reader, Log: discard,
	})).Stores[0].Backup
}

// run starts a disk, creates keys, compacts the history away, and takes a backup.
func (t twins) run(disk, prefix string, keys int) *snapshot.Backup {
	t.start(disk)
	defer t.cluster.Kill()
	client := must.Get(t.cluster.Config().Dial(t.cluster.Members[0].ClientURL))
	defer client.Close()
	must.Get(client.Compact(t.Context(), t.put(prefix, keys), clientv3.WithCompactPhysical()))
	return t.save(0)
}

// fork returns two equal disks with one backup.
func (t twins) fork() (original, clone string) {
	original, clone = t.TempDir(), t.TempDir()
	t.run(original, "/base/", 5)
	must.Do(os.CopyFS(clone, os.DirFS(original)))
	return original, clone
}

// Ids, addresses and host are the same, and each copy is ahead of the other's backup. Only their content keeps them apart.
func TestContentKeepsClonesApart(t *testing.T) {
	both := newTwins(t)
	original, clone := both.fork()
	theirs, ours := both.run(clone, "/staging/", 10), both.run(original, "/prod/", 20)
	if theirs.Cluster.Lineage == ours.Cluster.Lineage || !ours.Trusted() {
		t.Fatalf("the original goes on in %s, the clone in %s: %s", ours.Cluster.Lineage, theirs.Cluster.Lineage, ours.Suspicious)
	}

	if next := both.run(clone, "/staging/later/", 30); next.Cluster != theirs.Cluster || !next.Trusted() {
		t.Errorf("the clone goes on in %s: %s", next.Cluster.Lineage, next.Suspicious)
	}
	if next := both.run(original, "/prod/later/", 1); next.Cluster != ours.Cluster || !next.Trusted() {
		t.Errorf("the original goes on in %s: %s", next.Cluster.Lineage, next.Suspicious)
	}

	_, err := both.catalog.Resolve(t.Context(), snapshot.Latest, nil)
	several, ok := errors.AsType[*snapshot.LineagesError](err)
	if !ok || len(several.Newest) != 2 {
		t.Fatalf("latest does not ask: %v", err)
	}
	if !several.Newest[1].IsRivalOf(several.Newest[0]) {
		t.Error("a restore of one twin would offer the other as its newer state")
	}

	slow := *both.catalog
	slow.Connect = func(context.Context) (*snapshot.Cluster, error) { return nil, context.DeadlineExceeded }
	counters := answers(must.Get(strconv.ParseUint(ours.Cluster.ID, 16, 64)), 99, 9999)
	if b, err := slow.Resolve(t.Context(), snapshot.Latest, counters); !errors.As(err, &several) {
		t.Errorf("the counters of a slow member choose a twin: %v, %v", b, err)
	}

	silent := *both.catalog
	silent.Store = silentBelow{silent.Store, "prod/" + theirs.Cluster.Lineage}
	if b, err := silent.Resolve(t.Context(), snapshot.Latest, nil); !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("a failure of the store hides a lineage: %v, %v", b, err)
	}
}

// The first backup of a clone joins the lineage. The original has to notice that, unless it can be the clone after a rollback.
func TestACloneTakesOverTheLineage(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	for name, c := range map[string]struct {
		ours      string // prefix of the keys that the original writes
		writes    int    // of the original; the clone has 3
		later     time.Duration
		isNoticed bool
	}{
		"other keys":               {"/prod/", 5, 0, true},
		"only the clone adds keys": {"/base/", 5, 0, true},
		"behind, and was running":  {"/prod/", 1, time.Hour, true},
		"behind, after a rollback": {"/prod/", 1, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			both := newTwins(t)
			original, clone := both.fork()
			both.start(clone)
			both.put("/staging/", 3)
			theirs := both.save(c.later)
			both.start(original)
			both.put(c.ours, c.writes)
			own := must.Get(both.catalog.Whose(t.Context(), both.member(), nil))
			if own.Newest != nil || own.IsOther(theirs.Cluster.Lineage) != c.isNoticed {
				t.Errorf("ownership: %+v", own)
			}
			if ours := both.save(c.later); ours.Cluster == theirs.Cluster || ours.Trusted() != c.isNoticed {
				t.Errorf("the original goes on in %s, suspicious: %q", ours.Cluster.Lineage, ours.Suspicious)
			}
			_, err := both.catalog.Resolve(t.Context(), snapshot.Latest, nil)
			if _, asks := errors.AsType[*snapshot.LineagesError](err); asks != c.isNoticed {
				t.Errorf("latest: error %v", err)
			}
		})
	}
}

func TestACloneDoesNotPruneTheLineageThatItTookOver(t *testing.T) {
	rounds.FullOnly(t)
	both := newTwins(t)
	original, clone := both.fork()
	both.run(clone, "/staging/", 10)
	both.run(original, "/prod/", 20)
	both.start(clone)
	own := both.save(time.Minute)
	both.save(2 * time.Minute)
	both.catalog.Connect = func(ctx context.Context) (*snapshot.Cluster, error) {
		return snapshot.Connect(ctx, both.cluster.Config(), discard)
	}
	plan := must.Get(both.catalog.PlanPrune(t.Context(), retention.Policy{Last: 1, Location: time.UTC}, time.Now().Add(time.Hour)))
	expect.Equal(t, "number of decisions", len(plan.Decisions), 4)
	if removed := plan.Remove(); len(removed) != 1 || removed[0].Backup.ID != own.ID {
		t.Errorf("the plan removes %+v, want only %s", removed, own.ID)
	}
}

// A clone that is behind looks like a loss, until the original shows that it was running meanwhile.
func TestACloneThatIsBehind(t *testing.T) {
	rounds.FullOnly(t)
	both := newTwins(t)
	original, clone := both.fork()
	both.run(original, "/prod/", 4)
	both.start(clone)
	both.put("/staging/", 1)
	theirs := both.save(time.Hour)
	both.start(original)
	ours := both.save(2 * time.Hour)
	if theirs.Trusted() || !theirs.IsRivalOf(ours) {
		t.Fatalf("the clone is suspicious: %q; the original has the rivals %v", theirs.Suspicious, ours.Origin.Rivals)
	}
	both.start(clone)
	if next := both.save(3 * time.Hour); next.Cluster != theirs.Cluster || !next.Trusted() {
		t.Errorf("the clone goes on in %s: %s", next.Cluster.Lineage, next.Suspicious)
	}
}

// A later term in the lineage is that of a clone only if the cluster has not reached it by now.
func TestALaterTermInTheLineage(t *testing.T) {
	both := newTwins(t)
	disk := t.TempDir()
	both.start(disk)
	both.put("/base/", 5)
	both.save(-time.Hour)

	outdated := both.member().Status
	both.start(disk)
	theirs, m := *both.save(-time.Minute).Manifest, both.member()
	m.Status = outdated
	if own := must.Get(both.catalog.Whose(t.Context(), m, nil)); len(own.Others) > 0 {
		t.Error("a status from before an election makes the cluster its own clone")
	}

	theirs.RaftTerm, theirs.Started = theirs.RaftTerm+1, theirs.Started.Add(time.Second)
	theirs.ID = theirs.Started.Format("20060102T150405Z") + "-r6-beef"
	both.catalog.Store.(*memory).commit(&theirs)
	if own := must.Get(both.catalog.Whose(t.Context(), both.member(), nil)); !own.IsOther(theirs.Cluster.Lineage) {
		t.Error("the backup of a clone counts")
	}
}

func TestMarksHaveTheNewestKeysOfEachRange(t *testing.T) {
	both := newTwins(t)
	both.start(t.TempDir())
	both.put("/registry/masterleases/", 2)
	both.put("/registry/leases/", 20)
	both.put("/registry/leases0", 3)
	var got []string
	for _, m := range both.save(0).Origin.Marks {
		got = append(got, fmt.Sprintf("%s %d-%d: %d", m.Of, m.First, m.Last, len(strings.Fields(m.Created))))
	}
	if got := strings.Join(got, ", "); got != "leases 9-26: 16, masterleases 0-26: 2, all 12-26: 16" {
		t.Errorf("marks: %s", got)
	}
	both.put("/registry/leases/", 30)
	if own := must.Get(both.catalog.Whose(t.Context(), both.member(), nil)); own.Newest == nil {
		t.Error("later changes make the cluster differ from its backup")
	}
}

// silentBelow lists the objects below a prefix, and fails to return them.
type silentBelow struct {
	storage.Store
	prefix string
}

func (s silentBelow) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if strings.HasPrefix(key, s.prefix) {
		return nil, storage.ErrUnavailable
	}
	return s.Store.Open(ctx, key)
}

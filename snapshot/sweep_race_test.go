package snapshot_test

import (
	"context"
	"io"
	"path"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// A prune removes an interrupted copy while the copy continues. The later of the two notices it, and no
// backup without data is listed.
func TestSweepDuringACopy(t *testing.T) {
	k := keep(t, 3)
	target := newMemory()
	_, err := k.catalog.Copy(t.Context(), k.backup, swept(target), snapshot.CopyOptions{})
	if err == nil || !strings.Contains(err.Error(), "upload: try again") {
		t.Errorf("error %v", err)
	}
	c := &snapshot.Catalog{Store: target, Cluster: "prod"}
	if backups, problems := list(t, c); len(backups) != 0 || len(problems) != 0 {
		t.Errorf("listed: %q, %v", ids(backups), problems)
	}
	if _, err := k.catalog.Copy(t.Context(), k.backup, target, snapshot.CopyOptions{}); err != nil {
		t.Errorf("copied again: %v", err)
	}
	if backups, _ := list(t, c); len(backups) != 1 {
		t.Errorf("listed: %q", ids(backups))
	}
}

// swept returns a store that loses the data before the manifest is written, because of a concurrent prune.
func swept(target *memory) *faulty {
	return &faulty{Store: target, put: func(ctx context.Context, key string, r io.Reader) error {
		if isManifest(key) {
			must.Do(target.Delete(ctx, path.Join(path.Dir(key), "db.zst")))
		}
		return target.Put(ctx, key, r)
	}}
}

func TestCopyDuringASweep(t *testing.T) {
	k := keep(t, 3)
	manifest := keyOf(k.backup.Manifest, "manifest.json")
	kept := k.store.objects[manifest]
	delete(k.store.objects, manifest) // like a copy that was interrupted long ago

	overtaken := &faulty{Store: k.store, del: func(ctx context.Context, key string) error {
		if !isManifest(key) {
			k.store.objects[manifest] = kept
		}
		return k.store.Delete(ctx, key)
	}}
	pruner := &snapshot.Catalog{Store: overtaken, Cluster: "prod"}
	plan := must.Get(pruner.PlanPrune(t.Context(), lastOne, later(30)))
	if len(plan.Leftovers) != 1 {
		t.Fatalf("leftovers %v", plan.Leftovers)
	}
	err := plan.Leftovers[0].Remove(t.Context())
	if err == nil || !strings.Contains(err.Error(), "upload: try again") {
		t.Errorf("error %v", err)
	}
	if backups, problems := list(t, k.catalog); len(backups) != 0 || len(problems) != 0 {
		t.Errorf("listed: %q, %v", ids(backups), problems)
	}
}

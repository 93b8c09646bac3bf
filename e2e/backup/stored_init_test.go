package backup

import (
	"fmt"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage/file"
)

// An initializedStore was written by a release beside one member of etcd 3.7: first by its init, then by its daemon, which ran each
// job once. It has two encrypted backups with runbooks and reports, a log, and the records of the jobs. A change of members may have
// added a third backup.
type initializedStore struct {
	dir             string
	backups         []storedBackup
	verified        []string // what verify prints for each backup, and for now
	earlier, newest hashKV   // as the member or that release reported them
}

var passedReport = &struct{ Passed bool }{true}

var initializedBefore = map[string]initializedStore{
	"b5209023": {
		dir: storedBefore + "/initialized",
		backups: []storedBackup{
			{ID: "20261228T044202Z-r4-714a", Kind: "ordinary", Revision: 4, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20261228T044239Z-r13-e1cf", Kind: "ordinary", Revision: 13},
		},
		verified: []string{"4, all unchanged", "4 keys, revision 13", "2 revisions up to 15"},
		earlier:  hashKV{4200961339, 9, -1}, newest: hashKV{97035062, 15, -1},
	},
	"970e4329": {
		dir: storedBefore + "/initialized-970e4329",
		backups: []storedBackup{
			{ID: "20261231T064601Z-r6-bf86", Kind: "ordinary", Revision: 6, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20261231T064642Z-r21-6150", Kind: "ordinary", Revision: 21, Verification: passedReport, Rehearsal: passedReport},
		},
		verified: []string{"3 keys, revision 6", "6 keys, revision 21", "10 revisions up to 31"},
		earlier:  hashKV{1506220256, 9, -1}, newest: hashKV{2861510775, 31, -1},
	},
	"7ea32ac5": {
		dir: storedBefore + "/initialized-7ea32ac5",
		backups: []storedBackup{
			{ID: "20270101T133416Z-r8-8f4e", Kind: "ordinary", Revision: 8, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20270101T133501Z-r31-6bfb", Kind: "ordinary", Revision: 31, Verification: passedReport, Rehearsal: passedReport},
		},
		verified: []string{"3 keys, revision 8", "8 keys, revision 31", "18 revisions up to 49"},
		earlier:  hashKV{3384424290, 9, -1}, newest: hashKV{948243699, 49, -1},
	},
	"fd3e7400": {
		dir: storedBefore + "/initialized-fd3e7400",
		backups: []storedBackup{
			{ID: "20270102T161639Z-r8-9e38", Kind: "ordinary", Revision: 8, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20270102T161716Z-r28-fecb", Kind: "ordinary", Revision: 28, Verification: passedReport, Rehearsal: passedReport},
		},
		verified: []string{"5 keys, revision 8", "10 keys, revision 28", "16 revisions up to 44"},
		earlier:  hashKV{3750714685, 9, -1}, newest: hashKV{1797816064, 44, -1},
	},
	"17d524a1": {
		dir: storedBefore + "/initialized-17d524a1",
		backups: []storedBackup{
			{ID: "20270104T141536Z-r10-5d61", Kind: "ordinary", Revision: 10, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20270104T141602Z-r29-ad64", Kind: "ordinary", Revision: 29, Verification: passedReport, Rehearsal: passedReport},
		},
		verified: []string{"5 keys, revision 10", "12 keys, revision 29", "6 revisions up to 35"},
		earlier:  hashKV{4103923456, 11, -1}, newest: hashKV{2074725892, 35, -1},
	},

	// The log has a compaction, and the second backup has zeros in its free pages. member update took the third backup.
	"947a2f31": {
		dir: storedBefore + "/initialized-947a2f31",
		backups: []storedBackup{
			{ID: "20270108T154737Z-r10-760f", Kind: "ordinary", Revision: 10, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20270108T154808Z-r27-49e0", Kind: "ordinary", Revision: 27, Verification: passedReport, Rehearsal: passedReport},
			{ID: "20270108T154819Z-r34-616d", Kind: "ordinary", Revision: 34, ForChange: true},
		},
		verified: []string{"6 keys, revision 10", "14 keys, revision 27", "15 keys, revision 34", "3 revisions up to 37"},
		earlier:  hashKV{1611097570, 16, -1}, newest: hashKV{2516549037, 37, 24},
	},
}

// This version lists, verifies, restores and prunes the stores that a released init has set up.
func TestWhatWasInitializedBefore(t *testing.T) {
	t.Parallel()
	for release, s := range initializedBefore {
		t.Run(release, s.openEverywhere)
		t.Run(release+" jobs", s.readJobRecords)
	}
}

func (s initializedStore) openEverywhere(t *testing.T) {
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "before")
	upload(t, server, "before", "etcd", s.dir)
	dir := filepath.Join(t.TempDir(), "store")
	e2etest.MustRun(t, "cp", "-r", s.dir, dir)
	for name, store := range map[string]string{"directory": dir, "bucket": e2etest.S3Place(server, "before", "etcd").URL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.open(t, "--store="+store)
		})
	}
}

func (s initializedStore) open(t *testing.T, store string) {
	t.Helper()
	const identity = "--identity=" + storedBefore + "/identity.txt"
	first, second := s.backups[0].ID, s.backups[1].ID
	var backups []storedBackup
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, "snapshot", "list", "-w=json", store), &backups)
	if diff := cmp.Diff(s.backups, backups); diff != "" {
		t.Errorf("backups (-want +got):\n%s", diff)
	}

	var moments []string
	for _, b := range s.backups {
		moments = append(moments, b.ID)
	}
	for i, id := range append(moments, "now") {
		out := e2etest.MustEtcdha(t, "snapshot", "verify", id, "--endpoints=127.0.0.1:1", store, identity)
		e2etest.ExpectAll(t, out, "ok    records", s.verified[i])
	}

	// A restore from the first backup reads the whole log.
	for _, want := range []hashKV{s.earlier, s.newest} {
		if got := restoredHash(t, first, []string{fmt.Sprint("--rev=", want.HashRevision), store, identity}); got != want {
			t.Errorf("restored %+v, and the cluster had %+v", got, want)
		}
	}

	e2etest.MustEtcdha(t, "restore", "rehearse", second, "--members=1", store, identity)
	pruned := e2etest.MustEtcdha(t, "snapshot", "prune", "--keep-last=1", "--keep-moments=0", "--apply", store)
	e2etest.ExpectAll(t, pruned, "removed  "+first)
	if got := restoredHash(t, "now", []string{store, identity}); got != s.newest {
		t.Errorf("restored %+v after a prune, and the cluster had %+v", got, s.newest)
	}
}

func (s initializedStore) readJobRecords(t *testing.T) {
	t.Parallel()
	store, err := file.Open(t.Context(), &url.URL{Path: s.dir}, false)
	if err != nil {
		t.Fatal(err)
	}
	catalog := &snapshot.Catalog{Store: store, Cluster: "default"}

	for job, runs := range map[string]int{"snapshot": 2, "rehearse": 2, "verify-sample": 1, "verify": 1, "prune": 1} {
		listed, err := catalog.JobRecords(t.Context(), job)
		if err != nil || len(listed) != runs {
			t.Fatalf("%s has the records %v (%v), want %d", job, listed, err, runs)
		}
		for _, name := range listed {
			var r status.Record
			if err := catalog.ReadJobRecord(t.Context(), name, &r); err != nil {
				t.Fatal(err)
			}
			if !r.Passed {
				t.Errorf("the record of %v has not passed: %+v", name, r)
			}
			expect.Equal(t, fmt.Sprint("job of the record ", name), string(r.Job), job)
			expect.Equal(t, fmt.Sprint("slot of the record ", name), r.Slot, name.Slot)
		}
	}
}

package rehearsal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var allStages = []string{
	"restore", "boot", "leases", "alarms", "hash", "read", "keys", "write",
	"bumped restore", "bumped boot", "bumped leases", "bumped alarms", "bumped content", "bumped read", "bumped history", "bumped write",
}

func stageNames(checks snapshot.Checks) []string {
	var all []string
	for _, c := range checks {
		all = append(all, c.Name)
	}
	return all
}

func TestAGoodSnapshotPassesEveryStage(t *testing.T) {
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d members", members), func(t *testing.T) {
			good := newSnapshot(t, true)
			s := newStage(t, members)
			s.options.Kubernetes = true
			snap := verified(t, good, good, good)
			checks := s.mustPass(snap)
			if diff := cmp.Diff(allStages, stageNames(checks)); diff != "" {
				t.Errorf("stages (-want +got):\n%s", diff)
			}
			if n := len(s.started()); n != 2*members {
				t.Errorf("%d processes ran", n)
			}
			revision := snap.Report.Revision
			for name, want := range map[string]string{
				"restore":        fmt.Sprintf("members: %d", members),
				"boot":           fmt.Sprintf("all %d follow one leader", members),
				"leases":         "present: 1 of 1",
				"alarms":         "none",
				"hash":           fmt.Sprintf("HashKV %08x at revision %d on all %d", snap.Report.HashKV, revision, members),
				"keys":           "keys that match the snapshot: 4, prefixes: 2",
				"write":          fmt.Sprintf("committed at revision %d", revision+1),
				"bumped content": fmt.Sprintf("%s keys equal on all %d", humanize.Comma(podCount-2+1), members),
				"bumped history": fmt.Sprintf("compacted up to revision %d", revision+1_000_000_000),
				"bumped write":   fmt.Sprintf("committed at revision %d", revision+1_000_000_001),
			} {
				if got := detail(t, checks, name); !strings.HasPrefix(got, want) {
					t.Errorf("%s: detail %q, want %q", name, got, want)
				}
			}
		})
	}
}

// Alarms, authentication and leases of a live cluster do not fail a rehearsal, and are reported in their
// stages.
func TestInheritedState(t *testing.T) {
	rounds.FullOnly(t)
	good := newSnapshot(t, false)
	empty := func(be backend.Backend) {
		tx := be.BatchTx()
		tx.LockOutsideApply()
		defer tx.Unlock()
		for _, name := range []string{dbfile.BucketKey, "lease"} {
			bucket := bucketNamed(name)
			tx.UnsafeDeleteBucket(bucket)
			tx.UnsafeCreateBucket(bucket)
		}
	}

	tests := []struct {
		name   string
		snap   rehearsal.Snapshot
		stages map[string]string
	}{
		{"alarms that block writes", same(t, dbtest.Alter(t, good, withAlarm)), map[string]string{
			"alarms": "1 inherited from the snapshot (NOSPACE), disarmed in the temporary cluster; after a real restore, run: etcdctl " +
				"alarm disarm",
			"write": "committed at revision ",
		}},
		{"authentication", same(t, dbtest.Alter(t, good, withAuth)), map[string]string{"write": "committed at revision "}},
		{"a history that was never compacted", same(t, good), map[string]string{"hash": "HashKV "}},
		{"nothing at all", same(t, dbtest.Alter(t, good, empty)), map[string]string{
			"leases": "present: 0 of 0", "keys": "keys that match the snapshot: 0, prefixes: 0", "write": "committed at revision 2",
			"bumped content": "0 keys equal",
		}},
		{"the mark of an earlier restore with a bump", same(t, dbtest.Alter(t, good, withBump)), map[string]string{
			"hash": "HashKV ", "write": fmt.Sprintf("committed at revision %d", bumped+1),
			"bumped content": humanize.Comma(podCount-2+1) + " keys equal",
		}},
		{"keys that were all deleted", same(t, newDeserted(t, false)), map[string]string{
			"keys": "keys that match the snapshot: 2, prefixes: 1", "write": "committed at revision 5",
			"bumped content": "0 keys equal", "hash": "HashKV ",
		}},
		{"keys that were all deleted, compacted to the end", same(t, newDeserted(t, true)), map[string]string{
			"keys": "keys that match the snapshot: 2, prefixes: 1", "write": "committed at revision 5", "hash": "HashKV ",
		}},
		{"a lease that has run out", verified(t, good, dbtest.Alter(t, good, withLease(0x18, 1)), good), map[string]string{
			"leases": "1 present, 1 expired as expected",
		}},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, 1)
			var readings atomic.Int64 // a second passes between two readings of the clock, however fast the member starts
			s.options.Now = func() time.Time { return time.Now().Add(time.Duration(readings.Add(1)) * time.Second) }
			_, s.options.Kubernetes = test.stages["bumped content"]

			checks := s.mustPass(test.snap)
			for name, want := range test.stages {
				if got := detail(t, checks, name); !strings.HasPrefix(got, want) {
					t.Errorf("%s: detail %q, want %q", name, got, want)
				}
			}
		})
	}
}

// same returns a snapshot whose restored db, read db and report are the same.
func same(t testing.TB, snap []byte) rehearsal.Snapshot { return verified(t, snap, snap, snap) }

type bucketNamed string

func (bucketNamed) ID() backend.BucketID    { return 100 }
func (b bucketNamed) Name() []byte          { return []byte(b) }
func (b bucketNamed) String() string        { return string(b) }
func (bucketNamed) IsSafeRangeBucket() bool { return false }

// After the rehearsal, the cluster can be used, only over TLS. Then it is removed.
func TestKeepCluster(t *testing.T) {
	good := newSnapshot(t, true)
	s := newStage(t, 1)
	s.options.Kubernetes = true
	kept := 0

	s.options.Keep = func(ctx context.Context, c *throwaway.Cluster) error {
		kept++
		if diff := cmp.Diff(allStages, stageNames(s.seen)); diff != "" {
			t.Errorf("stages (-want +got):\n%s", diff)
		}
		if alive := s.processes(); len(alive) != 1 || len(c.Members) != 1 {
			t.Errorf("processes %v of members %v", alive, c.Members)
		}

		client := must.Get(c.Config().Dial(c.Members[0].ClientURL))
		defer client.Close()
		got, err := client.Get(ctx, "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil || got.Count != podCount-2 {
			t.Errorf("%v, error %v", got, err)
		}

		if !strings.HasPrefix(c.Members[0].ClientURL, "https://127.0.0.1:") || !strings.HasPrefix(c.Dir, s.options.Dir) {
			t.Errorf("member at %s in %s", c.Members[0].ClientURL, c.Dir)
		}
		if mode := must.Get(os.Stat(c.Dir)).Mode().Perm(); mode != 0o700 {
			t.Errorf("directory of mode %v", mode)
		}
		return errors.New("seen enough")
	}

	_, _, err := s.run(same(t, good))
	expect.Equal(t, "error", fmt.Sprint(err), "seen enough")
	expect.Equal(t, "times that the cluster was kept", kept, 1)
}

func TestARehearsalThatCannotBegin(t *testing.T) {
	good := newSnapshot(t, true)
	huge := same(t, good)
	huge.Size = 1 << 59
	manyKeys := same(t, good)
	manyKeys.Report.TotalKeys = 1 << 40

	tests := []struct {
		name    string
		members int
		snap    rehearsal.Snapshot
		kind    error
		text    string
		hint    string
	}{
		{"no members", 0, same(t, good), fail.ErrUsage, "--members must be 1, 3 or 5", ""},
		{"two members", 2, same(t, good), fail.ErrUsage, "--members must be 1, 3 or 5", ""},
		{"no room", 3, huge, nil, "no room in ", "a spool directory with more room"},
		{"no memory for the index", 1, manyKeys, fail.ErrUnsafe, "not enough memory for a rehearsal", "a host with more memory"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newStage(t, test.members)
			checks, _, err := s.run(test.snap)

			if err == nil {
				t.Fatalf("got no error, want %q", test.text)
			}
			expect.Contains(t, err, test.text)
			expect.Contains(t, fail.Hint(err), test.hint)
			expect.Equal(t, "checks", checks, nil)
			if test.kind != nil && !errors.Is(err, test.kind) {
				t.Errorf("%v is not %v", err, test.kind)
			}
			if n := len(s.started()); n != 0 {
				t.Errorf("%d processes ran", n)
			}
		})
	}
}

// A kept cluster needs space in addition to the cluster of the bumped restore.
func TestSpaceForKeptCluster(t *testing.T) {
	good := newSnapshot(t, true)
	huge := same(t, good)
	huge.Size = 1 << 58
	need := func(members int, kubernetes bool, keep func(context.Context, *throwaway.Cluster) error) int64 {
		s := newStage(t, members)
		s.options.Kubernetes, s.options.Keep = kubernetes, keep
		_, _, err := s.run(huge)
		match := regexp.MustCompile(`, (\d+) MiB are needed`).FindStringSubmatch(fmt.Sprint(err))
		if match == nil {
			t.Fatalf("error %v", err)
		}
		return must.Get(strconv.ParseInt(match[1], 10, 64)) - 1 // the message rounds up
	}
	keep := func(context.Context, *throwaway.Cluster) error { return nil }

	one := need(1, false, nil)
	if one < huge.Size>>20 {
		t.Errorf("%d MiB for a db of %d MiB", one, huge.Size>>20)
	}

	for name, got := range map[string]int64{
		"of three members": need(3, false, nil) / 3, "bumped, one after the other": need(1, true, nil),
		"kept": need(1, false, keep), "kept beside the bumped one": need(1, true, keep) / 2,
	} {
		if got != one {
			t.Errorf("%s: %d MiB a member, want %d", name, got, one)
		}
	}
}

// The directory of a killed rehearsal has all Secrets. The next rehearsal removes it, but not that of a
// running one.
func TestLeftoversOfKilledRehearsalsAreRemoved(t *testing.T) {
	good := newSnapshot(t, true)
	s := newStage(t, 1)
	var log bytes.Buffer
	s.options.Log = textLog(&log)

	parent := t.TempDir()
	s.options.Dir = filepath.Join(parent, "dir")
	dead, living := filepath.Join(s.options.Dir, "etcdha-throwaway-1"), filepath.Join(s.options.Dir, "etcdha-throwaway-2")
	for _, dir := range []string{dead, living} {
		must.Do(os.MkdirAll(filepath.Join(dir, "m1", "data"), 0o700))
		must.Do(os.WriteFile(filepath.Join(dir, "lock"), nil, 0o600))
	}
	f := must.Get(os.OpenFile(filepath.Join(living, "lock"), os.O_RDWR, 0))
	must.Do(unix.Flock(int(f.Fd()), unix.LOCK_EX))

	flipped := bytes.Clone(good)
	flipped[5000] ^= 1
	checks, _, err := rehearsal.Run(t.Context(), verified(t, flipped, good, good), s.options) // ends early
	if err != nil || checks.Err() == nil {
		t.Errorf("checks %+v, error %v", checks, err)
	}

	if _, err := os.Stat(dead); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left: %v", dead, err)
	}
	if _, err := os.Stat(filepath.Join(living, "m1", "data")); err != nil {
		t.Errorf("the directory of a running rehearsal: %v", err)
	}
	if !strings.Contains(log.String(), dead) || strings.Contains(log.String(), living) {
		t.Errorf("log %q", log.String())
	}
	f.Close()
}

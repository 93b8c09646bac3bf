package snapshot_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	etcdha "github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

func TestSaveWritesWhatTheMemberStreams(t *testing.T) {
	e := newKubernetes(t)
	for _, destination := range []string{"file", "file and store"} {
		t.Run(destination, func(t *testing.T) {
			s := newSaving(t, newSource(t, e), destination)
			saved := s.mustSave()
			if got := must.Get(os.ReadFile(s.file())); !bytes.Equal(got, e.Snapshot()) {
				t.Errorf("FILE differs from the stream: %d bytes, want %d", len(got), len(e.Snapshot()))
			}
			if mode := must.Get(os.Stat(s.file())).Mode(); mode != 0o600 {
				t.Errorf("FILE has mode %v", mode)
			}
			if saved.Size != int64(len(e.Snapshot())) {
				t.Errorf("saved %d bytes, want %d", saved.Size, len(e.Snapshot()))
			}
			s.wantNoTraces()
		})
	}
}

func TestSaveToOutput(t *testing.T) {
	e := newKubernetes(t)
	s := newSaving(t, newSource(t, e), "out")
	if saved := s.mustSave(); !saved.File || !bytes.Equal(s.out.Bytes(), e.Snapshot()) {
		t.Errorf("the output has %d bytes, want %d", s.out.Len(), len(e.Snapshot()))
	}
	s.out.Reset()
	s.wantUntouched()
	s.wantEmptyStore()
}

func TestSaveTemporary(t *testing.T) {
	e := newKubernetes(t)
	s := newSaving(t, newSource(t, e), "")
	db := must.Get(etcdha.SaveTemporary(t.Context(), s.options))

	expect.NoError(t, db.Checks.Err())
	expect.NoError(t, db.DB.Digest(t.Context()))
	expect.Equal(t, "revision", db.Report.CurrentRevision(), e.KV.Rev())
	expect.NoError(t, db.Close())
	s.wantNoTraces()

	s.options.File = s.file()
	_, err := etcdha.SaveTemporary(t.Context(), s.options)
	expect.ErrorIs(t, err, fail.ErrUsage)
}

// brokenPipe fails every write, like a pipe without a reader.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestBrokenPipeDoesNotAffectTheStore(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	s.options.Out = brokenPipe{}
	saved, err := s.save()
	expect.ErrorIs(t, err, syscall.EPIPE)
	if saved == nil {
		t.Fatal("got no result, want one with the stored backup")
	}
	expect.Equal(t, "the output was written", saved.File, false)
	if saved.Stores[0].Backup == nil {
		t.Errorf("got %+v from the store, want a backup", saved.Stores[0])
	}
}

// A save can be interrupted while the reader of its output reads nothing.
func TestInterruptWhileTheOutputBlocks(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "out")
	ctx, interrupt := context.WithCancel(t.Context())
	r, w := io.Pipe()
	defer r.Close()
	s.options.Out = w
	go func() {
		_, _ = r.Read(make([]byte, 1)) // no further reads
		interrupt()
	}()
	if saved, err := etcdha.Save(ctx, s.options); saved != nil || !errors.Is(err, context.Canceled) {
		t.Errorf("saved %+v, error %v", saved, err)
	}
}

func TestSaveToAFileRequestsNoHashByDefault(t *testing.T) {
	member := newSource(t, newKubernetes(t))
	s := newSaving(t, member, "file")
	saved := s.mustSave()
	wantChecks(t, saved.Checks, "digest match", "structure match", "records match")
	if n := member.hashes.Load(); n != 0 {
		t.Errorf("%d hashes were requested, want none", n)
	}
	s.options.LiveHash = etcdha.LiveOn
	wantChecks(t, s.mustSave().Checks, "digest match", "structure match", "records match", "live match")
	s.wantEmptyStore()
}

func TestABackupCanBeRecoveredWithZstdAndEtcdutl(t *testing.T) {
	e := newKubernetes(t)
	s := newSaving(t, newSource(t, e), "store")
	saved := s.mustSave()
	wantChecks(t, saved.Checks, "digest match", "structure match", "records match", "live match")
	wantChecks(t, etcdha.Checks{saved.Stores[0].Check}, "stored bytes match")

	dec := must.Get(zstd.NewReader(bytes.NewReader(s.objectOf(saved.Stores[0].Backup, "db.zst"))))
	defer dec.Close()
	var plain bytes.Buffer
	must.Get(plain.ReadFrom(dec))
	if !bytes.Equal(plain.Bytes(), e.Snapshot()) {
		t.Errorf("the stored object has %d bytes and differs from the stream of %d bytes", plain.Len(), len(e.Snapshot()))
	}
	s.wantUntouched() // no FILE was requested
}

func TestManifest(t *testing.T) {
	e := newKubernetes(t)
	e.list(1, "m1", false)
	e.list(0xb2, "m2", true)
	s := newSaving(t, newSource(t, e), "store")
	saved := s.mustSave()
	backups, problems := list(t, s.catalog)
	if len(backups) != 1 || len(problems) != 0 {
		t.Fatalf("%d backups, problems %v", len(backups), problems)
	}
	got := backups[0].Manifest
	if !regexp.MustCompile(`^20261120T235211Z-r8-[0-9a-f]{4}$`).MatchString(got.ID) {
		t.Errorf("id %s", got.ID)
	}
	if !regexp.MustCompile(`^c1-[0-9a-f]{8}$`).MatchString(got.Cluster.Lineage) {
		t.Errorf("lineage %s", got.Cluster.Lineage)
	}

	report := must.Get(must.Get(dbfile.Open(bytes.NewReader(e.Snapshot()), int64(len(e.Snapshot())))).Inspect(t.Context()))
	status := etcdutlStatus(t, e.Snapshot())
	hash := must.Get(e.hashKV(8))
	want := &etcdha.Manifest{
		Format: 1, ID: got.ID, Kind: "ordinary",
		Cluster: etcdha.ClusterRef{Name: "prod", ID: "c1", Lineage: got.Cluster.Lineage},
		Member:  etcdha.MemberRef{ID: "1", Name: "m1", Version: "3.6.5"},
		Origin: &etcdha.Origin{
			Host: must.Get(os.Hostname()), ClientURLs: map[string][]string{"1": {sourceURL}}, Since: start.UTC(),
		},
		Started: start.UTC(), Finished: got.Finished,
		Revision: status.Revision, CompactRevision: 4, RaftTerm: raftTerm, RaftIndex: raftIndex,
		TotalKeys: int64(status.TotalKey), Events: new(int64(0)), Leases: new(report.Leases), SizeInUse: report.SizeInUse, StorageVersion: "",
		Members:    []etcdha.StoredMember{{ID: "1", Name: "m1"}, {ID: "b2", Name: "m2", Learner: true}},
		Auth:       new(etcdha.Auth),
		StatusHash: status.Hash,
		HashKV: etcdha.ManifestHash{
			Hash: hash.Hash, Revision: 8, CompactRevision: hash.CompactRevision,
			Live: etcdha.Match, Reason: saved.Checks[len(saved.Checks)-1].Detail,
		},
		DB:          sumOf(dbtest.Unseal(e.Snapshot())),
		Stored:      etcdha.StoredObject{Name: "db.zst", Sum: sumOf(s.objectOf(saved.Stores[0].Backup, "db.zst"))},
		Compression: "zstd",
		Values:      dbfile.Values{Protobuf: 2, JSON: 1, Encrypted: map[string]int64{"aescbc:v1:key1": 1}, Other: 1},
		Etcdha:      "v1.2.3",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("manifest (-want +got):\n%s", cmp.Diff(want, got))
	}
	if !got.Finished.After(got.Started) || got.Finished.Location() != got.Started.Location() {
		t.Errorf("started %s, finished %s", got.Started, got.Finished)
	}
	if !strings.HasSuffix(string(s.objectOf(saved.Stores[0].Backup, "manifest.json")), "\n}\n") {
		t.Error("the manifest is not indented text")
	}
}

func TestAnEmergencyBackupIsMarked(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	s.options.Emergency = true
	if kind := s.mustSave().Stores[0].Backup.Kind; kind != "emergency" {
		t.Errorf("kind %q", kind)
	}
}

func TestSaveChecksItsOptionsBeforeTheStream(t *testing.T) {
	tests := []struct {
		name   string
		change func(*saving)
		kind   error
		text   string
		hint   string
	}{
		{"nowhere to save to", func(s *saving) { s.options.File, s.options.Catalogs = "", nil },
			fail.ErrUsage, "nowhere to save to", "--store"},
		{"FILE exists and must not be replaced", func(s *saving) { s.options.NoClobber = true },
			fs.ErrExist, "file already exists", "--no-clobber"},
		{"FILE is a directory", func(s *saving) { s.options.File = s.dir },
			fail.ErrUsage, "not a regular file", ""},
		{"FILE is a link", func(s *saving) {
			must.Do(os.Symlink("/nowhere", s.dir+"-link"))
			s.options.File = s.dir + "-link"
		}, fail.ErrUsage, "not a regular file", ""},
		{"FILE in a directory that is not there", func(s *saving) { s.options.File = filepath.Join(s.dir, "no", "file") },
			fs.ErrNotExist, filepath.Join("files", "no"), ""},
		{"a db larger than the disk of FILE", func(s *saving) { s.options.Member.Status.DbSize = 1 << 60 },
			nil, "no room in", "choose a FILE"},
		{"a db larger than the spool's disk", func(s *saving) { s.options.File = ""; s.options.Member.Status.DbSize = 1 << 60 },
			nil, "no room in", "a spool directory with more free space"},
		{"a store that cannot be listed", func(s *saving) { s.options.File = ""; s.through(&faulty{list: errDown}) },
			errDown, "list ", ""},
		{"no randomness for the id", func(s *saving) { s.options.Random = strings.NewReader("abc") },
			nil, "random", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			member := newSource(t, newKubernetes(t))
			s := newSaving(t, member, "file and store")
			test.change(s)
			err := s.mustFail(test.text)
			if test.kind != nil && !errors.Is(err, test.kind) {
				t.Errorf("error %v; want kind %v", err, test.kind)
			}
			if hint := fail.Hint(err).Text; !strings.Contains(hint, test.hint) {
				t.Errorf("hint %q", hint)
			}
			if n := member.snapshots.Load(); n != 0 {
				t.Errorf("%d streams were opened, want none", n)
			}
			s.wantUntouched()
			s.wantEmptyStore()
		})
	}
}

func TestNoClobberWritesANewFile(t *testing.T) {
	e := newKubernetes(t)
	s := newSaving(t, newSource(t, e), "file")
	s.options.NoClobber = true
	must.Do(os.Remove(s.file()))
	s.mustSave()
	if !bytes.Equal(must.Get(os.ReadFile(s.file())), e.Snapshot()) {
		t.Error("FILE differs from the stream")
	}
	s.wantNoTraces()
}

// A file that is created during the stream is not replaced either.
func TestNoClobberKeepsAFileCreatedDuringTheSave(t *testing.T) {
	e := newKubernetes(t)
	member := newSource(t, e)
	s := newSaving(t, member, "file")
	s.options.NoClobber = true
	must.Do(os.Remove(s.file()))
	member.snapshot = then(e.Snapshot(), func(snapshotStream) error {
		return os.WriteFile(s.file(), []byte(yesterday), 0o644)
	})
	if err := s.mustFail("save " + s.file() + ": "); !errors.Is(err, fs.ErrExist) {
		t.Errorf("error %v", err)
	}
	s.wantUntouched()
}

// wantChecks checks names and results, in order.
func wantChecks(t testing.TB, checks etcdha.Checks, want ...string) {
	t.Helper()
	var got []string
	for _, c := range checks {
		got = append(got, c.Name+" "+string(c.Verdict))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("checks (-want +got):\n%s", diff)
	}
}

func etcdutlStatus(t testing.TB, stream []byte) snapshot.Status {
	path := filepath.Join(t.TempDir(), "db")
	must.Do(os.WriteFile(path, stream, 0o600))
	return must.Get(snapshot.NewV3(zap.NewNop()).Status(path))
}

func sumOf(b []byte) seal.Sum {
	sum := sha256.Sum256(b)
	return seal.Sum{SHA256: hex.EncodeToString(sum[:]), Size: int64(len(b))}
}

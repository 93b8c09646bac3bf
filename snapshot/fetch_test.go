package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// kept is a backup in memory, with the key of its data and its snapshot.
type kept struct {
	store   *memory
	catalog *snapshot.Catalog
	backup  *snapshot.Backup
	data    string // key
	stream  []byte
}

// keep saves a snapshot of a small etcd.
func keep(t testing.TB, keys int) *kept {
	e := newEtcd(t)
	for i := range keys {
		e.Put(fmt.Sprintf("/registry/pods/%04d", i), "k8s\x00 pod")
	}
	member := newSource(t, e)
	s := newSaving(t, member, "store")
	k := &kept{store: newMemory(), stream: e.Snapshot()}
	k.catalog = &snapshot.Catalog{Store: k.store, Cluster: "prod"}
	s.options.Catalogs = []*snapshot.Catalog{k.catalog}
	k.backup = s.mustSave().Stores[0].Backup
	k.data = k.store.key(t, "db.zst")
	return k
}

// Any changed byte of an object is an error.
func TestEveryFlippedByteIsFound(t *testing.T) {
	k := keep(t, 1)
	good := k.store.objects[k.data]
	for at := range good {
		k.store.objects[k.data] = flipped(good, at)
		err := k.catalog.Fetch(t.Context(), k.backup, io.Discard)
		if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), "backup "+k.backup.ID) {
			t.Errorf("byte %d of %d: error %v", at, len(good), err)
		}
	}
}

func TestDamagedObjectsAreFound(t *testing.T) {
	k, other := keep(t, 3), keep(t, 4)
	good := k.store.objects[k.data]
	tests := []struct {
		name string
		data []byte
		text string
	}{
		{"emptied", []byte{}, "stored data is 0 "},
		{"cut in half", good[:len(good)/2], "stored data is "},
		{"cut by a byte", good[:len(good)-1], "stored data is "},
		{"with a byte more", append(bytes.Clone(good), 0), "stored data is "},
		{"twice", append(bytes.Clone(good), good...), "stored data is "},
		{"with an empty frame more", append(bytes.Clone(good), 0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0), "stored data is "},
		{"of another backup", other.store.objects[other.data], "stored data is "},
		{"not compressed", k.stream, "stored data is "},
		{"sealed anew, in another way", sealed(t, k.stream), "stored data is "},
		{"missing", nil, "has a manifest but no data"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			k.store.objects[k.data] = test.data
			if test.data == nil {
				delete(k.store.objects, k.data)
			}
			err := k.catalog.Fetch(t.Context(), k.backup, io.Discard)
			if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("fetch: error %v", err)
			}
			dir := t.TempDir()
			v, spool, err := k.catalog.VerifyBackup(t.Context(), k.backup, dir, newClock().Now)
			if err != nil || spool != nil {
				t.Fatalf("verify: spool %v, error %v", spool, err)
			}
			wantChecks(t, v.Checks, "stored bytes mismatch")
			if err := v.Checks.Err(); !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("verify: error %v", err)
			}
			file := filepath.Join(dir, "got.db")
			must.Do(os.WriteFile(file, []byte(yesterday), 0o600))
			if err := k.catalog.Get(t.Context(), k.backup, file); !errors.Is(err, fail.ErrVerification) {
				t.Errorf("get: error %v", err)
			}
			if got := must.Get(os.ReadFile(file)); string(got) != yesterday {
				t.Errorf("get wrote %d bytes of a damaged backup", len(got))
			}
			if files := filesIn(dir); len(files) != 1 {
				t.Errorf("left are %q", files)
			}
		})
	}
}

// An uncompressed backup in a directory is copied by the kernel, and checked as strictly as any other.
func TestPlainFileOfADirectory(t *testing.T) {
	e := newEtcd(t)
	e.Put("/registry/pods/a", "k8s\x00 pod")
	s := newSaving(t, newSource(t, e), "store")
	s.options.Seal.Compression = seal.None
	b := s.mustSave().Stores[0].Backup
	object := must.Get(filepath.Glob(filepath.Join(s.storage, "*", "*", "snapshots", b.ID, "db")))[0]
	good := must.Get(os.ReadFile(object))

	for _, test := range []struct {
		name string
		data []byte
		text string
	}{
		{"a changed page", flipped(good, len(good)/2), "its digest trailer says "},
		{"a changed trailer", flipped(good, len(good)-1), "its digest trailer says "},
		{"another db with its own trailer", dbtest.Replace(t, good, "k8s\x00 pod", "k8s\x00 pot"), "the manifest says "},
		{"a byte more", append(bytes.Clone(good), 0), "reported size"},
		{"a byte less", good[:len(good)-1], "stored data is "},
	} {
		must.Do(os.WriteFile(object, test.data, 0o600))
		if err := s.catalog.Get(t.Context(), b, s.file()); !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), test.text) {
			t.Errorf("%s: error %v", test.name, err)
		}
	}

	must.Do(os.WriteFile(object, good, 0o600))
	if err := s.catalog.Get(t.Context(), b, s.file()); err != nil || !bytes.Equal(must.Get(os.ReadFile(s.file())), good) {
		t.Errorf("the backup does not come back: error %v", err)
	}
}

// sealed returns the stored bytes for plain.
func sealed(t *testing.T, plain []byte) []byte {
	r := must.Get(seal.NewReader(t.Context(), bytes.NewReader(plain), int64(len(plain)), seal.Options{Level: 19}))
	defer r.Close()
	return must.Get(io.ReadAll(r))
}

// Anybody who can write to the store can write a manifest for a forged object. The content is compared as
// well.
func TestManifestOfForgedObject(t *testing.T) {
	k := keep(t, 3)
	tests := []struct {
		name  string
		plain []byte
		sum   []byte // SHA-256 of the db in the manifest
		text  string
	}{
		{"another db", dbtest.Replace(t, k.stream, "k8s\x00 pod", "k8s\x00 pot"), dbtest.Unseal(k.stream), "SHA-256 of the db is "},
		{"no trailer", dbtest.Unseal(k.stream), dbtest.Unseal(k.stream), "does not end with its digest trailer"},
		{"more than a trailer", append(bytes.Clone(k.stream), 0), dbtest.Unseal(k.stream), "does not end with its digest trailer"},
		{"another trailer", flipped(k.stream, len(k.stream)-1), dbtest.Unseal(k.stream), "the digest trailer says "},
		{"half a db", k.stream[:len(k.stream)/2], dbtest.Unseal(k.stream), "the unpacked snapshot is "},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			data := sealed(t, test.plain)
			k.store.objects[k.data] = data
			m := *k.backup.Manifest
			m.Stored.Sum, m.DB = sumOf(data), sumOf(test.sum)
			k.store.commit(&m)
			backups, _ := list(t, k.catalog)
			err := k.catalog.Fetch(t.Context(), backups[0], io.Discard)
			if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("error %v", err)
			}
		})
	}
}

// counter counts what is written to it.
type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// A few kilobytes can decompress to any size. Fetch reads at most one byte more than the manifest says, and
// writes at most as much as the manifest says.
func TestDecompressionIsLimited(t *testing.T) {
	k := keep(t, 3)
	enc := must.Get(zstd.NewWriter(nil))
	defer enc.Close()
	k.store.objects[k.data] = enc.EncodeAll(make([]byte, 64<<20), nil)
	var written counter
	err := k.catalog.Fetch(t.Context(), k.backup, &written)
	if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(),
		fmt.Sprintf("stored data is larger than the manifest says (%d bytes)", k.backup.Stored.Size)) {
		t.Errorf("error %v", err)
	}
	if limit := k.backup.DB.Size + dbfile.DigestSize + 1; int64(written) > limit {
		t.Errorf("%d bytes were written of a db of %d", written, k.backup.DB.Size)
	}
}

// An error that prevents Fetch from reading says nothing about the backup.
func TestReadErrorIsNotDamage(t *testing.T) {
	k := keep(t, 3)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	open := func(r io.Reader) *faulty {
		return &faulty{Store: k.store, open: func(context.Context, string) (io.ReadCloser, error) { return io.NopCloser(r), nil }}
	}
	good := k.store.objects[k.data]

	tests := []struct {
		name  string
		ctx   context.Context
		store *faulty
		want  error
	}{
		{"the store does not open it", t.Context(), &faulty{Store: k.store, open: func(context.Context, string) (io.ReadCloser, error) {
			return nil, errDown
		}}, errDown},
		{"the connection breaks at once", t.Context(), open(failingReader{errDown}), errDown},
		{"the connection breaks half-way", t.Context(), open(breaksAfter(bytes.NewReader(good), int64(len(good)/2), errDown)), errDown},
		{"the connection breaks after the last byte", t.Context(), open(breaksAfter(bytes.NewReader(good), int64(len(good)), errDown)), errDown},
		{"the caller gives up", cancelled, open(bytes.NewReader(good)), context.Canceled},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			catalog := &snapshot.Catalog{Store: test.store, Cluster: "prod"}
			err := catalog.Fetch(test.ctx, k.backup, io.Discard)
			if !errors.Is(err, test.want) || kindOf(err) != nil {
				t.Errorf("fetch: error %v, kind %v", err, kindOf(err))
			}

			dir := t.TempDir()
			v, spool, err := catalog.VerifyBackup(test.ctx, k.backup, dir, newClock().Now)
			if !errors.Is(err, test.want) {
				t.Errorf("verify: got %+v and the error %v, want the error %v", v, err, test.want)
			}
			expect.ErrorIs(t, kindOf(err), nil)
			if spool != nil {
				t.Error("verify returned a spool, want nil")
			}
			if files := filesIn(dir); len(files) != 0 {
				t.Errorf("left are %q", files)
			}
		})
	}

	if err := k.catalog.Fetch(t.Context(), k.backup, failingWriter{}); !errors.Is(err, errDown) || kindOf(err) != nil {
		t.Errorf("the disk is full: error %v", err)
	}
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errDown }

// The cache gets only a sound snapshot, replaces the store afterwards, and is not trusted.
func TestFetchWithCache(t *testing.T) {
	k := keep(t, 10)
	k.catalog.CacheDir = t.TempDir()
	good := k.store.objects[k.data]

	for i, step := range []struct {
		stored []byte
		want   error
		files  int
	}{{flipped(good, 20), fail.ErrVerification, 0}, {good, nil, 1}, {nil, nil, 1}} {
		k.store.objects[k.data] = step.stored
		var got bytes.Buffer
		err := k.catalog.Fetch(t.Context(), k.backup, &got)
		if !errors.Is(err, step.want) {
			t.Fatalf("fetch %d: got the error %v, want %v", i+1, err, step.want)
		}
		if err == nil && !bytes.Equal(got.Bytes(), k.stream) {
			t.Fatalf("fetch %d: got %d bytes that differ from the %d of the stream", i+1, got.Len(), len(k.stream))
		}
		if files, _ := os.ReadDir(k.catalog.CacheDir); len(files) != step.files {
			t.Fatalf("fetch %d has left %v", i+1, files)
		}
	}

	name := filepath.Join(k.catalog.CacheDir, k.backup.ID+".db")
	if info, err := os.Stat(name); err != nil || info.Mode() != 0o600 {
		t.Errorf("the cached file is %v, error %v", info, err)
	}

	if err := os.WriteFile(name, flipped(k.stream, 9000), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := k.catalog.Fetch(t.Context(), k.backup, io.Discard); !errors.Is(err, fail.ErrVerification) {
		t.Errorf("a damaged cache gives the error %v", err)
	}
}

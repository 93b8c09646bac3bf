package dbcopy_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// snapshot returns random bytes of several pieces, with their digest as a trailer.
func snapshot() []byte {
	db := make([]byte, 9<<20+512)
	_, _ = rand.NewChaCha8([32]byte{}).Read(db) // never fails
	digest := sha256.Sum256(db)
	return append(db, digest[:]...)
}

func fileWith(t *testing.T, data []byte) *os.File {
	t.Helper()
	name := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func wantContent(t *testing.T, name string, want []byte) {
	t.Helper()
	if got, err := os.ReadFile(name); !bytes.Equal(got, want) {
		t.Errorf("the copy of %d bytes differs from the source of %d; error %v", len(got), len(want), err)
	}
}

func newFile(t *testing.T, f *os.File, size int, grown func(int64)) *dbcopy.File {
	file := dbcopy.NewFile(t.Context(), f, int64(size), int64(size-sha256.Size), grown)
	t.Cleanup(file.Stop)
	return file
}

// The kernel copies from a file, and this process from memory.
func sources(t *testing.T, data []byte) map[string]io.ReaderAt {
	return map[string]io.ReaderAt{"file": fileWith(t, data), "memory": bytes.NewReader(data)}
}

// A save writes the meta pages itself, and copies the rest.
func TestWrittenAndCopied(t *testing.T) {
	const head = 8192
	data := snapshot()
	for name, src := range sources(t, data) {
		t.Run(name, func(t *testing.T) {
			var sizes, reports []int64
			f := fileWith(t, nil)
			file := newFile(t, f, len(data), func(size int64) { sizes = append(sizes, size) })
			if _, err := file.Write(data[:head]); err != nil {
				t.Fatal(err)
			}
			err := dbcopy.Copy(t.Context(), file, src, head, int64(len(data)), func(done, _ int64) { reports = append(reports, done) })
			if err != nil {
				t.Fatal(err)
			}
			if digest, err := file.CheckedDigest(); err != nil || !bytes.HasSuffix(data, digest[:]) {
				t.Errorf("digest %x, error %v", digest, err)
			}
			wantContent(t, f.Name(), data)
			if len(reports) < 3 {
				t.Fatalf("got the progress reports %d, want at least 3", reports)
			}
			expect.Equal(t, "progress reports", reports, sizes[1:])
			expect.Equal(t, "missing bytes", file.Missing(), 0)
		})
	}
}

// The digest is that of the file, and not of the bytes that were written to it.
func TestDamageInTheCopyIsFound(t *testing.T) {
	data, f := snapshot(), fileWith(t, nil)
	if _, err := f.Write([]byte{0}); err != nil { // moves all that follows
		t.Fatal(err)
	}
	file := newFile(t, f, len(data), func(int64) {})
	if _, err := file.Write(data); err != nil {
		t.Fatal(err)
	}
	if _, err := file.CheckedDigest(); !errors.Is(err, fail.ErrVerification) {
		t.Errorf("error %v", err)
	}
}

func TestWrongSizes(t *testing.T) {
	data := snapshot()
	for name, src := range sources(t, data) {
		err := dbcopy.Copy(t.Context(), fileWith(t, nil), src, 0, int64(len(data))+1, nil)
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("short %s: error %v", name, err)
		}
		err = dbcopy.Copy(t.Context(), newFile(t, fileWith(t, nil), len(data)-1, func(int64) {}), src, 0, int64(len(data)), nil)
		if !errors.Is(err, fail.ErrVerification) {
			t.Errorf("long %s: error %v", name, err)
		}
	}
}

func TestInterruptedCopy(t *testing.T) {
	data := snapshot()
	for name, src := range sources(t, data) {
		ctx, cancel := context.WithCancel(t.Context())
		file := dbcopy.NewFile(ctx, fileWith(t, nil), int64(len(data)), int64(len(data)), func(int64) { cancel() })
		if err := dbcopy.Copy(ctx, file, src, 0, int64(len(data)), nil); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: copy: error %v", name, err)
		}
		if _, err := file.Digest(); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: digest: error %v", name, err)
		}
	}
}

func TestDuplicate(t *testing.T) {
	data := snapshot()
	from, to := fileWith(t, data).Name(), filepath.Join(t.TempDir(), "copy")
	if err := dbcopy.Duplicate(t.Context(), to, from); err != nil {
		t.Fatal(err)
	}
	if fi, err := os.Stat(to); err != nil || fi.Mode() != 0o600 {
		t.Errorf("%v, error %v", fi, err)
	}
	if err := dbcopy.Duplicate(t.Context(), to, fileWith(t, []byte("other")).Name()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("to an existing file: error %v", err)
	}
	wantContent(t, to, data)
}

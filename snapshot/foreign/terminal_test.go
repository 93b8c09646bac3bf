package foreign_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/foreign"
)

func throughTerminal(file []byte) []byte { return bytes.ReplaceAll(file, []byte("\n"), []byte("\r\n")) }

func checkLineEnds(file []byte) error {
	return foreign.CheckLineEnds(bytes.NewReader(file), int64(len(file)), "dir/s.db")
}

func TestChangedLineEndsAreNamedInEveryFormat(t *testing.T) {
	db := newDB(t)
	windowsText := named{"notes.txt", []byte(strings.Repeat("a line\r\n", 100_000))}

	for name, file := range map[string][]byte{
		"plain":    db,
		"bare":     db[:len(db)-dbfile.DigestSize],
		"one line": append(make([]byte, 4096+dbfile.DigestSize-1), '\n'),
		"gzip":     gzipped(db),
		"zstd":     zstded(db),
		"zip":      zipped(named{"s.db", db}),
		"tar":      tarred(windowsText, named{"s.db", db}),
	} {
		t.Run(name, func(t *testing.T) {
			expect.NoError(t, checkLineEnds(file))

			err := checkLineEnds(throughTerminal(file))
			expect.ErrorIs(t, err, fail.ErrVerification)
			expect.Contains(t, fail.Hint(err), "<dir/s.db >s.db.repaired")
		})
	}
}

func TestOtherFilesAreNotBlamedOnATerminal(t *testing.T) {
	for name, file := range map[string][]byte{
		"empty":           nil,
		"text":            []byte(strings.Repeat("QUJD\r\n", 100)),
		"cut off":         newDB(t)[:100_000],
		"CR LF by chance": append(make([]byte, 4094), "\r\n"...),
	} {
		t.Run(name, func(t *testing.T) { expect.NoError(t, checkLineEnds(file)) })
	}
}

type countingReader struct {
	io.ReaderAt
	read int
}

func (r *countingReader) ReadAt(p []byte, offset int64) (int, error) {
	r.read += len(p)
	return r.ReaderAt.ReadAt(p, offset)
}

func TestAnIntactSnapshotIsNotScannedForLineEnds(t *testing.T) {
	db := newDB(t)
	extent := must.Get(dbfile.Open(bytes.NewReader(db), int64(len(db)))).Extent()

	r := &countingReader{ReaderAt: bytes.NewReader(db)}
	expect.NoError(t, foreign.CheckLineEnds(r, extent+dbfile.DigestSize, "s.db"))
	if r.read > 1024 {
		t.Errorf("read %d bytes, want only the meta pages", r.read)
	}
}

package foreign_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/foreign"
)

const entryLimit = 20_000

func emptyFiles(count int) (all []named) {
	for i := range count {
		all = append(all, named{fmt.Sprint(i), nil})
	}
	return all
}

// headerOf returns the start of a tar archive whose first file has this size.
func headerOf(size int64) []byte {
	var start bytes.Buffer
	if err := tar.NewWriter(&start).WriteHeader(&tar.Header{Name: "log", Size: size, Format: tar.FormatGNU}); err != nil {
		panic(err)
	}
	return start.Bytes()
}

func TestLimitsOfArchives(t *testing.T) {
	for name, test := range map[string]struct {
		file []byte
		text string
	}{
		"a huge file in a tar":       {zstded(headerOf(4 << 40)), "more than 64 GiB"},
		"many files in a zip":        {zipped(emptyFiles(entryLimit + 1)...), "more than 20000 entries"},
		"a large directory of a zip": {zipped(emptyFiles(5 * entryLimit)...), "more than 20000 entries"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := unpack(test.file, nil)
			expect.ErrorIs(t, err, fail.ErrVerification)
			expect.Contains(t, err, test.text)
			if fail.Hint(err).IsZero() {
				t.Errorf("the error %v has no hint", err)
			}
		})
	}
}

func TestATarOfAWholeHostIsUnpacked(t *testing.T) {
	db := newDB(t)

	got, err := unpack(tarred(append(emptyFiles(entryLimit+1), named{"snapshot.db", db})...), nil)
	if err != nil || !bytes.Equal(got, db) {
		t.Errorf("got %d bytes (%v), want the db of %d bytes", len(got), err, len(db))
	}
}

// cancelingWriter ends a context at the first write, and counts the bytes after that.
type cancelingWriter struct {
	cancel  context.CancelFunc
	written int
}

func (w *cancelingWriter) Write(p []byte) (int, error) {
	w.cancel()
	w.written += len(p)
	return len(p), nil
}

// The file is read completely before its inner layer yields the first byte.
func TestAnInnerLayerEndsWithTheContext(t *testing.T) {
	file := gzipped(gzipped(append(newDB(t), make([]byte, 32<<20)...)))
	ctx, cancel := context.WithCancel(t.Context())
	w := &cancelingWriter{cancel: cancel}

	err := foreign.Unpack(ctx, bytes.NewReader(file), int64(len(file)), nil, w)
	if !errors.Is(err, context.Canceled) || w.written > 1<<20 {
		t.Errorf("got %v, after %d bytes", err, w.written)
	}
}

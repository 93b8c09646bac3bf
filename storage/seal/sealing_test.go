package seal_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage/seal"
)

// breaks are offsets where the plain bytes end too early: around chunks and frames.
var breaks = []int{0, 1, 1000, 64<<10 - 1, 64 << 10, 64<<10 + 1, 300_000, 1<<20 - 1, 1 << 20, 1<<20 + 1, 1<<20 + 64<<10, 2 << 20, 5 << 20}

// An incomplete snapshot must not become a valid object.
func TestReadErrorOfTheInputFailsSealing(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s sealer) {
		for _, want := range failures {
			for _, n := range breaks {
				r := s.reader(t, io.MultiReader(bytes.NewReader(make([]byte, n)), iotest.ErrReader(want)))
				stored, err := io.ReadAll(r)
				if err != want { //nolint:errorlint // must be unwrapped
					t.Errorf("sealing fails after %d bytes with %v; want %v", n, err, want)
				}
				if again, err := r.Read(make([]byte, 1)); again != 0 || err != want { //nolint:errorlint // must be unwrapped
					t.Errorf("next read: %d, %v; want %v", again, err, want)
				}
				r.Close()
				if s.options.Format() == (seal.Format{Compression: seal.None}) {
					continue // only its sum shows the truncation
				}
				if _, err := io.ReadAll(s.open(t, bytes.NewReader(stored))); !errors.Is(err, seal.ErrDamaged) {
					t.Errorf("object of the first %d bytes: %v; want %v", n, err, seal.ErrDamaged)
				}
			}
		}
	})
}

// secrets has every run of eight bytes that starts at a multiple of eight.
type secrets map[uint64]bool

func secretsOf(plain []byte) secrets {
	s := secrets{}
	for ; len(plain) >= 8; plain = plain[8:] {
		s[binary.LittleEndian.Uint64(plain)] = true
	}
	return s
}

// in returns how many of them the stored bytes contain.
func (s secrets) in(stored []byte) int {
	n := 0
	for ; len(stored) >= 8; stored = stored[1:] {
		if s[binary.LittleEndian.Uint64(stored)] {
			n++
		}
	}
	return n
}

// With recipients, no plain byte is returned, even after an error.
func TestEncryptedOutputNeverContainsPlaintext(t *testing.T) {
	var offsets []int
	for n := 0; n < 250_000; n += 9973 {
		offsets = append(offsets, n)
	}
	noneComesOut(t, random(250_000), offsets)
	noneComesOut(t, random(1<<20+100_000), []int{1<<20 - 1, 1 << 20, 1<<20 + 1})
}

func noneComesOut(t *testing.T, plain []byte, offsets []int) {
	t.Helper()
	secret := secretsOf(plain)
	for suffix, s := range sealers(t) {
		check := func(what string, stored []byte) {
			t.Helper()
			if n := secret.in(stored); n > 0 {
				t.Errorf("db%s: %d secrets in the output of %d bytes, %s", suffix, n, len(stored), what)
			}
		}
		if s.options.Recipients == nil {
			if n := secret.in(s.sealed(t, plain)); n < len(secret)*9/10 {
				t.Errorf("%d of %d secrets are found in db%s, which is not encrypted", n, len(secret), suffix)
			}
			continue
		}
		check("when all goes well", s.sealed(t, plain))
		for _, n := range offsets {
			check("when the plain bytes fail", s.failing(t, plain[:n]))
			check("when it is cancelled", s.cancelled(t, plain, n))
			check("when it is closed", s.closed(t, plain, n))
		}
	}
}

// failing seals plain bytes that end with an error. It returns all output, including that after the error.
func (s sealer) failing(t *testing.T, plain []byte) []byte {
	t.Helper()
	r := s.reader(t, io.MultiReader(bytes.NewReader(plain), iotest.ErrReader(errPlain)))
	defer r.Close()
	stored, err := io.ReadAll(r)
	if !errors.Is(err, errPlain) {
		t.Errorf("failing after %d bytes: %v", len(plain), err)
	}
	rest, _ := io.ReadAll(r)
	return append(stored, rest...)
}

// closed seals plain bytes and closes the reader after n bytes of output. It returns all output, including
// that after the close.
func (s sealer) closed(t *testing.T, plain []byte, n int) []byte {
	t.Helper()
	r := s.reader(t, bytes.NewReader(plain))
	stored, err := io.ReadAll(io.LimitReader(r, int64(n)))
	expect.NoError(t, err)
	r.Close()
	rest, err := io.ReadAll(r)
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("closed after %d bytes: %v", n, err)
	}
	return append(stored, rest...)
}

// cancelled seals plain bytes and cancels the context after n bytes of input. It returns all output.
func (s sealer) cancelled(t *testing.T, plain []byte, n int) []byte {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := seal.NewReader(ctx, io.MultiReader(bytes.NewReader(plain[:n]), atRead(cancel), bytes.NewReader(plain[n:])), 0, s.options)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	stored, err := io.ReadAll(r)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled after %d bytes: %v", n, err)
	}
	return stored
}

// atRead is a reader without content that calls the function.
type atRead func()

func (f atRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// endless is a reader that returns zeros, up to a limit, and counts them.
type endless struct{ n int64 }

func (e *endless) Read(p []byte) (int, error) {
	if e.n > 1<<30 {
		return 0, errors.New("read on and on")
	}
	clear(p)
	e.n += int64(len(p))
	return len(p), nil
}

func TestCancelEndsSealing(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s sealer) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		plain := &endless{}
		r, err := seal.NewReader(ctx, plain, 0, s.options)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := io.CopyN(io.Discard, r, 100); err != nil {
			t.Fatal(err)
		}
		cancel()
		rest, err := io.ReadAll(r)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled sealing ends with %v after %d bytes of %d; want %v", err, len(rest), plain.n, context.Canceled)
		}
	})
}

// If the context is cancelled at the end of the input, the object must not look complete.
func TestCancelAtTheEndMakesNoObject(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s sealer) {
		plain := plains["text"]
		stored := s.cancelled(t, plain, len(plain))
		if s.options.Format() == (seal.Format{Compression: seal.None}) {
			return // only the error shows it
		}
		if _, err := io.ReadAll(s.open(t, bytes.NewReader(stored))); !errors.Is(err, seal.ErrDamaged) {
			t.Errorf("open: %v; want %v", err, seal.ErrDamaged)
		}
	})
}

// Close waits for the goroutines of the Reader. If one did not end, this test would not return.
func TestCloseEndsSealing(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s sealer) {
		for _, n := range []int64{0, 1, 100} {
			synctest.Test(t, func(t *testing.T) {
				r := s.reader(t, &endless{})
				if _, err := io.CopyN(io.Discard, r, n); err != nil {
					t.Fatal(err)
				}
				if err := r.Close(); err != nil {
					t.Errorf("close: %v", err)
				}
				if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
					t.Errorf("read after close: %v; want %v", err, io.ErrClosedPipe)
				}
			})
		}
	})
}

// allocated returns how many bytes were allocated on the heap while f ran.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Sealing needs memory for a few frames, however long the snapshot is. The test measures all allocations,
// which are more than the memory in use.
func TestMemoryOfSealingIsBounded(t *testing.T) {
	size := rounds.Of[int64](128<<20, 16<<20)
	forEachFormat(t, func(t *testing.T, s sealer) {
		got := allocated(func() {
			r := s.reader(t, io.LimitReader(&endless{}, size))
			defer r.Close()
			if _, err := io.Copy(io.Discard, r); err != nil {
				t.Fatal(err)
			}
		})
		if got > 12<<20 {
			t.Errorf("sealing %d MiB allocates %d KiB", size>>20, got>>10)
		}
	})
}

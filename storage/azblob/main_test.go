package azblob_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// TestMain runs more tests at a time than there are cores, because most of them wait for a connection that
// does not respond. It also runs this binary as a racer.
func TestMain(m *testing.M) {
	if u, ok := os.LookupEnv(racerURL); ok {
		race(u)
		return
	}
	azblobtest.Setenv()
	flag.Parse()
	if err := flag.Set("test.parallel", "12"); err != nil {
		panic(err)
	}
	need.TimeForLongTests()
	m.Run()
}

// block is the size of the blocks if no large size was announced.
const block = 8 << 20

// content cannot be compressed. Tests use parts of it, and do not change it.
var content = func() []byte {
	all := make([]byte, block+2000)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(all) // never fails
	return all
}()

var prefixes atomic.Int64

// newPrefix separates the tests in the container.
func newPrefix() string { return fmt.Sprintf("prefix-%d/below", prefixes.Add(1)) }

func open(t testing.TB, url string) storage.Store {
	t.Helper()
	s, err := azblob.Open(url, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func put(t testing.TB, s storage.Store, content []byte) {
	t.Helper()
	if err := s.Put(t.Context(), "object", bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

func read(ctx context.Context, s storage.Store) ([]byte, error) {
	r, err := s.Open(ctx, "object")
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func holds(t testing.TB, s storage.Store, want []byte) {
	t.Helper()
	if is, err := read(t.Context(), s); err != nil || !bytes.Equal(is, want) {
		t.Errorf("the object has %d bytes, %v; want %d others", len(is), err, len(want))
	}
}

func empty(t testing.TB, s storage.Store) {
	t.Helper()
	if is, err := read(t.Context(), s); !errors.Is(err, storage.ErrNotExist) {
		t.Errorf("the object has %d bytes, %v; want %v", len(is), err, storage.ErrNotExist)
	}
	if keys, err := list(t, s); len(keys) > 0 || err != nil {
		t.Errorf("listed: %q, %v", keys, err)
	}
}

func list(t testing.TB, s storage.Store) (keys []string, _ error) {
	for o, err := range s.List(t.Context(), "") {
		if err != nil {
			return keys, err
		}
		keys = append(keys, o.Key)
	}
	return keys, nil
}

// fails checks the kind of an error, and a part of its message or hint. No error may have the secret hunter2, or several lines.
func fails(t testing.TB, err, kind error, want string) {
	t.Helper()
	text := fmt.Sprintf("%v; hint: %s", err, fail.Hint(err))
	if err == nil {
		t.Errorf("got no error, want %v with %q", kind, want)
		return
	}

	if kind != nil {
		expect.ErrorIs(t, err, kind)
	}
	expect.Contains(t, text, want)
	expect.Omits(t, text, "hunter2", "\n")
}

// setenv sets variables, given as NAME=VALUE, in place of the account key.
func setenv(t *testing.T, pairs ...string) {
	t.Setenv("AZURE_STORAGE_KEY", "")
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
}

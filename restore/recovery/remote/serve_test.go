package remote

import (
	"bufio"
	"context"
	"encoding/gob"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A script has its variables and files, and ends with the connection, together with what it has started.
func TestServe(t *testing.T) {
	t.Setenv("ETCDCTL_ENDPOINTS", "http://of.the.user:2379")
	requests, in := io.Pipe()
	out, answers := io.Pipe()
	done := make(chan error)
	go func() { done <- serve(t.Context(), "/bin/echo", requests, answers) }()
	reader := bufio.NewReader(out)
	if line, err := reader.ReadString('\n'); line != greeting+"\n" {
		t.Fatalf("%q, %v", line, err)
	}
	send, receive := gob.NewEncoder(in), gob.NewDecoder(reader)
	ask := func(s Script) (r Result) {
		t.Helper()
		for _, request := range []Script{{}, s} { // a heartbeat has no answer
			if err := send.Encode(request); err != nil {
				t.Fatal(err)
			}
		}
		if err := receive.Decode(&r); err != nil {
			t.Fatal(err)
		}
		return r
	}

	r := ask(Script{
		Lines: `etcdha "$STORE" "$ETCDCTL_ENDPOINTS"; cat "$KEY"; ls -l "$KEY" | cut -c 1-10; echo "$KEY" >&2; false; echo never`,
		Env:   map[string]string{"STORE": "a 'b' $c"}, Files: map[string][]byte{"KEY": []byte("one\n")},
	})
	if r.Stdout != "a 'b' $c \none\n-rw-------\n" || r.Code != 1 {
		t.Errorf("%+v", r)
	}
	if _, err := os.Stat(filepath.Dir(strings.TrimSpace(r.Stderr))); !os.IsNotExist(err) {
		t.Errorf("the key is still there: %q, %v", r.Stderr, err)
	}

	lock := filepath.Join(t.TempDir(), "lock")
	if err := send.Encode(Script{Lines: "flock " + lock + " sleep 1000"}); err != nil {
		t.Fatal(err)
	}
	held := func() bool {
		f, err := os.OpenFile(lock, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil
	}
	wait.Until(t, "the script takes its lock", func(context.Context) error { return wait.That(held(), "%s is not locked", lock) })
	if err := in.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
	wait.Until(t, "the script ends", func(context.Context) error { return wait.That(!held(), "%s is still locked", lock) })
}

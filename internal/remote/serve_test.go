package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// lockVariable makes this binary the other end of a connection. Its value is the lock file.
const lockVariable = "REMOTE_TEST_LOCK"

func TestMain(m *testing.M) {
	if lock := os.Getenv(lockVariable); lock == "" {
		m.Run()
	} else if err := (&server{self: "/bin/sh", lockFile: lock}).serve(context.Background(), os.Stdin, os.Stdout); err != nil {
		panic(err)
	}
}

// connect returns two connections to this host. There, sh takes the place of etcdha, and the user that of root.
func connect(t *testing.T) (conns [2]*Conn) {
	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "id"), []byte("#!/bin/sh\necho 0\n"), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv(lockVariable, filepath.Join(dir, "lock"))
	self, err := os.Executable()
	expect.NoError(t, err)
	for i := range conns {
		conns[i], err = Dial(t.Context(), Destination{}, Program{File: self})
		expect.NoError(t, err)
		t.Cleanup(conns[i].Close)
	}
	return conns
}

func scripts(lines ...string) Request {
	r := Request{Limit: time.Hour}
	for _, line := range lines {
		r.Commands = append(r.Commands, Command{Args: []string{"etcdha", "-c", line}})
	}
	return r
}

func TestHintKeepsItsCommandsOnTheWayFromAnotherProcess(t *testing.T) {
	const record = `{"level":"ERROR","error":"no","hint":"run: etcdha init","commands":["etcdha init"]}`

	_, err := connect(t)[0].Run(t.Context(), scripts("echo '"+record+"' >&2; exit 1"), nil)

	hint := fail.Hint(NewFailure(err).Err())
	expect.Equal(t, "text", hint.Text, "run: etcdha init")
	expect.Equal(t, "commands", fmt.Sprint(hint.Commands), "[etcdha init]")
}

func TestCommandsHaveTheirEnvironmentAndATypedError(t *testing.T) {
	t.Setenv("ETCDCTL_ENDPOINTS", "http://of.the.user:2379")
	c := connect(t)[0]
	r := scripts(`echo "$STORE$ETCDCTL_ENDPOINTS"; cat "$KEY"; ls -l "$KEY" | cut -c 1-10`,
		`echo '{"level":"ERROR","error":"no","hint":"'$KEY'"}' >&2; exit 11`, "echo never")
	r.Variables, r.Files = map[string]string{"STORE": "a 'b' $c"}, map[string][]byte{"KEY": []byte("one\n")}
	printed, err := c.Run(t.Context(), r, nil)
	expect.Equal(t, "output", printed, "a 'b' $c\none\n-rw-------\n")
	expect.ErrorIs(t, err, fail.ErrUnsafe)
	expect.Equal(t, "error", fmt.Sprint(err), "no")
	if _, statErr := os.Stat(filepath.Dir(fail.Hint(err).Text)); !errors.Is(statErr, fs.ErrNotExist) {
		t.Errorf("the key %s is still there", fail.Hint(err))
	}
	r = scripts("sleep 1000")
	r.Limit = 100 * time.Millisecond
	if _, err := c.Run(t.Context(), r, nil); err == nil || !strings.Contains(err.Error(), "did not finish within 100ms") {
		t.Error(err)
	}
}

// A command, its children, the temporary directories and the lock end with the connection.
func TestServe(t *testing.T) {
	need.Programs(t, "flock")
	conns, temporary, held := connect(t), filepath.Join(t.TempDir(), "copies"), filepath.Join(t.TempDir(), "held")
	_, _, err := conns[0].Lock(t.Context(), Holder{Operator: "a", Login: 1})
	expect.NoError(t, errors.Join(err, conns[0].TempDir(t.Context(), temporary)))

	if other, isLocked, err := conns[1].Lock(t.Context(), Holder{Operator: "a", Login: 2}); isLocked || other.Login != 1 {
		t.Errorf("the host was not recognized under its other name: %+v, %v", other, err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err = conns[0].Run(ctx, scripts("flock "+held+" sh -c 'echo waiting >&2; sleep 1000'"), func(line string) {
		if line == "waiting" {
			cancel()
		}
	})

	if _, isLocked, _ := conns[1].Lock(t.Context(), Holder{Operator: "b"}); !isLocked || !errors.Is(err, context.Canceled) {
		t.Fatalf("the lock was not released after %v", err)
	}
	_, err = conns[1].Run(t.Context(), scripts("flock -w 60 "+held+" test ! -e "+temporary), nil)
	expect.NoError(t, err)
}

func TestCopy(t *testing.T) {
	conns, dir := connect(t), t.TempDir()
	sparse := slices.Concat([]byte("a"), make([]byte, 2*chunkSize), []byte("b\x00"))
	for _, data := range [][]byte{{}, make([]byte, chunkSize), sparse, bytes.Repeat(sparse, window)} {
		expect.NoError(t, os.WriteFile(dir+"/source", data, 0o600))
		for _, to := range conns {
			target := filepath.Join(t.TempDir(), "wal", "copy")
			expect.NoError(t, Copy(t.Context(), to, target, conns[0], dir+"/source"))
			if got, err := os.ReadFile(target); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%d bytes differ from their copy of %d: %v", len(data), len(got), err)
			}
		}
	}
}

func TestParseDestination(t *testing.T) {
	for text, want := range map[string]Destination{
		"cp1": {Host: "cp1"}, "a@b@cp1:2222": {User: "a@b", Host: "cp1", Port: "2222"}, "fd00::1": {Host: "fd00::1"},
		"ssh://a@[fd00::1]:22": {User: "a", Host: "fd00::1", Port: "22"},
	} {
		if got := ParseDestination(text); got != want || ParseDestination(got.String()) != want {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

package rehearsal_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/server/v3/etcdmain"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot"
)

// The members of the temporary clusters are this test binary. Its arguments are one of these words, a
// directory for the process ids, and etcd's flags.
const (
	memberCommand = "throwaway-member"
	silentCommand = "throwaway-silence" // prints nothing and does not listen

	apiserverCommand = "throwaway-apiserver" // see serveAnswers
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && slices.Contains([]string{memberCommand, silentCommand, apiserverCommand}, os.Args[1]) {
		must.Do(os.WriteFile(filepath.Join(os.Args[2], strconv.Itoa(os.Getpid())), nil, 0o600))
		if os.Args[1] == memberCommand {
			etcdmain.Main(append([]string{"etcd"}, os.Args[3:]...))
			return
		}
		if os.Args[1] == apiserverCommand {
			serveAnswers(os.Args[3], os.Args[4:])
		}
		never := make(chan os.Signal, 1)
		signal.Notify(never, syscall.SIGWINCH)
		<-never
		return
	}
	m.Run()
}

// self returns the path of this test binary.
func self() string { return must.Get(os.Executable()) }

// stage is a rehearsal before its start.
type stage struct {
	testing.TB
	options rehearsal.Options
	pids    string // directory of process ids
	seen    snapshot.Checks
	ctx     context.Context
	cancel  context.CancelFunc
}

func newStage(t testing.TB, members int) *stage {
	s := &stage{TB: t, pids: t.TempDir()}
	s.ctx, s.cancel = context.WithCancel(t.Context())
	s.options = rehearsal.Options{
		Members: members, Command: []string{self(), memberCommand, s.pids}, Dir: t.TempDir(),
		BootTimeout: 3 * time.Minute,
		Now:         time.Now, Random: rand.NewChaCha8([32]byte{}), Log: slog.New(slog.DiscardHandler),
		OnCheck: func(c snapshot.Check) { s.seen = append(s.seen, c) },
	}
	return s
}

// run runs a rehearsal, and checks that every check was reported, and that no processes and no files except
// kept logs are left.
func (s *stage) run(snap rehearsal.Snapshot) (snapshot.Checks, []string, error) {
	s.Helper()
	checks, logs, err := rehearsal.Run(s.ctx, snap, s.options)
	if !reflect.DeepEqual(checks, s.seen) {
		s.Errorf("checks, compared with those reported (-want +got):\n%s", cmp.Diff(s.seen, checks))
	}
	if len(s.processes()) > 0 {
		s.Errorf("processes %v are left", s.processes())
	}
	var left []string
	for _, e := range must.Get(os.ReadDir(s.options.Dir)) {
		left = append(left, filepath.Join(s.options.Dir, e.Name()))
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(logs)), left); diff != "" {
		s.Errorf("files that are left (-want +got):\n%s", diff)
	}
	return checks, logs, err
}

// processes returns the running members.
func (s *stage) processes() []int {
	var alive []int
	for _, pid := range s.started() {
		if !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			alive = append(alive, pid)
		}
	}
	return alive
}

// started returns all members that ever ran.
func (s *stage) started() []int {
	var pids []int
	for _, e := range must.Get(os.ReadDir(s.pids)) {
		pids = append(pids, must.Get(strconv.Atoi(e.Name())))
	}
	return pids
}

// mustPass rehearses a good snapshot.
func (s *stage) mustPass(snap rehearsal.Snapshot) snapshot.Checks {
	s.Helper()
	checks, logs, err := s.run(snap)
	if err := errors.Join(err, checks.Err()); err != nil {
		s.Fatalf("the rehearsal failed: %v; logs %q", err, logs)
	}
	if len(logs) != 0 {
		s.Fatalf("got the logs %q, want none", logs)
	}
	return checks
}

// mustFailAt rehearses a snapshot that has to fail at a stage, and returns the detail of that stage and the
// log of its first member.
func (s *stage) mustFailAt(snap rehearsal.Snapshot, name string) (detail, log string) {
	s.Helper()
	checks, logs, err := s.run(snap)
	if err != nil || len(checks) == 0 {
		s.Fatalf("error %v, checks %+v", err, checks)
	}

	last := checks[len(checks)-1]
	if last.Name != name || last.Verdict != snapshot.Mismatch {
		s.Fatalf("checks %+v, should have failed at %s", checks, name)
	}
	for _, c := range checks[:len(checks)-1] {
		if c.Verdict != snapshot.Match {
			s.Errorf("%+v came before", c)
		}
	}

	if len(logs) == 0 {
		return last.Detail, ""
	}
	if !strings.HasSuffix(logs[0], "-m1.log") || must.Get(os.Stat(logs[0])).Mode() != 0o600 {
		s.Errorf("log %s has mode %v", logs[0], must.Get(os.Stat(logs[0])).Mode())
	}
	var all strings.Builder // a member may be killed before it has written anything, because another one has ended
	for _, name := range logs {
		all.Write(must.Get(os.ReadFile(name)))
	}
	return last.Detail, all.String()
}

// detail returns the detail of a stage.
func detail(t testing.TB, checks snapshot.Checks, name string) string {
	t.Helper()
	for _, c := range checks {
		if c.Name == name {
			return c.Detail
		}
	}
	t.Fatalf("no stage %s in %+v", name, checks)
	return ""
}

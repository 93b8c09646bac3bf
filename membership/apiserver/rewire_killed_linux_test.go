package apiserver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// roleRewire is the first argument with which the test binary rewires a saved node, and is killed on the way.
const roleRewire = "rewire-killed"

func init() {
	roles[roleRewire] = func(args []string) { rewireKilled(args[0], args[1]) }
}

// rewireKilled continues with a saved node until the point with this number.
func rewireKilled(dir, number string) {
	last, err := strconv.Atoi(number)
	n := loadNode(aborts{}, dir)
	n.point = func(n *node, _ string) {
		if last--; last < 0 {
			n.save()
			kill()
		}
	}
	if err == nil {
		err = n.site().Rewire(context.Background(), n.file(), five)
	}
	n.save()
	_, _ = fmt.Fprintln(os.Stdout, "came to its end:", err)
}

// aborts replaces the test in another process: a failure ends the process.
type aborts struct{ testing.TB }

func (aborts) Helper()                         {}
func (aborts) Fatal(args ...any)               { panic(fmt.Sprint(args...)) }
func (aborts) Fatalf(text string, args ...any) { panic(fmt.Sprintf(text, args...)) }

// kill ends this process with SIGKILL.
func kill() {
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}

// A rewiring is killed at any point, and the next call completes or reverts it. Then the file is the old or
// the new one, and an apiserver serves with it.
func TestKilledAnywhere(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string][]string{"a good list": nil, "a list that is taken back": five[4:]} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := func() *node {
				n := newNode(t, three)
				n.Broken = broken
				return n
			}
			for i, point := range points(start()) {
				if i%rounds.Of(1, 8) != 0 {
					continue
				}
				n := start()
				if end := killAt(n, point); end != "" {
					t.Errorf("at point %d it %s", point, end)
					continue
				}
				n = loadNode(t, n.Dir)
				n.pass(time.Duration(point%3) * 25 * time.Second)
				if point%4 == 0 { // the next call is killed, too
					n.save()
					_ = killAt(n, 5+point%11)
					n = loadNode(t, n.Dir)
				}
				n.endsWell(point)
			}
		})
	}
}

// points returns the numbers of the points at which to kill: all between two actions, and some during waits.
func points(n *node) []int {
	seen := make(map[string]int)
	var all []int
	stage, number := "", 0
	n.point = func(_ *node, point string) {
		if strings.HasPrefix(point, "doing") {
			stage = point
		}
		if times := seen[stage+point]; times < 1 || times%50 == 49 {
			all = append(all, number)
		}
		seen[stage+point]++
		number++
	}
	_ = n.site().Rewire(context.Background(), n.file(), five) // returns an error with a broken list
	return all
}

// killAt rewires the node in another process until it is killed. If it is not killed, end says how it ended.
func killAt(n *node, point int) (end string) {
	n.save()
	child := exec.Command(os.Args[0], roleRewire, n.Dir, strconv.Itoa(point))
	out, _ := child.CombinedOutput()
	if status, ok := child.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGKILL {
		return fmt.Sprintf("ended with %v: %s", child.ProcessState, out)
	}
	return ""
}

// endsWell makes the next call, and checks its result.
func (n *node) endsWell(point int) {
	n.t.Helper()
	if err := n.site().Resume(n.t.Context(), n.file()); err != nil {
		n.t.Errorf("point %d: Resume: %v", point, err)
	}

	f := n.file()
	allowed := [][]string{three}
	if n.Broken == nil {
		allowed = append(allowed, five)
	}
	if !slices.ContainsFunc(allowed, func(list []string) bool { return slices.Equal(list, f.Servers) }) {
		n.t.Errorf("point %d: got the list %q, want one of %q", point, f.Servers, allowed)
	}
	n.wantNothingLeft()
	n.wantFile(f.Servers)

	restarts := n.Restarts
	n.pass(2 * time.Minute)
	n.wantServing(f.Servers)
	if n.Restarts != restarts {
		n.t.Errorf("point %d: the apiserver was restarted after the call", point)
	}

	n.Broken = nil
	if err := n.site().Rewire(n.t.Context(), n.file(), five); err != nil {
		n.t.Errorf("point %d: then: %v", point, err)
	}
	n.wantServing(five)
	n.wantFile(five)
	if n.t.Failed() {
		n.t.Fatalf("stages %q, waits %q", n.stages, n.waits)
	}
}

// A process that is killed during a write can leave the old file with a second name.
func TestKilledDuringWrite(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, n *node, r record)
		want   []string
	}{
		"the old file has a second name": {func(t *testing.T, n *node, r record) { link(t, n.path(), r.Spare) }, three},
		"the new one is in place": {func(t *testing.T, n *node, r record) {
			link(t, n.path(), r.Spare)
			place(t, n.path(), n.content(five))
		}, five},
		"the new one is in place, without second names": {func(t *testing.T, n *node, _ record) {
			place(t, n.path(), n.content(five))
		}, five},
		"about to put the old one back": {func(t *testing.T, n *node, r record) {
			link(t, n.path(), r.Spare)
			place(t, n.path(), n.content(five))
			r.Stage = stageRestoring
			note(t, n, r)
		}, three},
		"the old one is back": {func(t *testing.T, n *node, r record) {
			r.Stage = stageRestoring
			note(t, n, r)
		}, three},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, three)
			kept, err := copies{dir: n.copies(), file: n.path()}.save([]byte(n.content(three)), n.Clock)
			if err != nil {
				t.Fatal(err)
			}
			r := record{File: n.path(), Copy: kept, Spare: spareName(n.path()), Stage: stagePrepared, From: three, To: five,
				Old: sum([]byte(n.content(three))), New: sum([]byte(n.content(five))), Processes: identities([]Process{n.Running[0].Process})}
			note(t, n, r)
			c.change(t, n, r)
			if err := n.site().Resume(t.Context(), n.file()); err != nil {
				t.Error(err)
			}
			n.wantFile(c.want)
			n.wantServing(c.want)
			n.wantNothingLeft()
		})
	}
}

// Resume does not change a file that somebody else has changed since.
func TestResumeLeavesWhatOthersWrote(t *testing.T) {
	n := newNode(t, three)
	if err := os.Mkdir(n.copies(), 0o700); err != nil {
		t.Fatal(err)
	}
	note(t, n, record{File: n.path(), Copy: "none", Stage: stagePrepared, Old: sum(nil), New: sum([]byte("new"))})
	if err := n.site().Resume(t.Context(), n.file()); err != nil {
		t.Error(err)
	}
	n.wantFile(three)
	n.wantNothingLeft()
	if n.Restarts != 0 {
		t.Error("the apiserver was restarted")
	}
}

func link(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Link(from, to); err != nil {
		t.Fatal(err)
	}
}

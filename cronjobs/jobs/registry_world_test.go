package jobs

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// instanceCommand is the first argument with which this test binary runs an instance. The name of a file with
// a participant follows.
const instanceCommand = "election-instance"

// Short times, so that a test takes seconds, but longer than a busy host can stop.
const (
	testLease = 12 * time.Second
	testRenew = 9 * time.Second
	testRetry = time.Second
)

// participant configures an instance in an election.
type participant struct {
	Name                    string
	Cluster                 config.Cluster
	Lease, RenewDeadline    time.Duration
	RetryPeriod, BetweenAct time.Duration
}

func (p participant) elector() *election.Elector {
	return election.New(election.Options{
		Cluster: p.Cluster.Name, Self: p.Name, Idle: func() bool { return true },
		Registry: NewRegistry(p.Cluster, RegistryOptions{
			Instance: p.Name, LeaseDuration: p.Lease, RetryPeriod: p.RetryPeriod, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		}),
		LeaseDuration: p.Lease, RenewDeadline: p.RenewDeadline, RetryPeriod: p.RetryPeriod,
		Now: time.Now, Log: slog.New(slog.DiscardHandler),
	})
}

// act is the record of an act.
type act struct {
	At   time.Time
	Term int
}

// runInstance takes part in the election until its input ends, and writes an act each time that MayAct allows
// it.
func runInstance(file string, out io.Writer) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var p participant
	if err := json.Unmarshal(data, &p); err != nil {
		return err
	}

	ctx, end := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		end()
	}()

	to, term := json.NewEncoder(out), 0
	p.elector().Run(ctx, func(ctx context.Context, t election.Term) {
		term++
		for ctx.Err() == nil {
			// The time is taken before MayAct, because the process can be stopped right after it.
			if a := (act{time.Now(), term}); t.MayAct() == nil {
				_ = to.Encode(a) // fails only if the test has ended, which also closes the input
			}
			time.Sleep(p.BetweenAct)
		}
	})
	return nil
}

// instance is an instance in a process of its own.
type instance struct {
	name    string
	process *exec.Cmd
	input   io.Closer
	read    chan struct{} // closed at the end of its output

	mu   sync.Mutex
	acts []act
}

// instance starts an instance on the host of a member.
func (w *world) instance(name string, member int) *instance {
	w.Helper()
	p := participant{
		Name:          name,
		Cluster:       w.config,
		Lease:         testLease,
		RenewDeadline: testRenew,
		RetryPeriod:   testRetry,
		BetweenAct:    20 * time.Millisecond,
	}
	p.Cluster.Local = w.cluster.Members[member].ClientURL
	data, err := json.Marshal(p)
	w.must(err)
	file := filepath.Join(w.TempDir(), name+".json")
	w.must(os.WriteFile(file, data, 0o600))

	i := &instance{
		name:    name,
		process: exec.CommandContext(w.Context(), etcdtest.Command(w)[0], instanceCommand, file),
		read:    make(chan struct{}),
	}
	i.process.Stderr = os.Stderr
	i.input, err = i.process.StdinPipe()
	w.must(err)
	out, err := i.process.StdoutPipe()
	w.must(err)
	w.must(i.process.Start())

	go func() {
		defer close(i.read)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var a act
			if json.Unmarshal(lines.Bytes(), &a) == nil { // a killed process can leave half a line
				i.mu.Lock()
				i.acts = append(i.acts, a)
				i.mu.Unlock()
			}
		}
	}()
	w.Cleanup(func() { i.kill() })
	return i
}

// kill ends the process at once, even if it is stopped.
func (i *instance) kill() {
	if i.process.ProcessState == nil {
		_ = i.process.Process.Kill()
		i.wait()
	}
}

// end lets the instance end in order.
func (i *instance) end() {
	_ = i.input.Close()
	i.wait()
}

func (i *instance) wait() {
	<-i.read
	_ = i.process.Wait()
}

func (i *instance) signal(t testing.TB, s syscall.Signal) {
	t.Helper()
	if err := i.process.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

func (i *instance) all() []act {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Clone(i.acts)
}

// last returns the last act, or the zero value.
func (i *instance) last() (a act) {
	if all := i.all(); len(all) > 0 {
		a = all[len(all)-1]
	}
	return a
}

// next waits until an instance outside of among acts after a time, and returns it.
func (w *world) next(after time.Time, among ...*instance) (next *instance) {
	w.Helper()
	wait.Until(w, "the next instance is active", func(context.Context) error {
		var seen []string
		for _, i := range among {
			last := i.last().At
			if last.After(after) {
				next = i
			}
			seen = append(seen, fmt.Sprintf("%s at %v", i.name, last))
		}
		return wait.That(next != nil, "no act after %v; the last ones are of %s", after, strings.Join(seen, ", "))
	})
	return next
}

// oneAtATime checks that no term acts after another one has begun to act.
func (w *world) oneAtATime(instances ...*instance) {
	w.Helper()
	type done struct {
		act
		who string
	}

	var all []done
	for n, i := range instances {
		for _, a := range i.all() {
			all = append(all, done{a, fmt.Sprintf("%s, process %d, term %d", i.name, n, a.Term)})
		}
	}
	slices.SortFunc(all, func(a, b done) int { return a.At.Compare(b.At) })

	over, now := map[string]bool{}, ""
	for _, d := range all {
		if d.who != now {
			if over[d.who] {
				w.Fatalf("%s acts at %s, although %s has acted since", d.who, d.At, now)
			}
			over[now], now = true, d.who
		}
	}
	w.Logf("%d acts in %d terms", len(all), len(over))
}

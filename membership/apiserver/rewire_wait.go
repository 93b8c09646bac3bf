package apiserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// restartGrace is how long an old process may keep running after its file has changed. kubelet checks its files every
// 20 s and gives a process 30 s to exit.
const restartGrace = time.Minute

// goal is the state that an apiserver must reach.
type goal struct {
	servers []string

	// old lists the processes that ran before the change and must exit.
	old []identity

	// acceptOldAfter is the time after which a process from before the change is accepted, provided that it uses the
	// wanted servers. The zero value means never. A rollback sets this field, because kubelet never restarts the process
	// if the old file was restored before kubelet noticed the change.
	acceptOldAfter time.Time

	allowSeveral bool // more than one process is accepted
}

// goal returns the state that the apiserver must reach for the change to succeed.
func (c *rewrite) goal() goal { return goal{servers: c.record.To, old: c.record.Processes} }

// await waits until the apiserver is ready and in the state that g describes.
func (c *rewrite) await(ctx context.Context, g goal, timeout time.Duration) error {
	c.Reporter.Doing("wait for kube-apiserver to run with " + strings.Join(g.servers, ","))
	began := c.Now()

	for {
		p, why := c.checkGoal(ctx, g)
		took := c.Now().Sub(began)
		switch {
		case why == "":
			c.Reporter.Done(readyMessage(took, p))
			return nil
		case ctx.Err() != nil:
			// The last check may have failed only because ctx ended.
			if p, why := c.checkGoal(context.WithoutCancel(ctx), g); why == "" {
				c.Reporter.Done(readyMessage(took, p))
				return nil
			}
			return fmt.Errorf("wait for kube-apiserver: %w", ctx.Err())
		case took >= timeout:
			return fail.WithHint(fmt.Errorf("kube-apiserver is not ready after %s: %s", timeout, why),
				"check the kube-apiserver log, or raise --wait")
		}

		if _, other := c.matchProcess(ctx, g); other == "" { // the right process is running, so the readiness probe has failed
			why = timer.Reason("kube-apiserver is not ready yet", why, took)
		}
		c.Reporter.Waiting(why)
		_ = c.Sleep(ctx, pollInterval) // fails only when ctx is done, which the next iteration handles
	}
}

func readyMessage(took time.Duration, p Process) string {
	return fmt.Sprintf("ready after %s, process %d", took.Round(time.Second), p.PID)
}

// ErrOldList means that the running apiserver's server list differs from the list in its file.
var ErrOldList = errors.New("kube-apiserver is running with an --etcd-servers list that differs from its configuration on disk")

// Serving returns an error unless the apiserver configured in f is ready and runs with f's server list. It returns
// [ErrOldList] if any of the apiserver's processes has a different list. This includes a process that is shutting down,
// which uses its servers until it exits.
func (s *Site) Serving(ctx context.Context, f *etcdservers.File) error {
	p, why := (&rewrite{Site: *s, file: f}).checkGoal(ctx, goal{servers: f.Servers, allowSeveral: true})
	switch {
	case why == "":
		return nil
	case p.PID == 0 || SameServers(serversOf(p), f.Servers):
		return errors.New(why)
	case f.Restart == "": // kubelet restarts the apiserver, so no hint is needed
		return fail.As(ErrOldList, errors.New(why))
	}
	return fail.WithHint(fail.As(ErrOldList, errors.New(why)), "restart kube-apiserver, one host at a time: %s", f.Restart)
}

// checkGoal returns the apiserver's process and the reason why it has not reached g. The reason is empty if the process
// matches g and is ready.
func (c *rewrite) checkGoal(ctx context.Context, g goal) (Process, string) {
	p, why := c.matchProcess(ctx, g)
	if why != "" {
		return p, why
	}

	if err := c.Prober.Ready(ctx, c.Own); err != nil {
		return p, err.Error()
	}

	// Check that the same process is still running. Otherwise another process may have answered the probe.
	if again, why := c.matchProcess(ctx, g); why != "" || again.identity() != p.identity() {
		return p, fmt.Sprintf("process %d has ended", p.PID)
	}
	return p, ""
}

// matchProcess returns the apiserver's process and the reason why the running processes do not match g. The reason is
// empty if they match. Readiness is not checked.
func (c *rewrite) matchProcess(ctx context.Context, g goal) (Process, string) {
	processes, err := c.processes(ctx)
	if err != nil {
		return Process{}, err.Error()
	}

	for _, p := range processes {
		switch old := slices.Contains(g.old, p.identity()); {
		case !SameServers(serversOf(p), g.servers):
			return p, fmt.Sprintf("process %d is still running with a different --etcd-servers list", p.PID)
		case old && g.acceptOldAfter.IsZero():
			return p, fmt.Sprintf("the old process %d is still running", p.PID)
		case old && g.acceptOldAfter.After(c.Now()):
			left := g.acceptOldAfter.Sub(c.Now()).Round(time.Second)
			return p, fmt.Sprintf("process %d may be about to restart: waiting up to %s to see if it does", p.PID, left)
		}
	}

	switch {
	case len(processes) == 0:
		return Process{}, "kube-apiserver is not running with the expected server list yet"
	case len(processes) == 1 || g.allowSeveral:
		return processes[0], ""
	}
	return processes[0], fmt.Sprintf("%d processes are running with this server list", len(processes))
}

// processes returns the running processes of the apiserver that c.file configures.
func (c *rewrite) processes(ctx context.Context) ([]Process, error) {
	all, err := c.Host.APIServers(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for kube-apiserver's process: %w", err)
	}
	return slices.DeleteFunc(all, func(p Process) bool { return !isProcessOf(p, c.file) }), nil
}

// isProcessOf reports whether p is the apiserver that f configures.
func isProcessOf(p Process, f *etcdservers.File) bool {
	running := &etcdservers.File{Args: p.Args}
	for _, flag := range identifyingFlags {
		want, _ := f.Value(flag)
		got, _ := running.Value(flag)
		if want != got && !strings.ContainsAny(want, "$%") { // skip values that only kubelet or systemd can expand
			return false
		}
	}
	return true
}

// identifyingFlags lists the flags that distinguish two apiservers on the same host.
var identifyingFlags = []string{"--secure-port", "--bind-address", "--advertise-address"}

// serversOf returns the etcd servers on a process's command line.
func serversOf(p Process) []string {
	value, _ := (&etcdservers.File{Args: p.Args}).Value(etcdservers.FlagName)
	return etcdservers.Split(value)
}

// identity uniquely identifies a process until the host reboots.
type identity struct {
	PID   int    `json:"pid"`
	Start uint64 `json:"start"`
}

func (p Process) identity() identity { return identity{p.PID, p.Start} }

func identities(processes []Process) []identity {
	all := make([]identity, len(processes))
	for i, p := range processes {
		all[i] = p.identity()
	}
	return all
}

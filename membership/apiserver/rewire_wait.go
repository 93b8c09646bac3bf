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

// lastGrace is how long a process that will be restarted may still run: kubelet checks
// its files every 20 s, and gives a process 30 s to end.
const lastGrace = time.Minute

// goal is the state that an apiserver must reach.
type goal struct {
	servers []string
	// old are the processes from before the change. They must end.
	old []identity
	// staying is the time from which an old process with these servers is accepted:
	// after the old file was restored, kubelet may never have seen the new one. Zero
	// means never.
	staying time.Time
	several bool // more than one process is accepted
}

// goal returns the goal of the recorded change.
func (c *rewrite) goal() goal { return goal{servers: c.record.To, old: c.record.Processes} }

// await waits until a process has reached the goal.
func (c *rewrite) await(ctx context.Context, g goal, timeout time.Duration) error {
	c.Reporter.Doing("wait for kube-apiserver to run with " + strings.Join(g.servers, ","))
	began := c.Now()
	for {
		p, why := c.settled(ctx, g)
		took := c.Now().Sub(began)
		switch {
		case why == "":
			c.Reporter.Done(ready(took, p))
			return nil
		case ctx.Err() != nil:
			// The last check may have failed only because ctx ended.
			if p, why := c.settled(context.WithoutCancel(ctx), g); why == "" {
				c.Reporter.Done(ready(took, p))
				return nil
			}
			return fmt.Errorf("wait for kube-apiserver: %w", ctx.Err())
		case took >= timeout:
			return fail.WithHint(fmt.Errorf("kube-apiserver is not ready after %s: %s", timeout, why),
				"check the kube-apiserver log, or raise --wait")
		}
		if _, other := c.only(ctx, g); other == "" { // why is the answer to the probe
			why = timer.Reason("kube-apiserver is not ready yet", why, took)
		}
		c.Reporter.Waiting(why)
		_ = c.Sleep(ctx, pause) // it fails when ctx ends
	}
}

func ready(took time.Duration, p Process) string {
	return fmt.Sprintf("ready after %s, process %d", took.Round(time.Second), p.PID)
}

// ErrOldList means that the apiserver still runs with another list than that of its file.
var ErrOldList = errors.New("kube-apiserver is running with an --etcd-servers list that differs from its configuration on disk")

// Serving returns an error unless the apiserver of the file runs with the list of the file, and is ready. A process that
// is shutting down counts too: it uses the servers of its own list until it has ended. If a process has another list, the
// error is an [ErrOldList].
func (s *Site) Serving(ctx context.Context, f *etcdservers.File) error {
	p, why := (&rewrite{Site: *s, file: f}).settled(ctx, goal{servers: f.Servers, several: true})
	switch {
	case why == "":
		return nil
	case p.PID == 0 || SameServers(serversOf(p), f.Servers):
		return errors.New(why)
	case f.Restart == "": // kubelet restarts it
		return fail.As(ErrOldList, errors.New(why))
	}
	return fail.WithHint(fail.As(ErrOldList, errors.New(why)), "restart kube-apiserver, one host at a time: %s", f.Restart)
}

// settled returns the process that has reached the goal, or what is missing.
func (c *rewrite) settled(ctx context.Context, g goal) (Process, string) {
	p, why := c.only(ctx, g)
	if why != "" {
		return p, why
	}
	if err := c.Prober.Ready(ctx, c.Own); err != nil {
		return p, err.Error()
	}
	// This process gave the answer only if it is still the only one.
	if again, why := c.only(ctx, g); why != "" || again.identity() != p.identity() {
		return p, fmt.Sprintf("process %d has ended", p.PID)
	}
	return p, ""
}

// only returns the one process of the apiserver, or why it has not reached the goal.
func (c *rewrite) only(ctx context.Context, g goal) (Process, string) {
	processes, err := c.processes(ctx)
	if err != nil {
		return Process{}, err.Error()
	}
	for _, p := range processes {
		switch old := slices.Contains(g.old, p.identity()); {
		case !SameServers(serversOf(p), g.servers):
			return p, fmt.Sprintf("process %d is still running with a different --etcd-servers list", p.PID)
		case old && g.staying.IsZero():
			return p, fmt.Sprintf("the old process %d is still running", p.PID)
		case old && g.staying.After(c.Now()):
			left := g.staying.Sub(c.Now()).Round(time.Second)
			return p, fmt.Sprintf("process %d may be about to restart: waiting up to %s to see if it does", p.PID, left)
		}
	}
	switch {
	case len(processes) == 0:
		return Process{}, "kube-apiserver is not running with the expected server list yet"
	case len(processes) == 1 || g.several:
		return processes[0], ""
	}
	return processes[0], fmt.Sprintf("%d processes are running with this server list", len(processes))
}

// processes returns the processes of the file's apiserver.
func (c *rewrite) processes(ctx context.Context) ([]Process, error) {
	all, err := c.Host.APIServers(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for kube-apiserver's process: %w", err)
	}
	return slices.DeleteFunc(all, func(p Process) bool { return !runs(p, c.file) }), nil
}

// runs reports whether a process is the apiserver of a file.
func runs(p Process, f *etcdservers.File) bool {
	is := &etcdservers.File{Args: p.Args}
	for _, flag := range identifyingFlags {
		want, _ := f.Value(flag)
		has, _ := is.Value(flag)
		if want != has && !strings.ContainsAny(want, "$%") { // only kubelet or systemd knows such a value
			return false
		}
	}
	return true
}

// identifyingFlags differ between two apiservers of one host.
var identifyingFlags = []string{"--secure-port", "--bind-address", "--advertise-address"}

// serversOf returns the list that a process was started with.
func serversOf(p Process) []string {
	value, _ := (&etcdservers.File{Args: p.Args}).Value(etcdservers.FlagName)
	return etcdservers.Split(value)
}

// identity is unique among all processes since the host has booted.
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

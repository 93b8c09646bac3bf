package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

const (
	// extraLimit is the time that a command on a host gets beyond [Options.Wait], so that it can undo what has failed.
	extraLimit = 10 * time.Minute
	// attempts and retryPause outlast the restart of an apiserver behind a load balancer.
	attempts   = 4
	retryPause = 10 * time.Second
)

// A machine is a host that this process has locked.
type machine struct {
	provision.Report
	rollout     *Rollout
	conn        *remote.Conn
	destination string
	isLocal     bool          // it was reached without ssh
	ahead       time.Duration // the least by which its clock is ahead of ours; negative if it is behind
	rewiredTo   []string      // the voters when its apiserver was last rewired
}

// Run implements [provision.Runner]. Its error names the host.
func (h *machine) Run(ctx context.Context, request remote.Request) (string, error) {
	r := h.rollout
	request.Limit = r.Wait + extraLimit
	out, err := h.conn.Run(ctx, request, func(line string) {
		if why, isWaiting := strings.CutPrefix(line, "waiting: "); isWaiting {
			r.Progress.Waiting(why)
		}
	})
	if err != nil {
		err = fmt.Errorf("%s: %w", h, err)
	}
	return out, err
}

func (h *machine) String() string { return cmp.Or(h.Name, h.destination) }

// command runs a program. Only a command that connects to etcd gets the login, so a host that leaves never does.
func (h *machine) command(ctx context.Context, args ...string) (string, error) {
	request := remote.Request{Commands: []remote.Command{{Args: args}}}
	if args[0] == "etcdha" && args[1] != "host" {
		request.Settings.Login = h.rollout.Login
	}
	return h.Run(ctx, request)
}

// insist repeats a command that depends on other apiservers.
func (h *machine) insist(ctx context.Context, args ...string) (string, error) {
	for attempt := 1; ; attempt++ {
		began := h.rollout.Now()
		out, err := h.command(ctx, args...)
		isFinal := errors.Is(err, remote.ErrDisconnected) || h.rollout.Now().Sub(began) > time.Minute // it has waited by itself
		if err == nil || attempt == attempts || isFinal {
			return out, err
		}
		h.rollout.Progress.Waiting(err.Error())
		if timer.Sleep(ctx, retryPause) != nil {
			return out, err
		}
	}
}

func (h *machine) setting(name string) string {
	value, _ := etcdflags.Value(h.Etcd.Flags, name)
	return value
}

// has reports whether a name or an address leads to the host.
func (h *machine) has(ctx context.Context, address string) bool {
	// Debian's /etc/hosts maps the host's own name to 127.0.1.1.
	if resolved, _ := host.LookupHost(ctx, address); !etcdclient.IsLoopback(address) && slices.ContainsFunc(resolved, etcdclient.IsLoopback) {
		return h.isLocal || h == h.rollout.here
	}
	return host.IsAt(ctx, "ssh://"+net.JoinHostPort(address, "22"), h.Addresses)
}

func (h *machine) look(ctx context.Context) error {
	r, before := h.rollout, h.rollout.Now()
	near := ""
	if members := r.seen.Listed(); len(members) > 0 {
		near = members[0].PeerURLs[0]
	}
	report, err := provision.Look.On(ctx, h, near)
	if err == nil {
		h.Report, h.ahead = report, max(report.Time.Sub(r.Now()), 0)+min(report.Time.Sub(before), 0)
	}
	return err
}

// errLocked means that a host was reached, so that it is certainly not gone.
var errLocked = errors.New("another etcdha is changing this host")

// reach logs in to a host, unless this process is there already.
func (r *Rollout) reach(ctx context.Context, name, destination string) (*machine, error) {
	if h := r.known(destination); h != nil {
		return h, nil
	}
	d, holder := remote.ParseDestination(destination), r.Holder
	d.User, holder.Destination = cmp.Or(d.User, r.user), destination
	if d.Port == "" && host.IsNamed(ctx, d.Host) {
		d = remote.Destination{}
	}
	slow := time.AfterFunc(3*time.Second, func() { r.Progress.Waiting("log in to " + destination) })
	conn, err := remote.Dial(ctx, d, r.Program)
	if slow.Stop(); err != nil {
		return nil, fmt.Errorf("cannot log in to %s: %w", name, err)
	}
	h := &machine{rollout: r, conn: conn, destination: destination, isLocal: d.Host == ""}
	other, isLocked, err := conn.Lock(ctx, holder)
	if isLocked {
		if err = h.look(ctx); err == nil {
			r.hosts = append(r.hosts, h)
			return h, nil
		}
	}
	conn.Close()
	if same := r.known(other.Destination); err != nil || other.IsOf(holder) && same != nil {
		return same, err
	}
	return nil, fail.WithHint(fail.Unsafef("%s: %w: %s", name, errLocked, other),
		"repeat the command when the other one has finished")
}

func (r *Rollout) known(destination string) *machine {
	for _, h := range r.hosts {
		if h.destination == destination {
			return h
		}
	}
	return nil
}

// hostAt returns the host with an address, if this process has logged in to it.
func (r *Rollout) hostAt(ctx context.Context, address string) *machine {
	for _, h := range r.hosts {
		if h.has(ctx, address) && !etcdclient.IsLoopback(address) {
			return h
		}
	}
	return nil
}

// reachAt logs in to the host that has an address, by the first destination that leads there. ssh may know it only by its name.
func (r *Rollout) reachAt(ctx context.Context, address, name, destination string) (_ *machine, first error) {
	if h := r.hostAt(ctx, address); h != nil {
		return h, nil
	}
	tried := []string{""}
	for _, way := range []string{destination, address, name} {
		if slices.Contains(tried, way) {
			continue
		}
		tried = append(tried, way)
		h, err := r.reach(ctx, name, way)
		switch {
		case err == nil && h.has(ctx, address):
			return h, nil
		case err == nil:
			err = fmt.Errorf("ssh %s leads to %s, which does not have the address %s", way, h, address)
		case errors.Is(err, errLocked), ctx.Err() != nil:
			return nil, err
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

const (
	// extraLimit is the time that a command on a host gets beyond [Options.Wait], so that it can undo what has failed.
	extraLimit = 10 * time.Minute

	// attempts and retryPause control the retries of a command. Together they outlast an apiserver restart behind a
	// load balancer.
	attempts   = 4
	retryPause = 10 * time.Second
)

// A machine is a host that this process has logged in to and locked.
type machine struct {
	provision.Report
	*remote.Machine
	rollout *Rollout

	// clockOffset is how far the host's clock is ahead of the local clock, or negative if it is behind. The measurement
	// yields only a range of possible offsets. clockOffset is the value in that range that is closest to zero.
	clockOffset time.Duration

	// aliases are the addresses of members that lead to the host without being on one of its interfaces, as behind NAT.
	aliases []string

	// rewiredTo holds the client URLs of the voters at the time when the host's apiserver was last rewired.
	rewiredTo []string

	isRetiring bool // the step that permanently stops the host's etcd has begun
}

// Run implements [provision.Runner]. Its error names the host.
func (h *machine) Run(ctx context.Context, request remote.Request) (string, error) {
	r := h.rollout
	request.Limit = cmp.Or(request.Limit, r.Wait+extraLimit)

	out, err := h.Host.Run(ctx, request, func(line string) {
		if why, isWaiting := strings.CutPrefix(line, "waiting: "); isWaiting {
			r.Progress.Waiting(why)
		}
	})
	if err != nil {
		err = fmt.Errorf("%s: %w", h, err)
	}
	return out, err
}

// String returns the host name, or the ssh destination if another host has the same name. This keeps a message about a
// cloned machine from naming the original.
func (h *machine) String() string {
	if slices.Contains(h.otherNames(), h.Name) && !h.IsHere {
		return h.Destination.Host
	}
	return cmp.Or(h.Name, h.Destination.Host)
}

// otherNames returns the host names of the other hosts of this change.
func (h *machine) otherNames() (names []string) {
	for _, other := range h.rollout.hosts {
		if other != h {
			names = append(names, other.Name)
		}
	}
	return names
}

// command runs a program on the host. It sends the credentials for etcd only with commands that connect to etcd. A host
// that leaves the cluster runs no such command, and so never receives the credentials.
func (h *machine) command(ctx context.Context, args ...string) (string, error) {
	request := remote.Request{Commands: []remote.Command{{Args: args}}}
	if args[0] == "etcdha" && args[1] != "host" {
		request.Settings.Login = h.rollout.Login
	}
	return h.Run(ctx, request)
}

// commandWithRetry runs a command and retries it after a failure. Use it for commands that fail while an apiserver restarts.
func (h *machine) commandWithRetry(ctx context.Context, args ...string) (string, error) {
	first := h.rollout.Now()
	for attempt := 1; ; attempt++ {
		began := h.rollout.Now()
		out, err := h.command(ctx, args...)
		// Do not retry after a lost connection. Do not retry a command that ran for over a minute either, because such a
		// command has already waited long enough.
		isFinal := errors.Is(err, remote.ErrDisconnected) || h.rollout.Now().Sub(began) > time.Minute
		if err == nil || attempt == attempts || isFinal {
			return out, err
		}

		h.rollout.Progress.Waiting(timer.Reason(args[0]+" will be tried again on "+h.String(), err, h.rollout.Now().Sub(first)))
		if h.rollout.Sleep(ctx, retryPause) != nil {
			return out, err
		}
	}
}

func (h *machine) setting(name string) string {
	value, _ := etcdflags.Value(h.Etcd.Flags, name)
	return value
}

// has reports whether a name or an address is known to lead to the host. Unlike [provision.Report.Has], it does not go by the host's
// data, which a clone has too. [Rollout.reach] decides between them.
func (h *machine) has(ctx context.Context, address string) bool {
	// A name that resolves to a loopback address stands for the machine on which this process runs. For example, Debian's
	// /etc/hosts maps a machine's own name to 127.0.1.1.
	if resolved, _ := host.LookupHost(ctx, address); !ipaddress.IsLoopback(address) && slices.ContainsFunc(resolved, ipaddress.IsLoopback) {
		return h.IsHere || h == h.rollout.local
	}
	return host.Identity{Addresses: h.Addresses, Aliases: h.aliases}.IsAt(ctx, address)
}

// isBehindNAT reports whether a name or an address leads to the host, but is on none of its interfaces.
func (h *machine) isBehindNAT(ctx context.Context, address string) bool {
	return len(h.aliases) > 0 && host.Identity{Aliases: h.aliases}.IsAt(ctx, address)
}

// peerURLs returns the peer URLs in the unit or manifest of the host.
func (h *machine) peerURLs() []string {
	return etcdflags.Values(h.Etcd.Flags, "initial-advertise-peer-urls")
}

// hasOwnSetup reports whether the host's unit or manifest configures a member at one of the host's own addresses. This
// is false for a cloned virtual machine, which has the unit of the original.
func (h *machine) hasOwnSetup(ctx context.Context) bool {
	return h.Etcd.IsForCluster() && h.has(ctx, addressOf(h.peerURLs()))
}

// inspect refreshes the host's report and clock offset.
func (h *machine) inspect(ctx context.Context) error {
	r := h.rollout
	before := h.rollout.Now()
	near := ""
	if members := r.seen.Listed(); len(members) > 0 {
		near = members[0].PeerURLs[0]
	}

	report, err := provision.Look.On(ctx, h, near)
	if err == nil {
		h.Report = report
		h.clockOffset = max(report.Time.Sub(r.Now()), 0) + min(report.Time.Sub(before), 0)
	}
	return err
}

// hostAt returns the host that has the given address, or nil if this process has not logged in to such a host.
func (r *Rollout) hostAt(ctx context.Context, address string) *machine {
	for _, h := range r.hosts {
		if address != "" && !ipaddress.IsLoopback(address) && h.has(ctx, address) {
			return h
		}
	}
	return nil
}

// reach logs in to a host, or reuses an existing login. The host must have the target's address: on an interface, because ssh to that
// address leads there, or because it has the data of the member at that address.
func (r *Rollout) reach(ctx context.Context, t remote.Target) (*machine, error) {
	if h := r.hostAt(ctx, t.Address); h != nil {
		return h, nil
	}

	h, err := r.logIn(ctx, t)

	// ssh need not lead from a host to itself. The local host comes last, because it may be a clone.
	isUnreachable := err != nil && !remote.IsLockedOut(err)
	if isUnreachable && r.hasMemberHere(ctx, t.Address) {
		h, err = r.local, nil
	}
	if err != nil {
		return nil, err
	}

	if t.Address != "" && !h.has(ctx, t.Address) {
		h.aliases = append(h.aliases, t.Address)
	}
	return h, nil
}

// hasMemberHere reports whether this host has the data of the member at an address. If that member answers although no etcd runs here,
// this host is a clone.
func (r *Rollout) hasMemberHere(ctx context.Context, address string) bool {
	if r.local == nil || !r.local.Has(ctx, address) {
		return false
	}

	m := r.seen.Member(quorum.ID(r.local.Etcd.Owner.Member))
	runsElsewhere := m != nil && m.Status != nil && !r.local.Etcd.IsRunning
	return !runsElsewhere
}

// logIn tries the ways to a target over ssh.
func (r *Rollout) logIn(ctx context.Context, t remote.Target) (h *machine, _ error) {
	t.Check = func(m *remote.Machine, destination remote.Destination) (err error) {
		if i := slices.IndexFunc(r.hosts, func(h *machine) bool { return h.Machine == m }); i >= 0 {
			h = r.hosts[i]
		} else {
			h = &machine{Machine: m, rollout: r}
			err = h.inspect(ctx)
		}

		if err != nil || t.Address == "" || h.has(ctx, t.Address) {
			return err
		}
		return h.CheckReached(ctx, destination, t.Address)
	}

	name := cmp.Or(t.Name, t.Typed.Host, t.Address)
	defer time.AfterFunc(3*time.Second, func() { r.Progress.Waiting("log in to " + name) }).Stop()

	_, err := r.Session.Reach(ctx, t)
	switch {
	case remote.IsLockedOut(err):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("cannot log in to %s: %w", name, err)
	case !slices.Contains(r.hosts, h):
		r.hosts = append(r.hosts, h)
	}
	return h, nil
}

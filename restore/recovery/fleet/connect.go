package fleet

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/restore/recovery"
)

// A login is an attempt to reach a host.
type login struct {
	recovery.Host // only Destination, Aliases and Named are set
	target        remote.Target
	machine       *remote.Machine
	conn          *hostConn // nil unless this login was the first to reach the machine
	refuses       bool      // whether sshd answered although the login failed
}

var errDeclaredGone = fail.WithHint(errors.New("the host was skipped, because --gone lists it as permanently lost"),
	"stop etcd on that host permanently, or remove the host from --gone")

// Connect logs in to the named hosts and to the hosts in --target. If there are none, it connects to the local host.
func (f *Fleet) Connect(ctx context.Context, named []string) error {
	var logins []*login
	add := func(destination string, aliases ...string) {
		d := f.Parse(destination)
		h := recovery.Host{Destination: destination, Aliases: append([]string{d.Host}, aliases...), Named: true}
		logins = append(logins, &login{Host: h, target: remote.Target{Typed: d}})
	}

	// Record the host names in a member's peer URLs as aliases of its host, because a new host may not know its own DNS name.
	for _, m := range f.Target {
		hosts := etcdclient.Hosts(m.PeerURLs...)
		add(cmp.Or(m.SSH, hosts[0]), hosts...)
	}
	for _, destination := range named {
		add(destination)
	}

	if len(logins) == 0 {
		name, err := os.Hostname()
		if err != nil {
			return err
		}
		add(name)
		logins[0].Named = false
	}

	return f.connect(ctx, logins)
}

// discover logs in to the additional hosts that the reports mention.
func (f *Fleet) discover(ctx context.Context, v *recovery.View) error {
	var logins []*login
	for _, address := range v.Undiscovered() {
		if v.IsGone(address) {
			f.unreachable = append(f.unreachable, &recovery.Unreachable{Addresses: withAddresses(ctx, address), Err: errDeclaredGone})
			continue
		}

		t := remote.Target{Address: address, Name: v.NameAt(address), Check: func(m *remote.Machine, dest remote.Destination) error {
			return checkName(ctx, m, dest, address)
		}}
		h := recovery.Host{Destination: address, Aliases: []string{address}}
		logins = append(logins, &login{Host: h, target: t})
	}
	return f.connect(ctx, logins)
}

// checkName verifies that ssh has reached the right host, if it connected by an etcd member's name instead of the member's
// address.
func checkName(ctx context.Context, m *remote.Machine, dest remote.Destination, address string) error {
	if dest.Host == address {
		return nil
	}

	report, err := provision.Look.On(ctx, runner{&hostConn{Machine: m}}, "")
	if err != nil {
		return err
	}
	return report.CheckReached(ctx, dest, address)
}

// connect runs the logins concurrently, and adds each host to f.hosts or f.unreachable.
func (f *Fleet) connect(ctx context.Context, logins []*login) (locked error) {
	var taken sync.Map // the set of machines that already have a connection
	for _, c := range f.hosts {
		taken.Store(c.Machine, true)
	}

	for i, err := range parallel(logins, func(l *login) error { return f.login(ctx, l, &taken) }) {
		switch l := logins[i]; {
		case remote.IsLockedOut(err):
			locked = err
		case err != nil:
			f.unreachable = append(f.unreachable, &recovery.Unreachable{
				Addresses: withAddresses(ctx, l.Aliases...), Named: l.Named, Refuses: l.refuses, Err: err,
			})
		case l.conn != nil:
			f.hosts = append(f.hosts, l.conn)
		}
	}

	// If several logins reached the same machine, keep their names as aliases.
	for _, l := range logins {
		for _, c := range f.hosts {
			if h := &c.report; l.conn == nil && l.machine == c.Machine {
				h.Aliases = slices.Concat(h.Aliases, l.Aliases)
				h.Named = h.Named || l.Named
			}
		}
	}

	return cmp.Or(context.Cause(ctx), locked)
}

// login connects to a host and fetches its first report. It skips the report if another login has reached the same machine.
func (f *Fleet) login(ctx context.Context, l *login, taken *sync.Map) (err error) {
	defer f.announce(l.Destination, "log in, and inspect the host")()

	l.machine, err = f.Reach(ctx, l.target)
	if err != nil {
		// Check whether sshd answers on the host. Do not try the member's name for this, because that name may resolve to a
		// different host.
		l.target.Name = ""
		l.refuses = f.HasSSHD != nil && slices.ContainsFunc(f.Ways(l.target), func(d remote.Destination) bool { return f.HasSSHD(ctx, d) })
		return err
	}

	if _, isTaken := taken.LoadOrStore(l.machine, true); isTaken {
		return nil
	}

	c := &hostConn{Machine: l.machine, report: l.Host, isConfigured: l.machine.IsHere && f.Configured != nil && f.Configured.IsHere}
	c.mayBeRetired = !l.Named && !l.machine.IsHere
	if err := f.fetchReport(ctx, c, recovery.Query{Prepare: true}); err != nil {
		return err
	}

	f.removeOldSpool(ctx, c)
	l.conn = c
	return nil
}

// announce reports what a host is doing, until the returned function is called.
func (f *Fleet) announce(host, what string) (done func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var announcing sync.WaitGroup
	announcing.Go(func() {
		for timer.Sleep(ctx, time.Second) == nil {
			f.Progress(host, what)
		}
	})

	return func() {
		cancel()
		announcing.Wait() // a late report could overwrite the question on a terminal
	}
}

// withAddresses returns the names of a host plus the IP addresses of its first name, so that duplicates can be detected.
func withAddresses(ctx context.Context, names ...string) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()

	addresses, _ := net.DefaultResolver.LookupHost(ctx, names[0]) // best effort: DNS may be down, too
	return slices.Concat(names, addresses)
}

package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	recovery.Host // its destination and aliases
	target        remote.Target
	machine       *remote.Machine
	connected     *connected // nil unless it was the first to reach its machine
	refuses       bool       // as in [recovery.Unreachable]
}

var errDeclaredGone = fail.WithHint(errors.New("the host was skipped, because --gone lists it as permanently lost"),
	"stop etcd on that host permanently, or remove the host from --gone")

// Connect logs in to the hosts that the user has named, and to those of the target. Without any, it begins with this host.
func (f *Fleet) Connect(ctx context.Context, named []string) error {
	var logins []*login
	add := func(destination string, aliases ...string) {
		d := f.Parse(destination)
		h := recovery.Host{Destination: destination, Aliases: append([]string{d.Host}, aliases...), Named: true}
		logins = append(logins, &login{Host: h, target: remote.Target{Typed: d}})
	}
	for _, m := range f.Target { // its peer URLs can have DNS names, which a new host does not know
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

// discover logs in to the hosts that the reports name.
func (f *Fleet) discover(ctx context.Context, v *recovery.View) error {
	var logins []*login
	for _, address := range v.Undiscovered() {
		if v.IsGone(address) {
			f.unreachable = append(f.unreachable, &recovery.Unreachable{Addresses: resolved(ctx, address), Err: errDeclaredGone})
			continue
		}
		t := remote.Target{Address: address, Name: v.NameAt(address), Check: func(m *remote.Machine, way remote.Destination) error {
			return checkName(ctx, m, way, address)
		}}
		h := recovery.Host{Destination: address, Aliases: []string{address}}
		logins = append(logins, &login{Host: h, target: t})
	}
	return f.connect(ctx, logins)
}

// checkName refuses a host that only has the name of a member. That name may mean another host to ssh, such as one of another cluster.
func checkName(ctx context.Context, m *remote.Machine, way remote.Destination, address string) error {
	if way.Host == address {
		return nil
	}
	report, err := provision.Look.On(ctx, runner{&connected{Machine: m}}, "")
	if err == nil && !report.Has(ctx, address) {
		err = fmt.Errorf("%s does not have the address %s", report.Name, address)
	}
	return err
}

func (f *Fleet) connect(ctx context.Context, logins []*login) (locked error) {
	var taken sync.Map // of the machines
	for _, c := range f.hosts {
		taken.Store(c.Machine, true)
	}
	for i, err := range each(logins, func(l *login) error { return f.login(ctx, l, &taken) }) {
		switch l := logins[i]; {
		case remote.IsLockedOut(err):
			locked = err
		case err != nil:
			f.unreachable = append(f.unreachable, &recovery.Unreachable{
				Addresses: resolved(ctx, l.Aliases...), Named: l.Named, Refuses: l.refuses, Err: err,
			})
		case l.connected != nil:
			f.hosts = append(f.hosts, l.connected)
		}
	}
	for _, l := range logins { // a further name of a host
		for _, c := range f.hosts {
			if h := &c.report; l.connected == nil && l.machine == c.Machine {
				h.Aliases, h.Named = slices.Concat(h.Aliases, l.Aliases), h.Named || l.Named
			}
		}
	}
	return cmp.Or(context.Cause(ctx), locked)
}

// login reaches a host, and gets its first report, unless another login has taken it.
func (f *Fleet) login(ctx context.Context, l *login, taken *sync.Map) (err error) {
	defer f.announce(l.Destination, "log in, and inspect the host")()
	if l.machine, err = f.Reach(ctx, l.target); err != nil {
		l.target.Name = "" // it may be that of another host
		l.refuses = f.HasSSHD != nil && slices.ContainsFunc(f.Ways(l.target), func(d remote.Destination) bool { return f.HasSSHD(ctx, d) })
		return err
	}
	if _, isTaken := taken.LoadOrStore(l.machine, true); isTaken {
		return nil
	}
	c := &connected{Machine: l.machine, report: l.Host, isConfigured: l.machine.IsHere && f.Configured != nil && f.Configured.IsHere}
	c.mayBeRetired = !l.Named && !l.machine.IsHere
	if err := f.report(ctx, c, recovery.Query{Prepare: true}); err != nil {
		return err
	}
	f.removeOldSpool(ctx, c)
	l.connected = c
	return nil
}

// announce reports what a host is doing, until the returned function is called.
func (f *Fleet) announce(host, what string) (done func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for timer.Sleep(ctx, time.Second) == nil {
			f.Progress(host, what)
		}
	}()
	return cancel
}

// resolved adds the addresses of a host's first name, so that the host counts once.
func resolved(ctx context.Context, names ...string) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupHost(ctx, names[0]) // DNS may be lost, too
	return slices.Concat(names, addresses)
}

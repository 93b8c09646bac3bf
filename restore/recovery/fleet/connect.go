package fleet

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/recovery"
)

// A login is an attempt to reach a host.
type login struct {
	recovery.Host                      // its destination and aliases
	ways          []remote.Destination // tried in turn

	connected *connected
	holder    remote.Holder
	refuses   bool // as in [recovery.Unreachable]
}

var errDeclaredGone = fail.WithHint(errors.New("the host was skipped, because --gone lists it as permanently lost"),
	"stop etcd on that host permanently, or remove the host from --gone")

// Connect logs in to the hosts that the user has named, and to those of the target. Without any, it begins with this host.
func (f *Fleet) Connect(ctx context.Context, named []string) error {
	var logins []*login
	add := func(destination string, aliases ...string) {
		d := remote.ParseDestination(destination)
		f.like.User, f.like.Port = cmp.Or(f.like.User, d.User), cmp.Or(f.like.Port, d.Port)
		logins = append(logins, &login{Host: recovery.Host{Destination: destination, Aliases: append([]string{d.Host}, aliases...), Named: true}, ways: []remote.Destination{d}})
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
		ways := slices.Compact([]remote.Destination{{User: f.like.User, Host: address}, {User: f.like.User, Host: address, Port: f.like.Port}})
		logins = append(logins, &login{Host: recovery.Host{Destination: address, Aliases: []string{address}}, ways: ways})
	}
	return f.connect(ctx, logins)
}

func (f *Fleet) connect(ctx context.Context, logins []*login) (locked error) {
	errs := each(logins, func(l *login) error { return f.login(ctx, l) })
	for i, l := range logins {
		switch {
		case errs[i] != nil:
			f.unreachable = append(f.unreachable, &recovery.Unreachable{
				Addresses: resolved(ctx, l.Aliases...), Named: l.Named, Refuses: l.refuses, Err: errs[i],
			})
		case l.connected != nil:
			f.hosts = append(f.hosts, l.connected)
		case !l.holder.IsOf(f.Holder):
			locked = fail.WithHint(fail.Unsafef("another etcdha is changing %s: %s", l.Destination, l.holder),
				"wait for that command to finish, and repeat this one; if it loses its connection, "+
					"the locks are released within 20 seconds")
		}
	}
	for _, l := range logins { // a host that this process has locked under another name
		for _, c := range f.hosts {
			if h := &c.report; l.connected == nil && l.holder.Destination == h.Destination {
				h.Aliases, h.Named = slices.Concat(h.Aliases, l.Aliases), h.Named || l.Named
			}
		}
	}
	return cmp.Or(context.Cause(ctx), locked)
}

// login locks a host, and gets its first report. If another connection has the lock, it only sets the holder.
func (f *Fleet) login(ctx context.Context, l *login) (err error) {
	defer f.announce(l.Destination, "log in, and inspect the host")()
	c := &connected{report: l.Host}
	for _, d := range l.ways {
		if d.Port == "" && f.IsHere(d.Host) {
			d = remote.Destination{}
			c.isConfigured = f.Configured != nil && f.Configured.IsHere
		}
		var failed error
		if c.Conn, failed = remote.Dial(ctx, d, f.Program); failed == nil {
			break
		}
		err = cmp.Or(err, failed)
	}
	if c.Conn == nil {
		l.refuses = f.HasSSHD != nil && slices.ContainsFunc(l.ways, func(d remote.Destination) bool { return f.HasSSHD(ctx, d) })
		return err
	}
	self := f.Holder
	self.Destination = l.Destination
	var isLocked bool
	if l.holder, isLocked, err = c.Lock(ctx, self); isLocked {
		err = f.report(ctx, c, recovery.Query{Prepare: true})
	}
	if isLocked && err == nil {
		f.removeOldSpool(ctx, c)
		l.connected = c
	} else {
		c.Close()
	}
	return err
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

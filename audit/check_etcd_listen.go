package audit

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// listener is a flag of etcd for its ports.
type listener struct {
	flag, unset string // with its default
	peer        bool
}

// listeners do not include --listen-metrics-urls: it serves only metrics and health, which installers rightly offer
// without TLS.
var listeners = []listener{
	{flag: "listen-client-urls", unset: "http://localhost:2379"},
	{flag: "listen-client-http-urls"},
	{flag: "listen-peer-urls", unset: "http://localhost:2380", peer: true},
}

// judgeListen reads the flags of etcd, because it may listen on more addresses than it advertises. The advertised ones are
// tried by etcd-tls.
func judgeListen(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}
	for _, c := range o.etcdProcesses(r) {
		if _, file := c.setting("config-file"); file { // etcd ignores all other settings beside a file
			continue
		}
		for _, l := range listeners {
			if value, set := c.setting(l.flag); set || c.config != nil {
				l.judge(o, r, c.node, etcdservers.Split(cmp.Or(value, l.unset)))
			} else {
				r.needs("etcd's environment variables on %s, which may set --%s: run etcdha there, as root", c.node, l.flag)
			}
		}
	}
}

func (l listener) judge(o *observation, r *Result, host string, urls []string) {
	how := "\n" + o.commands().Set("MEMBER", l.flag+"=URLS")
	exposed := slices.DeleteFunc(slices.Clone(urls), loopbackURL)
	for _, u := range exposed {
		if strings.HasPrefix(u, "http://") && !o.knownPlain(host, u) {
			r.fail("use https:// in --"+l.flag+", or a loopback address"+how, "etcd on %s listens without TLS at %s", host, u)
		}
	}
	if len(urls) == 0 || len(exposed) > 0 || !o.spread() || o.reachable(host, l.peer) {
		return
	}
	remedy := "add an https:// URL with the host's address to --" + l.flag + how
	if l.peer {
		r.fail(remedy, "etcd on %s listens for peers at %s only: members on other hosts cannot connect", host, strings.Join(urls, ",")).on(host)
	} else if !o.isManaged() { // k0s does so by design
		r.warn(remedy, "etcd on %s listens for clients at %s only: other hosts cannot use this member", host, strings.Join(urls, ","))
	}
}

func loopbackURL(u string) bool {
	return slices.ContainsFunc(etcdclient.Hosts(u), etcdclient.IsLoopback)
}

// etcdProcesses returns the processes of etcd, and reports settings that are not known.
func (o *observation) etcdProcesses(r *Result) []component {
	var found []component
	for _, c := range o.components {
		if c.name != etcdName {
			continue
		}
		found = append(found, c)
		if file, ok := c.setting("config-file"); ok {
			r.needs("the settings in etcd's configuration file %s on %s", file, c.node)
		}
	}
	if members := len(o.etcd.Listed()); len(found) < members {
		r.needs("the etcd command line from every host (found %d of %d)", len(found), members)
	}
	return found
}

// portsOn returns the advertised ports of the members of etcd on a host.
func (o *observation) portsOn(host string) []port {
	var found []port
	for i := range o.etcd.Members {
		m := &o.etcd.Members[i]
		for _, p := range o.etcdPorts {
			if p.member == m.Label() && o.placeOf(m) == host {
				found = append(found, p)
			}
		}
	}
	return found
}

// knownPlain reports whether etcd-tls has a finding for the port of a URL.
func (o *observation) knownPlain(host, listen string) bool {
	return slices.ContainsFunc(o.portsOn(host), func(p port) bool { return p.plain && portOf(p.url) == portOf(listen) })
}

func portOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Port()
}

// reachable reports whether a member on a host answers at an address for other hosts, as behind a proxy.
func (o *observation) reachable(host string, peer bool) bool {
	return slices.ContainsFunc(o.portsOn(host), func(p port) bool {
		return p.peer == peer && (p.plain || p.cert != nil) && !loopbackURL(p.url)
	})
}

// spread reports whether the members of etcd run on several hosts.
func (o *observation) spread() bool {
	members := o.etcd.Members
	for i := range members {
		if o.placeOf(&members[i]) != o.placeOf(&members[0]) {
			return true
		}
	}
	return false
}

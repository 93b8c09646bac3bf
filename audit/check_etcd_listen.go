package audit

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// listener describes one of etcd's --listen-*-urls flags.
type listener struct {
	flag, defaultURL string // the flag's name and its default value
	peer             bool
}

// listeners lists the etcd flags that judgeListen checks. It omits --listen-metrics-urls, because that port serves only
// metrics and health, which installers may safely expose without TLS.
var listeners = []listener{
	{flag: "listen-client-urls", defaultURL: "http://localhost:2379"},
	{flag: "listen-client-http-urls"},
	{flag: "listen-peer-urls", defaultURL: "http://localhost:2380", peer: true},
}

// judgeListen checks the addresses that etcd listens on. It reads etcd's flags, because etcd may listen on more
// addresses than it advertises. The etcd-tls check probes the advertised addresses.
func judgeListen(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	for _, c := range o.etcdProcesses(r) {
		if _, file := c.setting("config-file"); file { // with a configuration file, etcd ignores all other settings
			continue
		}

		for _, l := range listeners {
			if value, set := c.setting(l.flag); set || c.config != nil {
				l.judge(o, r, c.node, etcdservers.Split(cmp.Or(value, l.defaultURL)))
			} else {
				r.needs("etcd's environment variables on %s, which may set --%s: run etcdha there, as root", c.node, l.flag)
			}
		}
	}
}

func (l listener) judge(o *observation, r *Result, host string, urls []string) {
	how := o.commands().Set("MEMBER", l.flag+"=URLS")

	exposed := slices.DeleteFunc(slices.Clone(urls), isLoopbackURL)
	for _, u := range exposed {
		if strings.HasPrefix(u, "http://") && !o.isReportedPlain(host, u) {
			remedy := advice.Hintf("use https:// in --%s, or a loopback address\n%s", l.flag, how)
			r.fail(remedy, "etcd on %s listens without TLS at %s", host, u)
		}
	}

	loopbackOnly := len(urls) > 0 && len(exposed) == 0
	if !loopbackOnly || !o.etcdSpansHosts() || o.isReachable(host, l.peer) {
		return
	}

	remedy := advice.Hintf("add an https:// URL with the host's address to --%s\n%s", l.flag, how)
	if l.peer {
		r.fail(remedy, "etcd on %s listens for peers at %s only: members on other hosts cannot connect", host, strings.Join(urls, ",")).on(host)
	} else if !o.isManaged() { // k0s deliberately serves clients on loopback only
		r.warn(remedy, "etcd on %s listens for clients at %s only: other hosts cannot use this member", host, strings.Join(urls, ","))
	}
}

func isLoopbackURL(u string) bool {
	return slices.ContainsFunc(etcdclient.Hosts(u), ipaddress.IsLoopback)
}

// etcdProcesses returns the known etcd processes. If the settings of any member are unknown, it marks the check as not checked.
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
			if p.member == m.Label() && o.hostOf(m) == host {
				found = append(found, p)
			}
		}
	}
	return found
}

// isReportedPlain reports whether the etcd-tls check already reports that the port of a listen URL lacks TLS.
func (o *observation) isReportedPlain(host, listen string) bool {
	return slices.ContainsFunc(o.portsOn(host), func(p port) bool { return p.plain && portOf(p.url) == portOf(listen) })
}

func portOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Port()
}

// isReachable reports whether a member on host responds at a non-loopback address, for example through a proxy.
func (o *observation) isReachable(host string, peer bool) bool {
	return slices.ContainsFunc(o.portsOn(host), func(p port) bool {
		responded := p.plain || p.cert != nil
		return p.peer == peer && responded && !isLoopbackURL(p.url)
	})
}

// etcdSpansHosts reports whether the members of etcd run on several hosts.
func (o *observation) etcdSpansHosts() bool {
	members := o.etcd.Members
	for i := range members {
		if o.hostOf(&members[i]) != o.hostOf(&members[0]) {
			return true
		}
	}
	return false
}

package audit

import (
	"cmp"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership"
)

// hostInfo describes a host that runs part of the control plane.
type hostInfo struct {
	name string // the node name, or the address if the host is not a node
	zone string
	node *node // nil if the host is not a known Kubernetes node

	controlPlane bool // true if the host should or may run an apiserver, a controller manager and a scheduler
}

// hosts returns the control-plane nodes, followed by any other host that runs an apiserver, an etcd member or the only
// load balancer.
func (o *observation) hosts() []hostInfo {
	var all []hostInfo
	add := func(p hostInfo) {
		if !slices.ContainsFunc(all, func(other hostInfo) bool { return other.name == p.name }) {
			all = append(all, p)
		}
	}

	for i := range o.nodes {
		if n := &o.nodes[i]; n.controlPlane || o.hasServer(n.name) {
			add(hostInfo{n.name, n.zone, n, true})
		}
	}
	for _, s := range o.servers {
		add(hostInfo{name: s.host(), controlPlane: true})
	}

	if o.etcd != nil {
		for i := range o.etcd.Members {
			m := &o.etcd.Members[i]
			add(o.withNode(hostInfo{name: o.hostOf(m), zone: m.Zone, controlPlane: o.missing[kubernetes] != ""}))
		}
	}

	if host := o.endpointHost(); host != "" {
		add(o.withNode(hostInfo{name: host}))
	}

	return all
}

// withNode returns p with its node and zone filled in, if p is a Kubernetes node.
func (o *observation) withNode(p hostInfo) hostInfo {
	if i := slices.IndexFunc(o.nodes, func(n node) bool { return n.name == p.name }); i >= 0 {
		p.zone = o.nodes[i].zone
		p.node = &o.nodes[i]
	}
	return p
}

// host returns the host that an apiserver runs on.
func (s server) host() string {
	host, _, _ := net.SplitHostPort(s.address)
	return cmp.Or(s.node, host)
}

// hostOf returns the host that a member of etcd runs on.
func (o *observation) hostOf(m *membership.Member) string {
	if node := o.nodeOf(m); node != "" {
		return node
	}

	hosts := etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...)
	if len(hosts) == 0 {
		return m.Label()
	}
	if o.thisHost.name != "" && (ipaddress.IsLoopback(hosts[0]) || slices.Contains(o.thisHost.addresses, hosts[0])) {
		return o.thisHost.name
	}
	return hosts[0]
}

// loopbackMembers maps the loopback client URLs of the members on host to their member ids. It returns nil if there are
// no such URLs. With k0s, only the peer URL shows which host a member runs on.
func (o *observation) loopbackMembers(host string) map[string]uint64 {
	members := make(map[string]uint64)
	for _, m := range o.etcd.Listed() {
		for _, url := range m.ClientURLs {
			if isLoopbackURL(url) && o.hostOf(m) == host {
				members[url] = uint64(m.ID)
			}
		}
	}

	if len(members) == 0 {
		return nil
	}
	return members
}

// nodeOf returns the node that a member of etcd runs on, or "".
func (o *observation) nodeOf(m *membership.Member) string {
	for _, host := range etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...) {
		if node := o.nodeNamed(host); node != "" {
			return node
		}
	}
	return ""
}

// componentOn returns the instance of the named component on a node, or nil.
func (o *observation) componentOn(node, name string) *component {
	i := slices.IndexFunc(o.components, func(c component) bool { return c.node == node && c.name == name })
	if i < 0 {
		return nil
	}
	return &o.components[i]
}

// knowsComponents reports whether any component was found on a node, as a Pod or as a local process. If none was found,
// the components may just be hidden, for example by a systemd sandbox.
func (o *observation) knowsComponents(node string) bool {
	return slices.ContainsFunc(o.components, func(c component) bool { return c.node == node })
}

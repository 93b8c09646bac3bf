package audit

import (
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/loadbalancer"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership"
)

// endpointChecks are the checks of the shared API address, which all clients should use.
var endpointChecks = []Check{
	{ID: "endpoint-servers", Topic: topicAccess, judge: judgeEndpoint,
		Title: "every apiserver is reachable through the shared API address",
		Why:   "A load balancer with only one apiserver behind it provides no redundancy."},
	{ID: "endpoint-health", Topic: topicAccess, judge: judgeEndpointHealth,
		Title: "the shared API address routes only to apiservers that are ready",
		Why:   "If the load balancer does not notice a dead apiserver, some requests fail."},
	{ID: "endpoint-redundant", Topic: topicAccess, judge: judgeRedundant,
		Title: "the shared API address keeps working if its host fails",
		Why:   "If the only load balancer fails, no client can connect, even if all apiservers are running."},
	{ID: "endpoint-certificate", Topic: topicAccess, judge: judgeEndpointCertificate,
		Title: "every apiserver's certificate is valid for the shared API address",
		Why: "Clients reject a certificate that does not include the shared API address. " +
			"The error appears only when the load balancer selects that apiserver."},
}

// hasEndpoint reports whether a shared API address is known. If not, it marks the check as not checked.
func (o *observation) hasEndpoint(r *Result) bool {
	if o.lacks(r, kubernetes) {
		return false
	}
	if o.endpoint == nil {
		r.needs("a shared address for all apiservers: none was found in kubeadm's configuration or a kubeconfig")
		return false
	}
	return true
}

func judgeEndpoint(o *observation, r *Result) {
	if !o.hasEndpoint(r) {
		return
	}

	e := o.endpoint
	if node := o.endpointNode(); node != "" {
		r.fail(endpointRemedy, "%s (from %s) points only to node %s: this address stops working if that node fails", e.address,
			e.source, node).on(node)
		return
	}

	// Count only working apiservers, because a good load balancer does not route to broken apiservers.
	reachable := 0
	var hidden []server // working apiservers that never answered at the shared address
	for _, s := range o.servers {
		if !o.works(s) {
			continue
		}
		reachable++
		if s.cert != nil && !slices.ContainsFunc(e.certs, s.cert.Equal) {
			hidden = append(hidden, s)
		}
	}

	switch {
	case e.servers == 0 && o.noDirectAccess():
		r.needs(directConnection)
	case e.servers == 0:
		r.down(advice.Prose("check that the load balancer is running and can reach the apiservers"),
			"no apiserver is responding at %s (from %s): %v", e.address,
			e.source, e.err).on(e.address)
	case reachable < 2 || e.servers >= reachable:
	// All connections showed the same certificate. This usually does not tell how many apiservers are behind the shared
	// address. It does tell if the address is on a host that runs no apiserver, because such an address must belong to a
	// load balancer.
	case e.servers == 1 && (len(hidden) != reachable-1 || o.endpointHost() == ""):
		r.needs("a response from a second apiserver: all %d connections to %s showed the same certificate. "+
			"This happens with a virtual IP, with a load balancer that has only one backend, or with a load balancer that terminates TLS",
			e.dialed, e.address)
	case len(hidden) == reachable-e.servers:
		for _, s := range hidden {
			r.warn(advice.Prose("add this apiserver to the load balancer, or check why the load balancer cannot reach it"),
				"the apiserver at %s is not reachable through %s", s.label(), e.address).on(s.host())
		}
	default: // some apiservers share a certificate, so the missing apiservers cannot be named
		r.warn(advice.Prose("add the other apiservers to the load balancer"),
			"%d of %d apiservers are reachable through %s", e.servers, reachable, e.address)
	}
}

// endpointNode returns the apiserver host that the shared API address points to. It returns "" if the address does not
// belong to a single apiserver.
func (o *observation) endpointNode() string { return o.endpointOf(o.serverAt) }

// endpointHost returns the single known host that the shared API address points to, or "". The host need not run an apiserver.
func (o *observation) endpointHost() string { return o.endpointOf(o.ownerOf) }

// endpointOf returns the host that owns all IP addresses of the shared API address. The function hostAt looks up the owner
// of one IP address. endpointOf returns "" if no single host owns them all, or if one of them is a virtual IP.
func (o *observation) endpointOf(hostAt func(address string) string) string {
	if o.endpoint == nil {
		return ""
	}

	var found string
	// Several addresses can belong to the same node, for example an IPv4 and an IPv6 address.
	for i, address := range o.endpoint.addresses() {
		host := hostAt(address)
		differs := i > 0 && host != found
		if host == "" || differs || len(o.virtualIPs[address]) > 0 {
			return ""
		}
		found = host
	}

	return found
}

// addresses returns the non-loopback IP addresses of the endpoint. If there are none, it returns the host name.
func (e *endpoint) addresses() []string {
	// On this host, /etc/hosts may map the endpoint's name to a loopback address.
	addresses := slices.DeleteFunc(slices.Clone(e.resolved), ipaddress.IsLoopback)
	if len(addresses) == 0 {
		host, _, _ := net.SplitHostPort(e.address)
		addresses = []string{host}
	}
	return addresses
}

// ownerOf returns the host that an address belongs to, or "" if it is unknown.
func (o *observation) ownerOf(address string) string {
	if host := o.serverAt(address); host != "" {
		return host
	}

	if o.etcd != nil {
		has := func(m membership.Member) bool {
			return slices.Contains(etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...), address)
		}
		if i := slices.IndexFunc(o.etcd.Members, has); i >= 0 && !ipaddress.IsLoopback(address) {
			return o.hostOf(&o.etcd.Members[i])
		}
	}

	return o.nodeAt(address)
}

func judgeEndpointHealth(o *observation, r *Result) {
	if !o.hasEndpoint(r) {
		return
	}

	e := o.endpoint
	switch {
	case e.servers == 0: // the endpoint-servers check reports this case
		r.needs("a response from an apiserver at %s", e.address)
	case e.unhealthy > 0:
		r.down(loadbalancer.HealthRemedy, "%d of %d connections to %s failed or reached an apiserver that is not ready",
			e.unhealthy, e.dialed, e.address)
	case !o.anyServerDown():
		r.needs("a failed apiserver: the load balancer's health check cannot be tested while all apiservers are ready")
	}
}

// anyServerDown reports whether any apiserver is down. This includes apiservers that have been down so long that the
// Service default/kubernetes no longer lists them.
func (o *observation) anyServerDown() bool {
	if !o.noDirectAccess() && slices.ContainsFunc(o.servers, func(s server) bool { return s.err != nil }) {
		return true
	}
	return !o.hasServer("") && slices.ContainsFunc(o.controlPlane(), func(n node) bool { return !o.hasServer(n.name) })
}

const sharedAddressNote = "a shared address for all apiservers"

// judgeRedundant checks that the shared API address survives the loss of a host. It fails if the address belongs to a
// single known host. It recognizes a virtual IP by the keepalived or kube-vip instances that manage it.
func judgeRedundant(o *observation, r *Result) {
	if !o.hasEndpoint(r) {
		return
	}

	e := o.endpoint
	addresses := o.endpoint.addresses()
	vipHosts := o.virtualIPs[addresses[0]]
	switch host := o.endpointHost(); {
	case o.endpointNode() != "": // the endpoint-servers check reports this case
		r.needs(sharedAddressNote)
	case host != "":
		remedy := advice.Prose("run a second load balancer on another host, and share a virtual IP between them " +
			"(for example, with keepalived): docs/loadbalancer.md")
		r.fail(remedy, "%s (from %s) points only to host %s: no client can connect if that host fails", e.address, e.source, host)
	// The address is redundant. If a host fails, clients try the next IP address, or another host takes over the virtual
	// IP.
	case len(addresses) > 1 || len(vipHosts) > 1:
	case net.ParseIP(addresses[0]) == nil:
		r.needs("the address that %s resolves to on other hosts: on this host, the name is unknown or resolves to a local address",
			addresses[0])
	case len(vipHosts) == 1:
		r.needs("a second host that can take over %s: only %s is known to manage this address. Run etcdha on the other hosts",
			addresses[0], vipHosts[0])
	default:
		r.needs("your confirmation: pass --skip %s=REASON if another host can take over the address %s", r.ID, e.address)
	}
}

func judgeEndpointCertificate(o *observation, r *Result) {
	if !o.hasEndpoint(r) {
		return
	}

	host, _, err := net.SplitHostPort(o.endpoint.address)
	if err != nil {
		r.needs("a shared API address of the form HOST:PORT (found %s)", o.endpoint.address)
		return
	}
	if o.endpointNode() != "" { // the endpoint-servers check reports this case
		r.needs(sharedAddressNote)
		return
	}

	// If the load balancer terminates TLS, clients see only the load balancer's certificate.
	if o.terminatesTLS() {
		for _, cert := range o.endpoint.certs {
			if cert.VerifyHostname(host) != nil {
				remedy := advice.Hintf("give the load balancer a certificate for %s", host)
				r.fail(remedy, "the load balancer's certificate is not valid for %s", host)
			}
		}
		return
	}

	for _, s := range o.servers {
		if s.cert == nil {
			r.needs("the certificate of the apiserver at %s", s.label())
		} else if err := s.cert.VerifyHostname(host); err != nil {
			r.fail(loadbalancer.CertificateRemedy(host), "the certificate of the apiserver at %s is not valid for %s", s.label(), host)
		}
	}
}

// terminatesTLS reports whether the load balancer terminates TLS, which is the case if none of its certificates belongs
// to an apiserver.
func (o *observation) terminatesTLS() bool {
	shown := func(s server) bool { return s.cert != nil && slices.ContainsFunc(o.endpoint.certs, s.cert.Equal) }
	return !o.noDirectAccess() && len(o.endpoint.certs) > 0 && !slices.ContainsFunc(o.servers, shown)
}

package audit

import (
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/loadbalancer"
	"github.com/etcdha/etcdha/membership"
)

// endpointChecks are about the address that all clients are told to use.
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
		Why: "Clients reject a certificate that does not include the shared API address. The error appears only when the load balancer " +
			"selects that apiserver."},
}

// hasEndpoint reports whether there is an address for all clients, or that the check cannot be made.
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
	reachable := 0 // a good load balancer leaves the others out
	var hidden []server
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
	case e.servers == 0 && o.distant():
		r.needs(direct)
	case e.servers == 0:
		r.down("check that the load balancer is running and can reach the apiservers",
			"no apiserver is responding at %s (from %s): %v", e.address,
			e.source, e.err).on(e.address)
	case reachable < 2 || e.servers >= reachable:
	case e.servers == 1 && (len(hidden) != reachable-1 || o.endpointHost() == ""): // a host without an apiserver has a load balancer
		r.needs("a response from a second apiserver: all %d connections to %s showed the same certificate. This happens with a virtual "+
			"IP, with a load balancer that has only one backend, or with a load balancer that terminates TLS", e.dialed, e.address)
	case len(hidden) == reachable-e.servers:
		for _, s := range hidden {
			r.warn("add this apiserver to the load balancer, or check why the load balancer cannot reach it",
				"the apiserver at %s is not reachable through %s", s.label(), e.address).on(s.place())
		}
	default: // apiservers with the same certificate
		r.warn("add the other apiservers to the load balancer", "%d of %d apiservers are reachable through %s", e.servers, reachable,
			e.address)
	}
}

// endpointNode returns the host to which the common address belongs, or "" if it is not that of one apiserver.
func (o *observation) endpointNode() string { return o.endpointOf(o.serverAt) }

// endpointHost returns the only known host that has the common address, or "". It may have no apiserver.
func (o *observation) endpointHost() string { return o.endpointOf(o.ownerOf) }

func (o *observation) endpointOf(hostAt func(address string) string) string {
	if o.endpoint == nil {
		return ""
	}
	var found string
	for i, address := range o.endpoint.addresses() { // a node may have an address of each family
		host := hostAt(address)
		if host == "" || i > 0 && host != found || len(o.virtual[address]) > 0 {
			return ""
		}
		found = host
	}
	return found
}

// addresses returns the IP addresses of the endpoint, or its name if it has none.
func (e *endpoint) addresses() []string {
	addresses := slices.DeleteFunc(slices.Clone(e.resolved), etcdclient.IsLoopback) // /etc/hosts may say so for this host
	if len(addresses) == 0 {
		host, _, _ := net.SplitHostPort(e.address)
		addresses = []string{host}
	}
	return addresses
}

// ownerOf returns the host that has an address for itself, or "".
func (o *observation) ownerOf(address string) string {
	if host := o.serverAt(address); host != "" {
		return host
	}
	if o.etcd != nil {
		has := func(m membership.Member) bool {
			return slices.Contains(etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...), address)
		}
		if i := slices.IndexFunc(o.etcd.Members, has); i >= 0 && !etcdclient.IsLoopback(address) {
			return o.placeOf(&o.etcd.Members[i])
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
	case e.servers == 0: // reported by endpoint-servers
		r.needs("a response from an apiserver at %s", e.address)
	case e.unhealthy > 0:
		r.down(loadbalancer.HealthRemedy, "%d of %d connections to %s failed or reached an apiserver that is not ready", e.unhealthy, e.dialed, e.address)
	case !o.lostServer():
		r.needs("a failed apiserver: the load balancer's health check cannot be tested while all apiservers are ready")
	}
}

// lostServer reports whether an apiserver is down. One that has been down for some time is no longer in default/kubernetes.
func (o *observation) lostServer() bool {
	return !o.distant() && slices.ContainsFunc(o.servers, func(s server) bool { return s.err != nil }) ||
		!o.serves("") && slices.ContainsFunc(o.controlPlane(), func(n node) bool { return !o.serves(n.name) })
}

const commonOnly = "a shared address for all apiservers"

// judgeRedundant recognises a single host by its other addresses, and a virtual IP by the programs that move it.
func judgeRedundant(o *observation, r *Result) {
	if !o.hasEndpoint(r) {
		return
	}
	e, addresses := o.endpoint, o.endpoint.addresses()
	movers := o.virtual[addresses[0]]
	switch host := o.endpointHost(); {
	case o.endpointNode() != "": // reported by endpoint-servers
		r.needs(commonOnly)
	case host != "":
		r.fail("run a second load balancer on another host, and share a virtual IP between them (for example, with keepalived): "+
			"docs/loadbalancer.md",
			"%s (from %s) points only to host %s: no client can connect if that host fails", e.address, e.source, host)
	case len(addresses) > 1 || len(movers) > 1: // clients try all addresses
	case net.ParseIP(addresses[0]) == nil:
		r.needs("the address that %s resolves to on other hosts: on this host, the name is unknown or resolves to a local address",
			addresses[0])
	case len(movers) == 1:
		r.needs("a second host that can take over %s: only %s is known to manage this address. Run etcdha on the other hosts",
			addresses[0], movers[0])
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
	if o.endpointNode() != "" { // reported by endpoint-servers
		r.needs(commonOnly)
		return
	}
	if o.endsTLS() { // clients see no other certificate
		for _, cert := range o.endpoint.certs {
			if cert.VerifyHostname(host) != nil {
				r.fail("give the load balancer a certificate for "+host, "the load balancer's certificate is not valid for %s", host)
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

// endsTLS reports whether the common address shows certificates that no apiserver has.
func (o *observation) endsTLS() bool {
	shown := func(s server) bool { return s.cert != nil && slices.ContainsFunc(o.endpoint.certs, s.cert.Equal) }
	return !o.distant() && len(o.endpoint.certs) > 0 && !slices.ContainsFunc(o.servers, shown)
}

package audit

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// judgeCertificateNames checks that etcd's certificates are valid for every address in use. These are the advertised
// addresses, and the addresses in each apiserver's --etcd-servers, such as 127.0.0.1.
func judgeCertificateNames(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	var advertised []string
	for _, p := range o.etcdPorts {
		for _, host := range etcdclient.Hosts(p.url) {
			p.judgeName(o, r, host, "")
			if !p.peer {
				advertised = append(advertised, host)
			}
		}
	}

	for _, c := range o.instancesOf(r, apiserverName) {
		value, _ := c.flag("etcd-servers")
		secure := slices.DeleteFunc(etcdservers.Split(value), func(u string) bool { return !strings.HasPrefix(u, "https://") })
		for _, host := range etcdclient.Hosts(secure...) {
			if slices.Contains(advertised, host) && !ipaddress.IsLoopback(host) {
				continue
			}

			node := c.node
			if !ipaddress.IsLoopback(host) {
				node = o.nodeNamed(host)
			}

			ports := o.portsOn(node)
			i := slices.IndexFunc(ports, func(p port) bool { return !p.peer }) // a member has one certificate for all clients
			if i < 0 {
				r.needs("to know which member has the address %s (used by kube-apiserver on %s)", host, c.node)
				continue
			}

			ports[i].judgeName(o, r, host, ", which kube-apiserver on "+c.node+" uses")
		}
	}
}

// judgeName checks that the certificate of port p is valid for the given host name or address. clientNote says which client
// connects to that name or address. judgeName appends it to the text of the finding. It may be empty.
func (p port) judgeName(o *observation, r *Result, host, clientNote string) {
	names := "serverCertSANs"
	file := "server"
	phase := "etcd-server"
	if p.peer {
		names = "peerCertSANs"
		file = "peer"
		phase = "etcd-peer"
	}

	switch {
	case p.plain: // the etcd-tls check reports ports without TLS
	case p.cert == nil:
		r.needs("the certificate of %s at %s", p.member, p.url)
	case p.cert.VerifyHostname(host) != nil:
		remedy := advice.Hintf("issue a certificate that is also valid for %s, and restart etcd: %s\n"+
			"with kubeadm: add the address to etcd.local.%s in kubeadm's configuration. Remove etcd/%s.crt and etcd/%s.key, then: %s",
			host, o.commands().Restart(), names, file, file, advice.Commandf("kubeadm init phase certs %s --config FILE", phase))
		r.fail(remedy,
			"the certificate of %s at %s is not valid for %s%s", p.member, p.url, host, clientNote)
	}
}

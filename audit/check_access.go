package audit

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/status"
)

const topicAccess = "API access"

var accessChecks = []Check{
	{ID: "apiservers-ready", Topic: topicAccess, judge: judgeServersReady,
		Title: "every apiserver is ready",
		Why:   "If an apiserver is not ready, requests to it fail, and the other apiservers have to carry its load."},
	{ID: "webhooks", Topic: topicAccess, judge: judgeWebhooks,
		Title: "every admission webhook that can reject requests is responding",
		Why: "While such a webhook is down, all matching requests fail. " +
			"If the webhook matches all objects, nodes and leaders also cannot renew their leases."},
	{ID: "api-endpoint", Topic: topicAccess, judge: judgeClients,
		Title: "kubeconfigs use an API address that keeps working if a node fails",
		Why: "A kubeconfig with the address of one apiserver stops working when that node fails, " +
			"even if the other apiservers are still running."},
	{ID: "kubelet-endpoint", Topic: topicAccess, judge: judgeKubelets,
		Title: "every kubelet uses an API address that keeps working if another node fails",
		Why:   "If a kubelet cannot reach its apiserver, the node becomes NotReady. After five minutes, the node's Pods are evicted."},
	{ID: "apiserver-certificates", Topic: topicAccess, judge: judgeServerCertificates,
		Title: "no apiserver certificate expires within 30 days",
		Why:   "With an expired certificate, no client can connect."},
	{ID: "client-certificates", Topic: topicAccess, judge: judgeCredentials,
		Title: "no component's client certificate expires within 30 days",
		Why: "Components with expired certificates cannot connect to the apiserver or to etcd. " +
			"kubeadm's certificates are valid for a year, and all expire on the same day."},
}

// serverCauses lists the checks whose findings can explain why an apiserver is down.
var serverCauses = []string{
	"etcd-cluster", "nodes-ready", "ca-certificates", "encryption-keys", "apiserver-certificates", "client-certificates",
	"etcd-certificates", "etcd-certificate-names", "etcd-servers", "etcd-quorum", "etcd-alarms", "webhooks",
}

func judgeServersReady(o *observation, r *Result) {
	if o.apiErr != nil {
		r.down(advice.Prose("check that kube-apiserver is running on the control-plane nodes, and that this host can reach it"), "%v",
			o.apiErr).because(serverCauses...)
		return
	}
	if o.lacks(r, kubernetes) {
		return
	}

	remedy := advice.Prose("check the kube-apiserver log on that node")
	if len(o.controlPlane()) == 0 {
		o.needsServers(r)
	}

	if o.noDirectAccess() && len(o.servers) > 0 {
		r.needs(directConnection)
	} else {
		for _, s := range o.servers {
			if s.err != nil {
				r.down(remedy, "the apiserver at %s is not ready: %v", s.label(), s.err).on(s.host()).because(serverCauses...)
			}
		}
	}

	// An apiserver that shuts down cleanly removes its address from the Service, so look for nodes that are not listed.
	for _, n := range o.controlPlane() {
		switch {
		case o.hasServer(n.name):
		case o.hasServer(""):
			r.needs("the address of the apiserver on %s: the Service default/kubernetes lists an address that matches no Node", n.name)
		default:
			r.down(remedy, "the Service default/kubernetes lists no apiserver on %s", n.name).on(n.name).because(serverCauses...)
		}
	}
}

// needsServers marks the check as not checked if no apiserver is known.
func (o *observation) needsServers(r *Result) {
	if len(o.servers) == 0 {
		r.needs("the apiserver addresses: the Service default/kubernetes lists none")
	}
}

// directConnection is the note for a check that cannot run because the API is reachable only through a proxy or a load balancer.
const directConnection = "a direct connection to the apiservers: run etcdha on a control-plane node"

// label returns the address of the apiserver, with the name of its node if that is known.
func (s server) label() string {
	if s.node == "" {
		return s.address
	}
	return fmt.Sprintf("%s (%s)", s.address, s.node)
}

// localClients lists the programs that may safely use the apiserver on their own control-plane node. If that apiserver
// fails, a controller manager and a scheduler on another node take over.
var localClients = []string{kubeletName, controllerName, schedulerName}

func judgeClients(o *observation, r *Result) {
	if o.lacks(r, kubernetes) {
		return
	}

	others := slices.DeleteFunc(slices.Clone(o.clients), client.isKubelet)
	if len(others) == 0 {
		r.needs("kubeconfigs: run etcdha on a node, or pass --kubeconfig")
		return
	}

	o.judgeAddresses(r, others)
}

func judgeKubelets(o *observation, r *Result) {
	if o.lacks(r, kubernetes) {
		return
	}

	o.judgeAddresses(r, slices.DeleteFunc(slices.Clone(o.clients), func(c client) bool { return !c.isKubelet() }))
	o.needsKubelets(r)
}

func (c client) isKubelet() bool { return c.name == kubeletName }

// judgeAddresses adds a finding for each client that can reach only one apiserver. The [localClients] are exempt if
// they use the apiserver of their own node.
func (o *observation) judgeAddresses(r *Result, clients []client) {
	for _, c := range clients {
		at := o.onlyServer(c)
		if at == "" || c.usesOwnServer(at) {
			continue
		}

		if o.mayBeBalancer() && at == o.servers[0].host() {
			r.needs(
				"proof that %s is a load balancer: the Service default/kubernetes lists only this address, and the address does not belong to any node",
				at)
			continue
		}

		add := r.fail
		if len(o.servers) == 1 { // with a single apiserver, no other address would help
			add = r.warn
		}
		add(c.remedy(o), "%s uses https://%s, which reaches only the apiserver on %s", c.label(), c.server,
			at).on(at).because("endpoint-servers")
	}
}

// mayBeBalancer reports whether the only known apiserver address may belong to a load balancer, as in managed clusters.
func (o *observation) mayBeBalancer() bool { return len(o.servers) == 1 && o.servers[0].node == "" }

// needsKubelets marks the check as not checked unless the kubeconfig of every kubelet was read. A kubelet's kubeconfig
// can be read only on its own host.
func (o *observation) needsKubelets(r *Result) {
	var seen []string
	for _, n := range o.nodes {
		if slices.ContainsFunc(o.clients, func(c client) bool { return c.isKubelet() && c.node == n.name }) {
			seen = append(seen, n.name)
		}
	}

	if len(seen) < len(o.nodes) {
		r.needs("every kubelet's kubeconfig: run etcdha on each node. Nodes checked so far: %d of %d%s", len(seen),
			len(o.nodes), strings.TrimSuffix(": "+strings.Join(seen, ", "), ": "))
	}
}

// usesOwnServer reports whether c is one of the [localClients] and uses the apiserver on its own node. The caller has found
// that c can reach only one apiserver, which runs on serverHost.
func (c client) usesOwnServer(serverHost string) bool {
	return serverHost == c.node && slices.Contains(localClients, c.name)
}

// onlyServer returns the host of the only apiserver that a client can reach, or "" if there may be several.
func (o *observation) onlyServer(c client) string {
	// For the shared API address, use the IP addresses that the audit has already resolved.
	if o.endpoint != nil && c.server == o.endpoint.address {
		return o.endpointNode()
	}
	host, _, _ := net.SplitHostPort(c.server)
	return o.serverAt(host)
}

// serverAt returns the host of the apiserver that an IP address or host name points to. It returns "" if the address
// does not belong to a single apiserver. The host need not be a Kubernetes node.
func (o *observation) serverAt(host string) string {
	name := o.nodeNamed(host)
	if slices.ContainsFunc(o.nodes, func(n node) bool { return n.name == name && (n.controlPlane || o.hasServer(name)) }) {
		return name
	}

	for _, s := range o.servers {
		if address, _, _ := net.SplitHostPort(s.address); address == host {
			return s.host()
		}
	}
	return ""
}

// hasServer reports whether an apiserver is listed for a node. The empty name matches any apiserver whose node is unknown.
func (o *observation) hasServer(node string) bool {
	return slices.ContainsFunc(o.servers, func(s server) bool { return s.node == node })
}

// hasReadyServer reports whether a node has an apiserver that is ready.
func (o *observation) hasReadyServer(node string) bool {
	return slices.ContainsFunc(o.servers, func(s server) bool { return s.node == node && s.err == nil })
}

func (c client) label() string {
	if c.node == "" {
		return c.name
	}
	return c.name + " on " + c.node
}

var endpointRemedy = advice.Hintf("put a load balancer (%s) or a virtual IP in front of all apiservers",
	advice.Command("etcdha loadbalancer --render haproxy"))

// remedy returns how the kubeconfig of a client has to be changed.
func (c client) remedy(o *observation) advice.Hint {
	if o.endpoint == nil || o.endpointNode() != "" {
		return advice.Hintf("%s, and use its address in %s", endpointRemedy, c.file)
	}

	change := advice.Hintf("in %s: server: https://%s", c.file, o.endpoint.address)
	switch c.name {
	case kubeletName:
		return advice.Hintf("%s\nthen: %s", change, advice.Command("systemctl restart kubelet"))
	case proxyName:
		return advice.Hintf("%s\nthen: %s", change, advice.Command("kubectl -n kube-system rollout restart daemonset kube-proxy"))
	case controllerName, schedulerName:
		return advice.Hintf("%s\nthen restart %s", change, c.name)
	}
	return change
}

func judgeServerCertificates(o *observation, r *Result) {
	if o.lacks(r, kubernetes) {
		return
	}

	o.needsServers(r)
	for _, s := range o.servers {
		if s.cert == nil {
			r.needs("the certificate of the apiserver at %s", s.label())
			continue
		}
		judgeExpiry(o, r, s.host(), s.cert, "the certificate of the apiserver at "+s.label(),
			advice.Hintf("%s, then restart kube-apiserver", advice.Command("kubeadm certs renew apiserver")))
	}
}

// judgeExpiry adds a finding if a certificate has expired or expires soon. It uses the same thresholds as the daemon's alerts.
func judgeExpiry(o *observation, r *Result, host string, cert *x509.Certificate, name string, remedy advice.Hint) {
	expires := cert.NotAfter
	remedy = o.renewal(remedy)

	var f *Finding
	switch level := (status.Certificate{Name: name, Expires: expires}).Level(o.at); {
	case !expires.After(o.at):
		f = r.down(remedy, "%s expired on %s", name, status.Date(expires))
	case level == status.Danger:
		f = r.fail(remedy, "%s expires on %s", name, status.Date(expires))
	case level == status.Warning:
		f = r.warn(remedy, "%s expires on %s", name, status.Date(expires))
	}

	if f != nil {
		f.on(host)
	}
}

// renewalOfEtcd returns instructions for renewing a certificate of etcd or of an etcd client.
func (o *observation) renewalOfEtcd(cert *x509.Certificate) advice.Hint {
	if own := o.commands().Renewal(); !own.IsZero() {
		return own
	}
	if cert.NotAfter.After(o.at) {
		return installer.Renew.Hint()
	}
	return installer.RenewExpired
}

// serverOf returns the HOST:PORT of a server URL. The default port is 443.
func serverOf(url string) string {
	if _, rest, ok := strings.Cut(url, "://"); ok {
		url = rest
	}

	address, _, _ := strings.Cut(url, "/")
	if _, _, err := net.SplitHostPort(address); err != nil {
		return net.JoinHostPort(strings.Trim(cmp.Or(address, "localhost"), "[]"), "443")
	}
	return address
}

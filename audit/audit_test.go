package audit

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

var now = time.Date(2026, 12, 21, 3, 0, 0, 0, time.UTC)

// sound returns the observation of a control plane without a finding: three nodes with stacked etcd behind a load
// balancer.
func sound(t *testing.T) *observation {
	o := &observation{at: now, missing: make(map[part]string)}
	for i, zone := range []string{"a", "b", "c"} {
		name, address := fmt.Sprintf("cp-%d", i+1), fmt.Sprintf("192.0.2.%d", i+1)
		o.nodes = append(o.nodes, node{
			name:         name,
			addresses:    []string{address},
			controlPlane: true,
			tainted:      true,
			ready:        true,
			zone:         zone,
			kubelet:      "v1.36.3",
		})
		o.components = append(o.components,
			component{
				name:       apiserverName,
				node:       name,
				version:    "v1.36.3",
				state:      Up,
				encryption: "aescbc",
				args: []string{"--advertise-address=" + address, "--etcd-servers=https://127.0.0.1:2379",
					"--etcd-cafile=/ca.crt", "--encryption-provider-config=/enc.yaml"},
			},
			component{name: controllerName, node: name, version: "v1.36.3", state: Up, args: []string{"--leader-elect=true"}},
			component{name: schedulerName, node: name, version: "v1.36.3", state: Up, args: []string{"--leader-elect=true"}})
		o.servers = append(o.servers, server{
			address: address + ":6443",
			node:    name,
			cert:    certificate(365*day, "api.example.com"),
			keys:    keyring{accounts: []string{"k1"}, encryption: "sha256:1"},
		})
		o.clients = append(o.clients, client{name: "kubelet", file: "/etc/kubernetes/kubelet.conf", node: name, server: address + ":6443"})
	}
	o.nodes = append(o.nodes, node{name: "worker-1", addresses: []string{"192.0.2.9"}, ready: true, kubelet: "v1.34.1"})
	o.clients = append(o.clients, client{
		name:   "kubelet",
		file:   "/etc/kubernetes/kubelet.conf",
		node:   "worker-1",
		server: "api.example.com:6443",
	},
		client{name: yourKubectl, file: "/root/.kube/config", server: "api.example.com:6443"})

	o.endpoint = &endpoint{
		address:  "api.example.com:6443",
		source:   "kubeadm's configuration",
		resolved: []string{"192.0.2.100"},
		dialed:   20,
		servers:  3,
	}
	o.virtualIPs = map[string][]string{"192.0.2.100": {"cp-1", "cp-2", "cp-3"}}
	o.schedules = []schedule{{name: "CronJob kube-system/etcd-backup"}}
	for i := 0; i < 9; i += 3 {
		o.components[i].credentials = []credential{{"/pki/apiserver-etcd-client.crt", certificate(365*day, "")}}
		o.components[i].authorities = []credential{authority("kubernetes", 3650*day), authority("etcd-ca", 3650*day)}
	}

	for _, name := range electedComponents {
		o.leases = append(o.leases, lease{
			component: name,
			holder:    "cp-1",
			renewed:   now.Add(-time.Second),
			created:   now.Add(-100 * day),
			changes:   7,
			duration:  15 * time.Second,
		})
	}

	for _, n := range o.nodes[:3] {
		o.components = append(o.components, component{
			name:    etcdName,
			node:    n.name,
			version: "3.6.16-0",
			state:   Up,
			config:  []string{},
			args: []string{
				"--feature-gates=InitialCorruptCheck=true", "--listen-client-urls=https://127.0.0.1:2379,https://" + n.addresses[0] + ":2379",
				"--listen-peer-urls=https://" + n.addresses[0] + ":2380", "--listen-metrics-urls=http://0.0.0.0:2381",
			},
		})
	}
	o.watch(t, "m1 leader\nm2\nm3")

	o.disks = []disk{
		{"m1", 4 * time.Millisecond, 2 * time.Millisecond},
		{"m2", 4 * time.Millisecond, 2 * time.Millisecond},
		{"m3", 5 * time.Millisecond, 0},
	}
	o.stores = []store{bucket(status.Backup{ID: "b1", Started: now.Add(-2 * time.Hour), Rung: status.Rehearsed})}
	o.stores[0].lastRecovery = status.Record{Passed: true, Finished: now.Add(-9 * day)}
	o.stores[0].decryption = &decryption{recipients: []string{"SHA256:1"}, decrypted: true}
	o.stores[0].hasKeys = true
	o.stores[0].lock = "COMPLIANCE until 2027-01-20T01:00:00Z"
	return o
}

// adoptBackups gives all backups a lineage of the cluster.
func (o *observation) adoptBackups() {
	for _, s := range o.stores {
		for i := range s.Backups {
			s.Backups[i].Lineage = o.cluster(nil).ID + "-1"
		}
	}
}

func bucket(backups ...status.Backup) store {
	return store{Store: status.Store{URL: "s3://backups/etcd", Read: now, Backups: backups}}
}

func certificate(left time.Duration, name string) *x509.Certificate {
	return &x509.Certificate{NotAfter: now.Add(left), DNSNames: []string{name}}
}

func authority(name string, left time.Duration) credential {
	return credential{"/pki/" + name + ".crt", &x509.Certificate{NotAfter: now.Add(left), Subject: pkix.Name{CommonName: name}}}
}

func memberCertificate(left time.Duration, addresses ...string) *x509.Certificate {
	cert := certificate(left, "localhost")
	for _, a := range addresses {
		cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(a))
	}
	return cert
}

// watch observes the members of a cluster in memory.
func (o *observation) watch(t *testing.T, cluster string) {
	t.Helper()
	c := membershiptest.New(t, cluster)
	seen, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	if err != nil {
		t.Fatal(err)
	}
	o.etcd, o.etcdPorts = seen, nil
	for _, m := range seen.Members {
		if m.Status != nil && m.Status.Flags != nil {
			m.Status.Flags = append(m.Status.Flags, "--initial-cluster-state=existing")
		}
		for _, u := range m.ClientURLs {
			o.etcdPorts = append(o.etcdPorts, port{
				member:  m.Label(),
				url:     u,
				cert:    memberCertificate(365*day, etcdclient.Hosts(u)[0], "127.0.0.1"),
				refused: true,
			})
		}
	}
}

// run gives all members a version of etcd.
func (o *observation) run(version string) {
	for i := range o.etcd.Members {
		o.etcd.Members[i].Status.Version = version
	}
}

// trouble changes a sound control plane.
type trouble struct {
	name   string
	change func(*testing.T, *observation)
}

var troubles = []trouble{
	{"a sound control plane", func(*testing.T, *observation) {}},
	{"one node", func(t *testing.T, o *observation) {
		o.nodes, o.servers, o.components, o.clients = o.nodes[:1], o.servers[:1], o.components[:3], o.clients[:1]
		o.endpoint.servers = 1
		o.watch(t, "m1 leader")
	}},
	{"two nodes in one zone", func(t *testing.T, o *observation) {
		o.nodes, o.servers, o.components, o.clients = o.nodes[:2], o.servers[:2], o.components[:6], o.clients[:2]
		o.nodes[1].zone = "a"
		o.endpoint.servers = 2
		o.watch(t, "m1 leader\nm2")
	}},
	{"three nodes in two zones", func(_ *testing.T, o *observation) { o.nodes[1].zone = "a" }},
	{"a node is not ready", func(_ *testing.T, o *observation) {
		o.nodes[1].ready, o.nodes[1].reason = false, "Kubelet stopped posting node status."
		o.servers[1].err = errors.New("connection refused")
	}},
	{"an apiserver was stopped", func(_ *testing.T, o *observation) { o.servers = o.servers[:2]; o.endpoint.servers = 2 }},
	{"the load balancer does not notice a dead apiserver", func(_ *testing.T, o *observation) {
		o.servers[1].err = errors.New("connection refused")
		o.endpoint.servers, o.endpoint.unhealthy = 2, 7
	}},
	{"no zones, and workloads on the control plane", func(_ *testing.T, o *observation) {
		o.nodes[0].zone = ""
		o.nodes[1].workloads = []string{"shop/web-1", "shop/web-2"}
		o.nodes[2].tainted = false
	}},
	{"an apiserver was left behind by two upgrades", func(_ *testing.T, o *observation) { o.components[0].version = "v1.34.0" }},
	{"nodes were left behind by upgrades", func(_ *testing.T, o *observation) {
		o.nodes[1].kubelet, o.nodes[3].kubelet = "v1.37.0", "v1.32.9"
		o.components[4].version = "v1.33.0"
	}},
	{"nodes without labels", func(_ *testing.T, o *observation) {
		for i := range o.nodes {
			o.nodes[i].controlPlane = false
		}
	}},
	{"versions are not known", func(_ *testing.T, o *observation) { o.components[0].version = "" }},
	{"one scheduler was changed by hand", func(_ *testing.T, o *observation) {
		o.components[5].args = []string{"--leader-elect=false", "--leader-elect-lease-duration", "5m"}
	}},
	{"one host spells out defaults", func(_ *testing.T, o *observation) {
		o.components[0].args = append(o.components[0].args, "--event-ttl=60m", "--profiling=true", "--max-requests-inflight=800")
		o.components[4].args = append(o.components[4].args, "--leader-elect-lease-duration=15000ms")
	}},
	{"a worker and kubectl use one apiserver", func(_ *testing.T, o *observation) {
		o.clients[3].server = "192.0.2.1:6443"
		o.clients = append(o.clients, client{name: "your kubectl", file: "admin.conf", server: "192.0.2.2:6443"})
	}},
	{"the kubeconfigs of one host are seen", func(_ *testing.T, o *observation) { o.clients = o.clients[:1] }},
	{"no common address", func(_ *testing.T, o *observation) {
		o.endpoint = nil
		o.clients[3].server, o.clients[4].server = "192.0.2.1:6443", "192.0.2.1:6443"
	}},
	{
		"systemd runs the apiservers on hosts that are no nodes, and every kubeconfig has the address of one",
		func(_ *testing.T, o *observation) {
			o.nodes, o.components, o.clients = o.nodes[3:], nil, o.clients[3:]
			for i := range o.servers {
				o.servers[i].node = ""
			}
			o.clients[0].server, o.clients[1].server = "192.0.2.1:6443", "192.0.2.1:6443"
			o.endpoint = o.findSharedAddress()
		},
	},
	{"a scheduler uses the apiserver of another node", func(_ *testing.T, o *observation) {
		o.clients = append(o.clients, client{name: schedulerName, file: "/etc/kubernetes/scheduler.conf", node: "cp-1", server: "192.0.2.1:6443"},
			client{name: schedulerName, file: "/etc/kubernetes/scheduler.conf", node: "cp-2", server: "192.0.2.1:6443"})
	}},
	{"the only load balancer runs on a worker", func(_ *testing.T, o *observation) { o.endpoint.resolved = []string{"192.0.2.9"} }},
	{"one host is known to take over the common address", func(_ *testing.T, o *observation) {
		o.virtualIPs = map[string][]string{"192.0.2.100": {"cp-1"}}
	}},
	{"nothing is known to move the common address", func(_ *testing.T, o *observation) { o.virtualIPs = nil }},
	{"the common address is several ones", func(_ *testing.T, o *observation) {
		o.virtualIPs, o.endpoint.resolved = nil, []string{"192.0.2.100", "192.0.2.101"}
	}},
	{"a worker uses the name of a node", func(_ *testing.T, o *observation) { o.clients[3].server = "cp-1.example.com:6443" }},
	{"the only apiserver has an address that no node lists", func(_ *testing.T, o *observation) {
		o.nodes, o.components, o.clients, o.servers = o.nodes[3:], nil, o.clients[3:], o.servers[:1]
		o.servers[0].node, o.clients[0].server, o.clients[1].server = "", "192.0.2.1:6443", "192.0.2.1:6443"
		o.endpoint = o.findSharedAddress()
	}},
	{"the common address is that of a node", func(_ *testing.T, o *observation) {
		o.endpoint.resolved, o.endpoint.servers = []string{"192.0.2.1"}, 1
	}},
	{"kubeadm gave the address of the first node to all clients", func(_ *testing.T, o *observation) {
		o.endpoint = &endpoint{
			address:  "192.0.2.1:6443",
			source:   "kubeadm's configuration",
			resolved: []string{"192.0.2.1"},
			dialed:   20,
			servers:  1,
		}
		o.clients[3].server = o.endpoint.address
	}},
	{"a virtual address", func(_ *testing.T, o *observation) { o.endpoint.servers = 1 }},
	{"an apiserver is missing behind the load balancer, and another certificate lacks its name", func(_ *testing.T, o *observation) {
		o.endpoint.servers = 2
		o.servers[2].cert = certificate(5*day, "kubernetes")
		o.servers[1].cert = nil
	}},
	{"client certificates expire soon", func(_ *testing.T, o *observation) {
		o.components[0].credentials[0].cert = certificate(5*day, "")
		o.clients[1].credential = credential{"/var/lib/kubelet/pki/kubelet-client-current.pem", certificate(-day, "")}
		o.clients[4].credential = credential{"/root/.kube/config", certificate(6*day, "")}
		o.clients = append(o.clients, client{
			name:       schedulerName,
			node:       "cp-3",
			server:     "192.0.2.3:6443",
			credential: credential{"/etc/kubernetes/scheduler.conf", certificate(20*day, "")},
		})
	}},
	{"the load balancer is down", func(_ *testing.T, o *observation) {
		o.endpoint.servers, o.endpoint.unhealthy, o.endpoint.err = 0, 20, errors.New("connection refused")
	}},
	{"the scheduler stands still, and the controllers change often", func(_ *testing.T, o *observation) {
		o.lease(schedulerName).renewed = now.Add(-time.Hour)
		o.lease(controllerName).changes = 700
		o.lease(controllerName).holder = "cp-9"
	}},
	{"leaders that give up late, and early", func(_ *testing.T, o *observation) {
		for i := 1; i < 9; i += 3 {
			o.components[i].args = []string{"--leader-elect-renew-deadline=14s"}
			o.components[i+1].args = []string{
				"--leader-elect-lease-duration=3s", "--leader-elect-renew-deadline=1500ms", "--leader-elect-retry-period=1s",
			}
		}
	}},
	{"standby schedulers cannot start", func(_ *testing.T, o *observation) {
		o.components[5].state, o.components[5].problem = Down, "CrashLoopBackOff"
		o.components[8].state, o.components[8].problem = Down, "CrashLoopBackOff"
	}},
	{"one standby scheduler cannot start", func(_ *testing.T, o *observation) { o.components[5].state = Down }},
	{"two schedulers lead, because one has its lease in another namespace", func(_ *testing.T, o *observation) {
		o.components[8].args = []string{"--leader-elect=true", "--leader-elect-resource-namespace=ops"}
	}},
	{"a new cluster after its first rolling restart", func(_ *testing.T, o *observation) {
		for i := range o.leases {
			o.leases[i].created, o.leases[i].changes = now.Add(-time.Hour), 4
		}
	}},
	{"certificates expire soon, and an apiserver has ended for another reason", func(_ *testing.T, o *observation) {
		soon := *o.servers[0].cert
		soon.NotAfter = now.Add(25 * day)
		o.servers[0].cert, o.servers[1].err = &soon, errors.New("connection refused")
	}},
	{"the --config of two schedulers on other hosts cannot be read", func(_ *testing.T, o *observation) {
		o.components[2].args = []string{"--leader-elect-resource-namespace=ops"}
		o.components[5].args, o.components[8].args = []string{"--config=/etc/scheduler.yaml"}, []string{"--config=/etc/scheduler.yaml"}
	}},
	{"all backups are on a volume of the host", func(_ *testing.T, o *observation) {
		o.thisHost.name, o.stores[0].directory, o.stores[0].volume = "cp-1", true, true
	}},
	{"a webhook for all objects does not answer, and nothing renews its lease", func(_ *testing.T, o *observation) {
		o.webhooks = []webhook{
			{name: "sound.example.com", config: "mutatingwebhookconfiguration/sound", reviews: "pods"},
			{name: "guard.example.com", config: "validatingwebhookconfiguration/guard", reviews: "all objects", all: true,
				problem: "Service ops/guard has no ready Pods"},
		}
		for i := range o.nodes {
			o.nodes[i].ready, o.nodes[i].reason = false, "Kubelet stopped posting node status."
		}
		o.lease(schedulerName).renewed = now.Add(-time.Hour)
	}},
	{"the webhooks cannot be read", func(_ *testing.T, o *observation) { o.missing[webhooks] = "the admission webhooks (403 Forbidden)" }},
	{"leases cannot be read", func(_ *testing.T, o *observation) { o.leases = nil }},
	{"two nodes with external etcd", func(t *testing.T, o *observation) {
		o.nodes, o.servers, o.components, o.clients = o.nodes[:2], o.servers[:2], o.components[:6], o.clients[:2]
		o.endpoint.servers = 2
		for i := range o.nodes { // the members have the old addresses
			o.nodes[i].addresses = []string{fmt.Sprintf("198.51.100.%d", i+1)}
			o.components[3*i].args = append(o.components[3*i].args,
				"--etcd-servers=https://192.0.2.1:2379,https://192.0.2.2:2379,https://192.0.2.3:2379")
		}
	}},
	{"systemd runs the components, and one host is known", func(_ *testing.T, o *observation) {
		o.components = o.components[:3]
		for i := range o.servers {
			o.servers[i].version = "v1.36.3"
		}
	}},
	{"systemd runs everything on hosts that are no nodes, and the audit runs on one of them", byHand},
	{"the nodes are in another network", func(_ *testing.T, o *observation) {
		for i := range o.servers {
			o.servers[i].cert, o.servers[i].err = nil, errors.New("i/o timeout")
		}
	}},
	{"a proxy is needed for every connection", func(_ *testing.T, o *observation) {
		for i := range o.servers {
			o.servers[i].cert, o.servers[i].err = nil, errors.New("i/o timeout")
		}
		o.endpoint.servers, o.endpoint.unhealthy, o.endpoint.err = 0, 20, errors.New("i/o timeout")
	}},
	{"apiservers in a network that the nodes do not list", func(_ *testing.T, o *observation) {
		for i := range o.servers {
			o.servers[i].node = ""
		}
	}},
	{"the load balancer ends TLS, and an apiserver is down", func(_ *testing.T, o *observation) {
		for i := range o.servers {
			o.servers[i].cert = certificate(365*day, "kubernetes")
			o.servers[i].cert.Raw = []byte{byte(i)}
		}
		o.servers[2].cert, o.servers[2].err = nil, errors.New("connection refused")
		o.endpoint.servers, o.endpoint.certs = 1, []*x509.Certificate{certificate(365*day, "api.example.com")}
	}},
	{"the common address has both addresses of one node", func(_ *testing.T, o *observation) {
		o.nodes[0].addresses = append(o.nodes[0].addresses, "2001:db8::1")
		o.endpoint.resolved, o.endpoint.servers = []string{"2001:db8::1", "192.0.2.1"}, 1
	}},
	{"a managed control plane", func(_ *testing.T, o *observation) {
		o.etcd, o.etcdPorts, o.missing[etcdMembers] = nil, nil, "etcd's client URLs: pass --endpoints"
		o.nodes, o.components, o.clients = o.nodes[3:], nil, o.clients[3:]
		for i := range o.servers {
			o.servers[i].node = ""
		}
		o.lease(schedulerName).holder = "ip-198-51-100-7"
	}},
	{"the schedulers have configuration files, and that of this host is known", func(_ *testing.T, o *observation) {
		for i := 2; i < 9; i += 3 {
			o.components[i].args = []string{"--config=/scheduler.yaml"}
		}
		o.components[2].config = newFileFlags([]byte("leaderElection: {leaderElect: false, leaseDuration: 2m}"))
	}},
	{"the encryption configuration of one host was read, as root", func(_ *testing.T, o *observation) {
		o.components[3].encryption, o.components[6].encryption = "", ""
	}},
	{"no encryption configuration was read", func(_ *testing.T, o *observation) {
		o.components[0].encryption, o.components[3].encryption, o.components[6].encryption = "", "", ""
	}},
	{"a configuration that encrypts no Secrets, and one that cannot be read", func(_ *testing.T, o *observation) {
		o.components[0].encryption = newEncryption([]byte("resources: [{resources: [configmaps], providers: [{aescbc: {}}]}]"))
		o.components[3].encryption = ""
	}},
	{"an endpoint of another cluster was given", func(_ *testing.T, o *observation) {
		o.etcd.Foreign = []membership.Foreign{{Endpoint: "https://198.51.100.7:2379", ClusterID: 0x84b5}}
	}},
	{"the apiserver of this host shows a Kubernetes that was bootstrapped anew", func(_ *testing.T, o *observation) {
		*o = observation{at: o.at, missing: o.missing, nodes: []node{}, servers: o.servers[:1], clients: o.clients[:1]}
		o.missing[etcdMembers], o.missing[backups] = "etcd's client URLs: pass --endpoints", "the backup store: pass --store"
	}},
	{"all members of etcd are on one host", func(_ *testing.T, o *observation) {
		for i := range o.etcd.Members {
			o.etcd.Members[i].PeerURLs, o.etcd.Members[i].ClientURLs = []string{"https://192.0.2.1:2380"}, []string{"https://192.0.2.1:2379"}
		}
	}},
	{"an upgrade of etcd was left half-finished", func(_ *testing.T, o *observation) { o.etcd.Members[2].Status.Version = "3.6.17" }},
	{"the apiserver of one host has other keys", func(_ *testing.T, o *observation) {
		o.servers[1].keys = keyring{accounts: []string{"k2"}, encryption: "sha256:2", unreadable: []string{"secrets"}}
	}},
	{"an apiserver cannot become ready, because it has another encryption key", func(_ *testing.T, o *observation) {
		o.unlisted, o.servers, o.endpoint.servers = o.servers[2:], o.servers[:2], 2
		o.unlisted[0].err = errors.New("not ready: informer-sync failed")
		o.unlisted[0].keys.encryption = "sha256:2"
		o.unlisted[0].keys.unreadable = []string{"secrets"}
	}},
	{
		"one of two apiservers has other keys, and a version that does not tell its encryption configuration",
		func(_ *testing.T, o *observation) {
			o.servers = o.servers[:2]
			o.servers[0].keys, o.servers[0].version = keyring{accounts: []string{"k1"}, unreadable: []string{"secrets"}}, "v1.33.1"
		},
	},
	{"the keys are being replaced", func(_ *testing.T, o *observation) {
		o.servers[2].keys = keyring{accounts: []string{"k1", "k2"}, encryption: "sha256:2"}
	}},
	{"an apiserver does not tell its keys", func(_ *testing.T, o *observation) {
		o.servers[2].keys = keyring{accountsErr: errNotAsked, encryptionErr: errors.New("read /metrics with admin.conf: 403 Forbidden")}
	}},
	{"the CA of etcd ends in ten days, that of Kubernetes was replaced, and a server sends one that ends this year",
		func(_ *testing.T, o *observation) {
			for i := 0; i < 9; i += 3 {
				o.components[i].authorities = []credential{
					authority("etcd-ca", 10*day), authority("kubernetes", -day), authority("kubernetes", 3650*day),
				}
			}
			o.servers[0].issuers = []*x509.Certificate{authority("intermediate", 100*day).cert}
			o.servers[1].err = errors.New("connection refused") // for another reason
		}},
	{"a CA has expired, and only its kubeconfig is known", func(_ *testing.T, o *observation) {
		for i := range o.components {
			o.components[i].authorities = nil
		}
		o.clients[4].authorities = []credential{authority("kubernetes", -day)}
	}},
	{"the disk of a member of etcd is slow", func(_ *testing.T, o *observation) {
		o.disks[1].latency, o.disks[1].sync = 410*time.Millisecond, 402*time.Millisecond
	}},
	{"a member whose metrics do not answer is slow", func(_ *testing.T, o *observation) { o.disks[2].latency = 410 * time.Millisecond }},
	{"the members of etcd are far from each other", func(_ *testing.T, o *observation) {
		for i := range o.disks {
			o.disks[i].latency = 150 * time.Millisecond
		}
	}},
	{"etcd logs no write", func(_ *testing.T, o *observation) { o.disks = nil }},
	{"a member of etcd is down", func(t *testing.T, o *observation) { o.watch(t, "m1 leader\nm2 stopped\nm3") }},
	{"the election timeout of a member is in its environment", func(_ *testing.T, o *observation) {
		o.components[9].config = newEnvironmentFlags([]string{"PATH=/bin", "ETCD_ELECTION_TIMEOUT=5000"})
	}},
	{"the environment of a member was not read", func(_ *testing.T, o *observation) { o.components[9].config = nil }},
	{"two of three members of etcd are out of reach", func(_ *testing.T, o *observation) {
		for i := range o.etcd.Members[1:] {
			o.etcd.Members[i+1].Status, o.etcd.Members[i+1].Err = nil, errors.New("i/o timeout")
		}
	}},
	{"four voters", func(t *testing.T, o *observation) { o.watch(t, "m1 leader\nm2\nm3\nm4") }},
	{"four voters, and one is down", func(t *testing.T, o *observation) { o.watch(t, "m1 leader\nm2\nm3\nm4 stopped") }},
	{"the client port of a member speaks only gRPC", func(_ *testing.T, o *observation) { o.etcdPorts[0].refused = false }},
	{"no apiserver is listed, and nodes have no labels", func(_ *testing.T, o *observation) {
		o.nodes, o.servers, o.components = o.nodes[3:], nil, nil
	}},
	{"etcd is full", func(t *testing.T, o *observation) {
		o.watch(t, "m1 leader\nm2\nm3")
		o.etcd.Alarms = []membership.Alarm{{MemberID: o.etcd.Members[0].ID, Type: membership.NoSpace}}
		o.etcd.Members[0].Status.DBSize, o.etcd.Members[0].Status.DBSizeInUse, o.etcd.Members[0].Status.DBSizeQuota = 2<<30, 2<<30, 2<<30
	}},
	{"the quota of a member is unknown", func(t *testing.T, o *observation) {
		o.watch(t, "m1 leader\nm2\nm3")
		o.etcd.Members[1].Status.DBSizeQuota = 0
	}},
	{"nothing removes old revisions", func(_ *testing.T, o *observation) {
		for i := 0; i < 9; i += 3 {
			o.components[i].args = append(o.components[i].args, "--etcd-compaction-interval=0")
		}
	}},
	{"one member of etcd removes old revisions", func(_ *testing.T, o *observation) {
		for i := 0; i < 9; i += 3 {
			o.components[i].args = append(o.components[i].args, "--etcd-compaction-interval=0s")
		}
		o.components[10].config = newEnvironmentFlags([]string{"ETCD_AUTO_COMPACTION_RETENTION=8"})
	}},
	{"the settings of two apiservers are not known, and the third one removes no old revisions", func(_ *testing.T, o *observation) {
		o.components[0].args = append(o.components[0].args, "--etcd-compaction-interval", "0")
		o.components = slices.DeleteFunc(o.components, func(c component) bool { return c.name == apiserverName && c.node != "cp-1" })
	}},
	{"backups show that old revisions are not removed", func(_ *testing.T, o *observation) {
		o.inDatabase = database{at: now.Add(-time.Hour), uncompactedFor: 5 * day}
	}},
	{"a member of etcd has the default quota", func(t *testing.T, o *observation) { o.watch(t, "m1 leader quota=8GiB\nm2 quota=8GiB\nm3") }},
	{"two members of etcd are configured by their environment", func(t *testing.T, o *observation) {
		o.watch(t, "m1 leader\nm2 configured\nm3 configured")
	}},
	{"kubeadm has started two members of etcd", func(_ *testing.T, o *observation) {
		o.etcd.Members[0].Status.Flags = []string{"--name=m1"}
		o.etcd.Members[1].Status.Flags = []string{"--name=m2", "--initial-cluster-state=new"}
	}},
	{"two members of etcd were started by kubeadm join", func(_ *testing.T, o *observation) {
		const others = "--initial-cluster=m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380"
		o.etcd.Members[0].Status.Flags = append(o.etcd.Members[0].Status.Flags, "--initial-cluster=m1=https://10.0.0.1:2380")
		for _, m := range o.etcd.Members[1:] {
			m.Status.Flags = append(m.Status.Flags, others)
		}
	}},
	{"systemd runs two members of etcd, and the unit of one was changed on this host", func(_ *testing.T, o *observation) {
		o.thisHost.name, o.etcdStartFlags = "cp-1", []string{"--name=m1", "--initial-cluster-state=existing"}
		o.etcd.Members[0].Status.Flags, o.etcd.Members[1].Status.Flags = []string{"--name=m1"}, []string{"--name=m2"}
		o.components = slices.DeleteFunc(o.components, func(c component) bool { return c.name == etcdName && c.node == "cp-2" })
	}},
	{"old members of etcd", func(t *testing.T, o *observation) {
		o.run("3.5.10")
	}},
	{"etcd 3.5 with a member in its database that was removed, and with a learner that was promoted", func(_ *testing.T, o *observation) {
		o.run("3.5.35")
		o.inDatabase = database{at: now.Add(-time.Hour), members: []snapshot.StoredMember{
			{ID: o.etcd.Members[0].ID.String(), Name: "m1"}, {ID: o.etcd.Members[1].ID.String(), Name: "m2"},
		}, stale: []snapshot.StoredMember{{ID: o.etcd.Members[1].ID.String(), Name: "m2", Learner: true}, {ID: "9f2c", Name: "m9"}}}
		o.etcd.Members[0].Status.Flags = []string{"--name=m1", "--enable-v2=false", "--v2-deprecation", "not-yet"}
		o.etcd.Members[1].Status.Flags = []string{"--config-file=/etc/etcd.yaml"}
		o.components[10].args = []string{"--config-file=/etc/etcd.yaml"}
		o.v2Keys = new(true)
	}},
	{"etcd 3.5, and a member was removed after the newest backup", func(_ *testing.T, o *observation) {
		o.run("3.5.35")
		o.inDatabase = database{at: now.Add(-time.Hour), members: []snapshot.StoredMember{{ID: "9f2c", Name: "m9"}},
			stale: []snapshot.StoredMember{{ID: "9f2c", Name: "m9", Learner: true}}}
	}},
	{"etcd 3.5, and a backup that does not name its members", func(_ *testing.T, o *observation) { o.run("3.5.35") }},
	{"etcd 3.5 without v2 keys", func(_ *testing.T, o *observation) { o.run("3.5.35"); o.v2Keys = new(false) }},
	{"a downgrade is under way", func(_ *testing.T, o *observation) { o.etcd.Members[0].Status.DowngradeTo = "3.5.0" }},
	{"the apiserver's certificate for etcd has expired", func(_ *testing.T, o *observation) {
		o.components[0].credentials[0].cert = certificate(-day, "")
	}},
	{"etcd is open", func(_ *testing.T, o *observation) {
		o.etcdPorts[0].plain, o.etcdPorts[1].open = true, true
		o.components[9].args = []string{"--listen-client-urls=http://0.0.0.0:2379", "--listen-peer-urls=https://192.0.2.1:2380"}
		o.etcdPorts[1].cert = memberCertificate(20*day, "192.0.2.2", "127.0.0.1")
		o.etcdPorts = append(o.etcdPorts, port{
			member:  "m2",
			url:     "https://192.0.2.2:2380",
			peer:    true,
			cert:    memberCertificate(5*day, "192.0.2.2"),
			refused: true,
		})
		o.etcdPorts[2].cert = nil
	}},
	{"a member listens without TLS at an address that it does not advertise, and another one only on its own host",
		func(_ *testing.T, o *observation) {
			o.components[9].args = []string{
				"-listen-client-urls", "https://192.0.2.1:2379,http://0.0.0.0:12379", "-listen-peer-urls=https://192.0.2.1:2380",
			}
			o.components[10].args, o.etcdPorts[1].cert = nil, nil
		}},
	{"certificates of etcd lack names", func(_ *testing.T, o *observation) {
		o.etcdPorts[1].cert = memberCertificate(365*day, "192.0.2.2")
		o.etcdPorts = append(o.etcdPorts, port{
			member:  "m3",
			url:     "https://192.0.2.3:2380",
			peer:    true,
			cert:    memberCertificate(365*day, "192.0.2.7"),
			refused: true,
		})
	}},
	{"an apiserver knows one external member", func(_ *testing.T, o *observation) {
		o.components[0].args = []string{
			"--etcd-servers=https://192.0.2.2:2379", "--etcd-cafile=/ca.crt", "--encryption-provider-config=/enc.yaml",
		}
	}},
	{"an apiserver knows three of five external members, and another one only removed ones", func(t *testing.T, o *observation) {
		o.watch(t, "m1 leader\nm2\nm3\nm4\nm5")
		o.components[0].args = []string{
			"--etcd-servers=https://192.0.2.1:2379,https://192.0.2.2:2379,https://192.0.2.3:2379",
			"--etcd-cafile=/ca.crt",
			"--encryption-provider-config=/enc.yaml",
		}
		o.components[3].args = []string{
			"--etcd-servers=https://192.0.2.7:2379,https://192.0.2.8:2379",
			"--etcd-cafile=/ca.crt",
			"--encryption-provider-config=/enc.yaml",
		}
		o.servers[1].err = errors.New("500 Internal Server Error")
	}},
	{"an apiserver knows etcd by names", func(_ *testing.T, o *observation) {
		o.components[0].args = []string{
			"--etcd-servers=https://m1.example.com:2379,https://m2.example.com:2379",
			"--etcd-cafile=/ca.crt",
			"--encryption-provider-config=/enc.yaml",
		}
	}},
	{"the ports of etcd cannot be reached", func(_ *testing.T, o *observation) {
		for i := range o.etcdPorts {
			o.etcdPorts[i].cert = nil
		}
	}},
	{"Secrets are not encrypted", func(_ *testing.T, o *observation) {
		for i := range o.components {
			o.components[i].args = slices.DeleteFunc(o.components[i].args, func(a string) bool { return strings.HasPrefix(a, "--encryption") })
		}
	}},
	{"an old backup in a directory, never proven", func(_ *testing.T, o *observation) {
		o.stores[0] = store{
			Store: status.Store{
				URL:     "/var/backups",
				Read:    now,
				Backups: []status.Backup{{ID: "b1", Started: now.Add(-5 * day), Rung: status.Listed}},
			},
			directory: true,
		}
	}},
	{"the directory with the backups is mounted from another host", func(_ *testing.T, o *observation) {
		o.thisHost.name, o.stores[0].directory, o.stores[0].mounted = "cp-1", true, true
	}},
	{"an unencrypted backup in a bucket, and an old one that was proven", func(_ *testing.T, o *observation) {
		o.stores[0] = bucket(status.Backup{ID: "b1", Started: now.Add(-40 * day), Rung: status.Rehearsed},
			status.Backup{ID: "b2", Started: now.Add(-time.Hour), Rung: status.Listed})
	}},
	{"nobody has decrypted a backup", func(_ *testing.T, o *observation) { o.stores[0].decryption.decrypted = false }},
	{"the newest backup is encrypted to a key that was lost", func(_ *testing.T, o *observation) {
		o.stores[0].decryption = &decryption{recipients: []string{"SHA256:1", "SHA256:2"}, keysGiven: true}
		o.stores[0].Backups[0].Rung = status.Listed
	}},
	{"the daemon prunes what it saves", func(_ *testing.T, o *observation) { o.stores[0].lock, o.stores[0].pruner = "", "cp-1" }},
	{
		"one node, whose backups go on in a directory with its keys, and uploads to the bucket ended long ago",
		func(t *testing.T, o *observation) {
			o.nodes, o.servers, o.components, o.clients = o.nodes[:1], o.servers[:1], o.components[:3], o.clients[:1]
			o.watch(t, "m1 leader")
			o.thisHost.name = "cp-1"
			o.stores[0].Backups[0].Started, o.stores[0].hasKeys = now.Add(-200*day), false
			o.stores = append(o.stores, store{Store: status.Store{URL: "/var/backups", Read: now,
				Backups: []status.Backup{{ID: "b2", Started: now.Add(-time.Hour), Rung: status.Rehearsed}}},
				directory: true, hasKeys: true})
		},
	},
	{"the kept files lack a key of Secrets", func(_ *testing.T, o *observation) {
		o.stores[0].Backups[0].Encryption = status.Stage{Verdict: "not-comparable", Detail: "the kept files lack a key", LacksKeys: true}
	}},
	{"a KMS has the key of Secrets", func(_ *testing.T, o *observation) {
		o.stores[0].Backups[0].Encryption = status.Stage{Verdict: "not-comparable", Detail: "a backup cannot hold the key of the KMS"}
	}},
	{"no backup has the keys of kubeadm", func(_ *testing.T, o *observation) {
		o.stores[0].hasKeys = false
		const pki = "/etc/kubernetes/pki/"
		for i := 0; i < 9; i += 3 {
			o.components[i].args = append(o.components[i].args, "--client-ca-file="+pki+"ca.crt",
				"--service-account-key-file="+pki+"old.pub", "--service-account-key-file="+pki+"sa.pub")
			o.components[i+1].args = append(o.components[i+1].args, "--root-ca-file="+pki+"ca.crt", "--cluster-signing-key-file", pki+"ca.key")
		}
	}},
	{"the CronJob with the backups is suspended, and the daemon has stopped", func(_ *testing.T, o *observation) {
		o.schedules = []schedule{newSchedule(&batchv1.CronJob{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ops", Name: "etcd-backup"},
			Spec:       batchv1.CronJobSpec{Suspend: new(true)},
		})}
		o.stores[0].lastSave = status.Record{Instance: "cp-1", Slot: now.Add(-9 * day)}
	}},
	{"the daemon takes the backups", func(_ *testing.T, o *observation) {
		o.schedules, o.stores[0].lastSave = nil, status.Record{Instance: "cp-1", Slot: now.Add(-time.Hour)}
	}},
	{"the daemon takes backups each week, and proves them each month", func(_ *testing.T, o *observation) {
		o.expected = map[jobname.Name]time.Time{
			jobname.Snapshot: now.Add(-13 * day),
			jobname.Verify:   now.Add(-59 * day),
			jobname.Rehearse: now.Add(-59 * day),
		}
		o.schedules, o.stores[0].lastSave = nil, status.Record{Instance: "cp-1", Slot: now.Add(-6 * day)}
		o.stores[0].Backups = []status.Backup{
			{ID: "b1", Started: now.Add(-48 * day), Rung: status.Rehearsed, Verified: now.Add(-45 * day), Rehearsed: now.Add(-45 * day)},
			{ID: "b2", Started: now.Add(-6 * day), Rung: status.Listed},
		}
	}},
	{"the daemon should have taken and proven backups each hour", func(_ *testing.T, o *observation) {
		o.expected = map[jobname.Name]time.Time{
			jobname.Snapshot: now.Add(-time.Hour),
			jobname.Verify:   now.Add(-time.Hour),
			jobname.Rehearse: now.Add(-time.Hour),
		}
		o.schedules, o.stores[0].lastSave = nil, status.Record{Instance: "cp-1", Slot: now.Add(-2 * time.Hour)}
		o.stores[0].Backups[0].Verified, o.stores[0].Backups[0].Rehearsed = now.Add(-80*time.Minute), now.Add(-90*time.Minute)
	}},
	{"only one host has a daemon", func(_ *testing.T, o *observation) {
		o.schedules, o.daemons = nil, status.Daemons{{Name: "cp-1", Host: "cp-1"}}
	}},
	{"nobody knows what takes the backups", func(_ *testing.T, o *observation) { o.schedules = nil }},
	{"no backup", func(_ *testing.T, o *observation) { o.stores[0].Backups, o.stores[0].hasKeys = nil, false }},
	{"a store that cannot be read", func(_ *testing.T, o *observation) {
		o.stores = append(o.stores, store{Store: status.Store{URL: "s3://other", Err: "connection refused"}})
	}},
	{"only the members of etcd are known", func(_ *testing.T, o *observation) {
		*o = observation{at: o.at, etcd: o.etcd, etcdPorts: o.etcdPorts,
			missing: map[part]string{kubernetes: "the Kubernetes API: --kubeconfig", backups: "the backup store: pass --store"}}
	}},
	{"the Kubernetes API refuses the kubeconfig, and the processes of one host are known", func(_ *testing.T, o *observation) {
		*o = observation{at: o.at, etcd: o.etcd, etcdPorts: o.etcdPorts, components: o.components[:3],
			thisHost: node{name: "cp-1", addresses: []string{"192.0.2.1"}}, stores: o.stores,
			missing: map[part]string{kubernetes: "the Kubernetes API: read /api/v1/nodes with admin.conf: 403 Forbidden"}}
	}},
	{"nobody has tried a recovery for long", func(_ *testing.T, o *observation) { o.stores[0].lastRecovery.Finished = o.at.Add(-101 * day) }},
	{"nothing is known of etcd", func(_ *testing.T, o *observation) {
		o.etcd, o.etcdPorts, o.missing[etcdMembers] = nil, nil, "etcd's client URLs: pass --endpoints"
	}},
}

var update = flag.Bool("update", false, "write testdata/checks.txt anew")

// TestChecks compares what the checks say of each trouble with testdata/checks.txt, and makes sure that each check has
// a case in which it passes, one in which it does not, and one in which it cannot be made.
func TestChecks(t *testing.T) {
	var story strings.Builder
	seen := make(map[string]map[Verdict]bool)
	for _, c := range Checks() {
		seen[c.ID] = make(map[Verdict]bool)
	}

	for _, c := range troubles {
		o := sound(t)
		c.change(t, o)
		o.adoptBackups()

		var got []string
		for _, r := range run(o, Checks(), nil) {
			seen[r.ID][min(r.Verdict, Warning)] = true
			for _, f := range r.Findings {
				if _, err := selectChecks(f.causes, nil); err != nil {
					t.Errorf("a cause of %s: %v", r.ID, err)
				}
			}
			got = append(got, lines(r)...)
		}
		for _, l := range o.losses() {
			got = append(got, lossLine(l))
			stops := slices.ContainsFunc(l.Costs, func(c Cost) bool { return c.Effect == Stops })
			if stops && !strings.HasPrefix(l.Of, "zone ") && !strings.Contains(strings.Join(got, "\n"), "fail ") {
				t.Errorf("%s: the loss of %s stops something, and no check fails", c.name, l.Of)
			}
		}
		story.WriteString("# " + c.name + "\n" + strings.Join(got, "\n") + "\n\n")
	}

	const file = "testdata/checks.txt"
	if *update {
		if err := os.WriteFile(file, []byte(story.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got := story.String(); got != string(want) {
		t.Errorf("%s differs; -update writes it anew. Now:\n%s", file, got)
	}

	for id, verdicts := range seen {
		for _, v := range []Verdict{Passed, NotChecked, Warning} {
			if !verdicts[v] {
				t.Errorf("%s is %s in no case", id, v)
			}
		}
	}
}

func lossLine(l Loss) string {
	line := "if " + l.Of + " fails:"
	for _, c := range l.Costs {
		line += fmt.Sprintf(" %s %s;", c.Part, c)
		if c.Note != "" {
			line = strings.TrimSuffix(line, ";") + " (" + c.Note + ");"
		}
	}
	return strings.TrimSuffix(line, ";")
}

// lines returns a result as lines of text, none if the check passed.
func lines(r Result) []string {
	var all []string
	for _, f := range r.Findings {
		if f.Cause != "" { // as it is printed
			all = append(all, fmt.Sprintf("  so %s: %s [%s]", r.ID, f.Text, f.Cause))
			continue
		}
		all = append(all, fmt.Sprintf("%s %s: %s", f.Verdict, r.ID, f.Text))
		for line := range strings.Lines(f.Remedy.Text) {
			all = append(all, "     "+strings.TrimSuffix(line, "\n"))
		}
	}
	if r.Verdict == NotChecked {
		all = append(all, fmt.Sprintf("? %s: %s", r.ID, r.Note))
	}
	return all
}

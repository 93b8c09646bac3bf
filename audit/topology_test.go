package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
)

// fronted gives each apiserver a certificate of its own, which it shows behind the common address.
func fronted(o *observation) {
	o.endpoint.certs = nil
	for i := range o.servers {
		cert := certificate(365*day, "api.example.com")
		cert.Raw = []byte{byte(i)}
		o.servers[i].cert = cert
		if o.servers[i].err == nil {
			o.endpoint.certs = append(o.endpoint.certs, cert)
		}
	}
	o.endpoint.servers = len(o.endpoint.certs)
}

// rename gives the nodes other names.
func (o *observation) rename(names ...string) {
	for i, name := range names {
		old := o.nodes[i].name
		o.nodes[i].name, o.servers[i].node = name, name
		for j := range o.components {
			if o.components[j].node == old {
				o.components[j].node = name
			}
		}
		for j := range o.leases {
			if o.leases[j].holder == old {
				o.leases[j].holder = name
			}
		}
	}
}

// topologies are control planes of which there are pictures.
var topologies = []trouble{
	{"stacked", func(_ *testing.T, o *observation) { o.lease(schedulerName).holder = "cp-2" }},
	{"one-node", func(t *testing.T, o *observation) {
		o.nodes, o.servers, o.components = o.nodes[:1], o.servers[:1], o.components[:3]
		o.nodes[0].zone = ""
		o.endpoint.resolved = []string{"192.0.2.1"}
		o.watch(t, "cp-1 leader")
		o.stores[0] = store{
			Store: status.Store{
				URL:     "/var/backups",
				Read:    now,
				Backups: []status.Backup{{ID: "b1", Started: now.Add(-2 * time.Hour), Rung: status.Listed}},
			},
			directory: true,
		}
		o.thisHost.name = "cp-1"
	}},
	{"node-down", func(t *testing.T, o *observation) {
		o.nodes[1].ready, o.nodes[1].reason = false, "Kubelet stopped posting node status."
		o.servers[1].err = errors.New("dial tcp 192.0.2.2:6443: i/o timeout")
		o.components[4].state, o.components[5].state = Down, Down
		o.watch(t, "cp-1 leader\ncp-2 stopped\ncp-3")
	}},
	{"external", func(t *testing.T, o *observation) {
		o.nodes, o.components = o.nodes[:3], o.components[:9]
		for i := range o.nodes {
			o.nodes[i].addresses = []string{fmt.Sprintf("198.51.100.%d", i+1)}
		}
		for i := range o.servers {
			o.servers[i].address = fmt.Sprintf("198.51.100.%d:6443", i+1)
			o.components[3*i].args = []string{"--etcd-servers=https://192.0.2.1:2379,https://192.0.2.2:2379,https://192.0.2.3:2379"}
		}
		o.watch(t, "etcd-a\netcd-b leader\netcd-c")
	}},
	{"seven-nodes", func(t *testing.T, o *observation) {
		o.nodes = o.nodes[:3]
		for i := 3; i < 7; i++ {
			name, address := fmt.Sprintf("cp-%d", i+1), fmt.Sprintf("192.0.2.%d", i+1)
			o.nodes = append(o.nodes, node{name: name, addresses: []string{address}, controlPlane: true, ready: true, zone: o.nodes[i%3].zone})
			o.servers = append(o.servers, server{address: address + ":6443", node: name})
			o.components = append(o.components, component{name: apiserverName, node: name, state: Up},
				component{name: controllerName, node: name, state: Up}, component{name: schedulerName, node: name, state: Up})
		}
		o.watch(t, "cp-1\ncp-2\ncp-3 leader\ncp-4\ncp-5\ncp-6\ncp-7")
	}},
	{"by-hand", byHand},
	{"one-balancer", func(_ *testing.T, o *observation) { o.endpoint.resolved = []string{"192.0.2.9"} }},
	{"unknown", func(_ *testing.T, o *observation) {
		o.etcd, o.leases, o.endpoint, o.stores = nil, nil, nil, nil
		o.components = o.components[:3] // systemd runs the components
		o.missing[etcdMembers], o.missing[backups] = "etcd's client URLs: pass --endpoints", "the backup store: pass --store"
		for i := range o.servers {
			o.servers[i].cert, o.servers[i].err = nil, errors.New("i/o timeout")
		}
	}},
	{"only-etcd", func(t *testing.T, o *observation) {
		*o = observation{at: o.at, missing: map[part]string{kubernetes: "the Kubernetes API: --kubeconfig",
			backups: "the backup store: pass --store"}}
		o.watch(t, "m1 leader\nm2 stopped\nm3")
	}},
	{"api-down", func(t *testing.T, o *observation) {
		silent := &unavailableError{"https://api.example.com:6443", errors.New("connection refused")}
		*o = observation{at: o.at, apiErr: silent, missing: map[part]string{kubernetes: "the Kubernetes API: " + silent.Error(),
			backups: "the backup store: pass --store"}}
		o.watch(t, "m1 stopped\nm2 stopped\nm3")
	}},
	{"hostile", func(t *testing.T, o *observation) {
		o.rename(`<script>alert("1")</script>`, "cp-2\x1b[31m\n]]>&amp;", "a-name-that-is-much-longer-than-any-picture-can-show.example.com")
		o.nodes[0].zone, o.endpoint.address = `"/><text>`, "面向所有客户端的控制平面地址.example.com:6443"
		o.watch(t, "m1 leader\nm2\nm3")
		o.etcd.Members[1].Name = "\u202e</svg>面向服务器的名字"
	}},
}

// TestTopology compares topologies with testdata/topology. Those files are also what the tests of the pictures draw.
func TestTopology(t *testing.T) {
	for _, c := range topologies {
		o := sound(t)
		o.watch(t, "cp-1 leader\ncp-2\ncp-3")
		c.change(t, o)
		if o.endpoint != nil && c.name != "unknown" {
			fronted(o)
		}
		got, err := json.MarshalIndent(o.topology(), "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("testdata", "topology", c.name+".json")
		if *update {
			if err := os.WriteFile(file, append(got, '\n'), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(file); err != nil || string(got)+"\n" != string(want) {
			t.Errorf("%s differs (%v); -update writes it. Now:\n%s", file, err, got)
		}
	}
}

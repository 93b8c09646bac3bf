package audit

import (
	"crypto/x509"
	"log/slog"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The controllers of k0s are not nodes, and their members serve clients on loopback only.
func TestHealthyK0sHasNoFinding(t *testing.T) {
	const loopback = "https://127.0.0.1:2379"
	for flag, servers := range map[string][]server{
		"": {{address: "192.0.2.1:6443"}, {address: "192.0.2.2:6443"}, {address: "192.0.2.3:6443"}},
		// With an externalAddress, k0s publishes only that. Here it is a virtual IP that this host has.
		"--endpoint-reconciler-type=none": {{address: "192.0.2.100:6443"}},
	} {
		o := sound(t)
		o.nodes, o.components, o.etcdPorts, o.servers = nil, nil, nil, servers
		o.thisHost = node{name: "controller-1", addresses: []string{"192.0.2.1", "192.0.2.100"}}
		o.installer = &installer.Installer{Name: "k0s", RunsEtcd: true}
		for i := range o.etcd.Members {
			o.etcd.Members[i].ClientURLs = []string{loopback}
		}
		o.readProcesses(&files{t.Context(), slog.New(slog.DiscardHandler)}, []process{
			{args: strings.Fields("etcd --listen-peer-urls=https://192.0.2.1:2380 --listen-client-urls=" + loopback)},
			{args: strings.Fields("kube-apiserver --advertise-address=192.0.2.1 --etcd-servers=" + loopback + " " + flag)},
		})
		checks, err := selectChecks([]string{"nodes-count", "etcd-servers", "etcd-listen"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range run(o, checks, nil) {
			for _, f := range r.Findings {
				t.Errorf("with %q: %s: %s", flag, r.ID, f.Text)
			}
		}
	}
}

func TestRemediesOfInstallers(t *testing.T) {
	checks, err := selectChecks([]string{"etcd-certificates", "etcd-tls"}, nil)
	expect.NoError(t, err)

	for _, row := range installer.Table {
		o := sound(t)
		o.installer = row("", "")
		o.etcdPorts[0].open, o.etcdPorts[0].cert = true, &x509.Certificate{NotAfter: o.at}

		remedies := ""
		for _, r := range run(o, checks, nil) {
			remedies += r.Findings[0].Remedy + "\n"
		}

		expect.Contains(t, remedies, o.installer.Renew)
		advisesRestart := strings.Contains(remedies, "etcdha member restart")
		if strings.Count(remedies, o.installer.Configure) != 1 || advisesRestart == o.installer.RunsEtcd {
			t.Errorf("%s:\n%s", o.installer.Name, remedies)
		}
	}
}

package audit

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/membershiptest"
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
			remedies += r.Findings[0].Remedy.Text + "\n"
		}

		expect.Contains(t, remedies, o.installer.Renew.Text)
		advisesRestart := strings.Contains(remedies, "etcdha member restart")
		if strings.Count(remedies, o.installer.Configure.Text) != 1 || advisesRestart == o.installer.RunsEtcd {
			t.Errorf("%s:\n%s", o.installer.Name, remedies)
		}
	}
}

func TestOnlyAnEtcdWithoutKubernetesIsToldToCompact(t *testing.T) {
	checks, err := selectChecks([]string{"etcd-compaction"}, nil)
	expect.NoError(t, err)

	for i, isTold := range map[*installer.Installer]bool{nil: true, {Name: "Kubespray"}: false} {
		o := sound(t)
		o.installer, o.components, o.inDatabase.compacts = i, nil, false
		o.missing[kubernetes] = "the Kubernetes API: --kubeconfig"

		printed := fmt.Sprint(lines(run(o, checks, nil)[0]))

		expect.Contains(t, printed, "--kubeconfig")
		expect.Equal(t, "has the hint: "+printed, strings.Contains(printed, "without Kubernetes"), isTold)
	}
}

func TestNoRemedyGuessesThatThisHostIsOff(t *testing.T) {
	checks, err := selectChecks([]string{"etcd-members"}, nil)
	expect.NoError(t, err)

	for here, guesses := range map[string]bool{"//192.0.2.3:": false, "//192.0.2.1:": true} {
		c := membershiptest.New(t, "m1 leader\nm2\nm3 stopped")
		isHere := func(_ context.Context, url string) bool { return strings.Contains(url, here) }
		o := sound(t)

		err := o.observeMembers(t.Context(), Options{Etcd: c, Endpoints: c.Endpoints(), LeadsHere: isHere, Timeout: time.Minute, Now: c.Now})
		expect.NoError(t, err)

		expect.Equal(t, here, strings.Contains(fmt.Sprint(lines(run(o, checks, nil)[0])), "is off"), guesses)
	}
}

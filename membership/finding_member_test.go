package membership_test

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// remediesOf returns the remedies of all findings.
func remediesOf(o *membership.Observation) (all string) {
	for _, f := range membership.Findings(o) {
		all += f.Remedy.Text + "\n"
	}
	return all
}

func TestNoAdviceGuessesThatThisHostIsOff(t *testing.T) {
	for name, c := range map[string]struct {
		third, here string
		isKnownUp   bool
	}{
		"on the host of the member": {"m3 stopped", "192.0.2.3", true},
		"by its name":               {"m3 stopped peer=https://m3.example:2380", "m3.example", true},
		"on another member's host":  {"m3 stopped", "192.0.2.1", false},
		"outside the cluster":       {"m3 stopped", "192.0.2.9", false},
		"a loopback URL":            {"m3 stopped peer=https://127.0.0.1:2380", "127.0.0.1", false},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := membershiptest.New(t, "m1 leader\nm2\n"+c.third)
			options := lookAt(cluster)
			options.LeadsHere = func(_ context.Context, url string) bool { return strings.Contains(url, "//"+c.here+":") }

			o, err := membership.Observe(t.Context(), cluster, options)
			expect.NoError(t, err)

			remedies := remediesOf(o)
			expect.Contains(t, remedies, "never start etcd on an empty disk", "etcdha recover")
			expect.Equal(t, "says that the host is up", strings.Contains(remedies, "the host of m3 is up"), c.isKnownUp)
			expect.Equal(t, "guesses that it is off", strings.Contains(remedies, "is off"), !c.isKnownUp)
			expect.Equal(t, "guesses that it is lost", strings.Contains(remedies, "lost for good"), !c.isKnownUp)
		})
	}
}

func TestOnlyAnEtcdWithoutKubernetesIsToldToCompact(t *testing.T) {
	cluster, client := startCluster(t, 1, 0)
	endpoint := cluster.Config().Endpoints[0]
	hint := "\n" + installer.NeverCompacted.Text
	kubespray := &installer.Installer{Name: "Kubespray"}

	plain := look(t, client, endpoint)
	expect.Equal(t, "without Kubernetes", plain.Commands().NeverCompacted().Text, hint)
	expect.Equal(t, "on the host of an installer", plain.WithCommands(kubespray.Commands()).Commands().NeverCompacted().Text, "")

	_, err := dial(t, cluster.Config(), endpoint).Put(t.Context(), "/registry/namespaces/kube-system", "")
	expect.NoError(t, err)

	serving := look(t, client, endpoint)
	expect.Equal(t, "with Kubernetes", serving.Commands().NeverCompacted().Text, "")
	expect.Equal(t, "on a kubeadm node", serving.WithCommands(installer.Commands{}).Commands().NeverCompacted().Text, "")
}

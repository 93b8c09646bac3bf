package rollout

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/provision"
)

func (h *fakeHost) probeAPI() error {
	if !h.isNode || h.isAPIServerStopped || h.isAPIServerBroken {
		return errors.New("connection refused")
	}
	return nil
}

// expectOtherAPI fails any test in which a command takes the last apiserver away.
func (h *fakeHost) expectOtherAPI(command string) {
	serves := func(other *fakeHost) bool { return other != h && !other.isDown && other.probeAPI() == nil }
	if !slices.ContainsFunc(h.site.hosts, serves) {
		h.site.t.Errorf("%s runs %s while no other apiserver is ready", h.name, command)
	}
}

func (h *fakeHost) planNodeFiles(files []provision.NodeFile) provision.NodeFilePlan {
	if files[0].Content != nil {
		h.site.t.Errorf("%s gets a secret before the approval", h.name)
	}
	return provision.NodeFilePlan{Written: []string{files[0].Path}, Replaced: []string{files[0].Path}}
}

func TestNodeStaysUntilItsSuccessorServes(t *testing.T) {
	const line = "replace m1 m4 --control-plane"
	for _, cluster := range []string{"m1 leader", three} {
		s := newSite(t, cluster).stacked()
		s.host("m4").isAPIServerBroken = true

		for range 2 { // the second command continues the first
			_, err := s.do(line)
			expect.Contains(t, err, "m4: connection refused")
			expect.Contains(t, s.state(), "m1 "+withMember+" node=true "+servers(1), "m1:false")
		}

		s.host("m4").isAPIServerBroken = false
		expect.Contains(t, s.must(line).left, "add m4 (192.0.2.4) to the load balancer")
		expect.Contains(t, s.state(), "m1 "+bare)
	}
}

func TestNodesThatDoNotServeAreRemovedByTheHint(t *testing.T) {
	s := newSite(t, "m1 leader").stacked()
	start := s.state()
	s.host("m2").isAPIServerBroken, s.host("m3").isAPIServerBroken = true, true

	_, err := s.do("add m2 m3 --control-plane")
	expect.Contains(t, err, "m2: connection refused")

	giveUp := fail.Hint(err).Commands
	expect.Equal(t, "commands", len(giveUp), 1)
	s.must("run: " + string(giveUp[0]))
	s.isAt(start)
}

func TestLastReadyApiserverIsNotRemoved(t *testing.T) {
	const line = "remove m3 --control-plane"
	s := newSite(t, three).stacked()
	start := s.state()
	s.host("m1").isAPIServerBroken, s.host("m2").isAPIServerBroken = true, true

	_, err := s.do(line)
	expect.Contains(t, err, "no node that stays has a ready kube-apiserver", "m1: connection refused", "m2: connection refused")
	s.isAt(start)

	s.host("m2").isAPIServerBroken = false
	s.must(line)
	expect.Contains(t, s.host("m2").ran, "--server=https://127.0.0.1:6443 --tls-server-name=kubernetes drain m3")
}

func TestPlanOfANodeNamesItsFilesAndTheLoadBalancer(t *testing.T) {
	work := newSite(t, "m1 leader").stacked().must("replace m1 m2 --control-plane").work
	expect.Contains(t, fmt.Sprint(work.Lines), "m2 set aside its own /keys.yaml", "m2 copy from m1: /keys.yaml")
	expect.Contains(t, work.Warnings, "unless 192.0.2.100:6443 leads to a new node")
}

func TestNodeStaysWhileAFirewallHidesItsSuccessor(t *testing.T) {
	const line = "replace m1 m4 --control-plane"
	s := newSite(t, "m1 leader").stacked()
	s.host("m4").rejectsAPIPort = true

	for range 2 { // the second command continues the first
		_, err := s.do(line)
		expect.Contains(t, err, "cannot connect to https://192.0.2.4:6443")
		expect.Contains(t, s.state(), "m1 "+withMember+" node=true")
	}

	s.host("m4").rejectsAPIPort = false
	s.must(line)
	expect.Contains(t, s.state(), "m1 "+bare)
}

func TestAFirewallForTheAPIDoesNotKeepANodeFromBeingAdded(t *testing.T) {
	s := newSite(t, "m1 leader").stacked()
	s.host("m2").rejectsAPIPort = true

	s.must("add m2 --control-plane")
	expect.Contains(t, s.state(), "m2 "+withMember+" node=true")
}

func TestTheLastPodWithTheAddressOfTheAPIStays(t *testing.T) {
	s := newSite(t, "m1 leader").stacked()
	kubeVIP := []provision.OtherPod{{Name: "kube-vip", Path: "/etc/kubernetes/manifests/kube-vip.yaml"}}
	s.host("m1").otherPods = kubeVIP
	expect.Contains(t, advice.Lines(s.must("add m2 --control-plane").work.Warnings...), "not copied from m1: the static pod kube-vip")

	before := s.state()
	_, err := s.do("remove m1 --control-plane")
	expect.Contains(t, fail.Hint(err), "copy /etc/kubernetes/manifests/kube-vip.yaml")
	s.isAt(before)

	s.host("m2").otherPods = kubeVIP
	s.must("remove m1 --control-plane")
}

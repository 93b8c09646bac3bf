//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// An external etcd grows from three members to five and then loses the first three, while agents update both
// apiservers and clients write. One agent is started by the test, and the other one by kubelet.
func TestExternalEtcdMoves(t *testing.T) {
	t.Parallel()
	s := external(t, 3, 5)
	s.uploadConfig(externalEtcd(clientURLs(s.etcds[:3]...)))
	o := s.operate()
	s.follow(s.cps[0])
	s.cps[1].installFollow()
	w := s.write()
	w.flows(t)

	s.apply(s.etcds...)
	if got, want := o.names(), []string{"e1", "e2", "e3", "e4", "e5"}; !slices.Equal(got, want) {
		t.Fatalf("members: %v, expected %v", got, want)
	}
	s.eventuallyServe(t, s.etcds...)
	w.flows(t)

	s.apply(s.etcds[3:]...)
	if got, want := o.names(), []string{"e4", "e5"}; !slices.Equal(got, want) {
		t.Fatalf("members: %v, expected %v", got, want)
	}
	w.flows(t)
	w.stop(t)
	s.eventuallyServe(t, s.etcds[3:]...)
	s.oneEach(t)
	s.neverBothRestarting(t)
	for _, h := range s.cps {
		if n := h.starts(); n > 4 { // at first, with four, five and two members
			t.Errorf("%s was started %d times", h.name, n)
		}
	}
	s.kubeadmAgrees(t, s.etcds[3:]...)
}

// follow runs the agent on a host.
func (s *site) follow(h *host) {
	s.t.Helper()
	agent := h.start(append([]string{tool("etcdha"), "apiserver", "follow"}, impatient...)...)
	s.agents = append(s.agents, agent)
}

// installFollow lets kubelet run the agent with the manifest of apiserver install.
func (h *host) installFollow() {
	h.t.Helper()
	pod := h.etcdha(append([]string{"apiserver", "install", "--render=static-pod", "--image=example.org/etcdha:1"}, impatient...)...)
	h.write(manifests+"/etcdha.yaml", pod.stdout)
	wait.Until(h.t, "kubelet runs the agent", func(context.Context) error { return h.hasLives("etcdha.yaml", 1) })
}

// impatient has short times for the agents, because the membership changes within minutes.
var impatient = []string{"--listen=127.0.0.1:2479", "--period=1s", "--settle=2s", "--timeout=2m"}

// agentsRun checks that no agent has ended.
func (s *site) agentsRun(t *testing.T) {
	t.Helper()
	for _, agent := range s.agents {
		if agent.ended() {
			t.Fatal(agent.wait())
		}
	}
}

// apply changes the members of etcd to these hosts, with etcdha on cp1.
func (s *site) apply(members ...*host) result {
	s.t.Helper()
	return s.startApply(members...).waitDone()
}

func (s *site) startApply(members ...*host) *command {
	s.t.Helper()
	h := s.cps[0]
	h.write("/etc/kubernetes/target.yaml", target(s.t, members...))
	args := []string{tool("etcdha"), "member", "apply", "--target=/etc/kubernetes/target.yaml", "--no-backup", "--yes", "--wait=3m"}
	return h.start(append(args, etcdFlags(s.etcds...)...)...)
}

// waitDone waits for a command, which has to succeed.
func (c *command) waitDone() result {
	c.h.t.Helper()
	r := c.wait()
	if r.code != 0 {
		c.h.t.Fatal(r)
	}
	return r
}

// eventuallyServe waits until both manifests and both processes have exactly
// these servers.
func (s *site) eventuallyServe(t *testing.T, members ...*host) {
	t.Helper()
	want := clientURLs(members...)
	slices.Sort(want)
	for _, h := range s.cps {
		wait.Until(t, h.name+" has the servers "+strings.Join(want, ","), func(context.Context) error {
			s.agentsRun(t)
			if written := sorted(h.written()); !slices.Equal(written, want) {
				return fmt.Errorf("the manifest has %v", written)
			}
			if running := sorted(h.running()); !slices.Equal(running, want) {
				return fmt.Errorf("the process has %v", running)
			}
			return s.checkReady(h)
		})
		if got := h.show(); !slices.Equal(sorted(got.Servers), want) {
			t.Errorf("%s: show tells %+v", h.name, got)
		}
	}
}

// written returns the servers in the manifest.
func (h *host) written() []string {
	h.t.Helper()
	p, err := parsePod(h.read(manifest))
	check(h.t, err)
	return serversIn(p.Spec.Containers[0].Command)
}

// running returns the servers of the running process, or none unless exactly one runs.
func (h *host) running() []string {
	h.t.Helper()
	var servers []string
	for _, r := range h.apiservers() {
		if !r.Ended.IsZero() {
			continue
		}
		if servers != nil {
			return nil
		}
		servers = serversIn(r.Args)
	}
	return servers
}

// uploadConfig writes kubeadm's configuration to the cluster, as kubeadm init does.
func (s *site) uploadConfig(etcd string) {
	s.t.Helper()
	h := s.cps[0]
	h.write(kubeadmConfig, initConfiguration(h)+"---\n"+h.clusterConfiguration(etcd))
	h.must(tool("kubernetes/kubeadm"), "init", "phase", "upload-config", "kubeadm", "--config="+kubeadmConfig, "--kubeconfig="+superAdmin)
}

// clusterConfig returns the ClusterConfiguration in the cluster, which the next kubeadm upgrade would use.
func (s *site) clusterConfig(t *testing.T) string {
	t.Helper()
	code, body := s.answer(t, s.cps[0], http.MethodGet, "/api/v1/namespaces/kube-system/configmaps/kubeadm-config", "")
	if code != http.StatusOK {
		t.Fatalf("kubeadm-config: %d %s", code, body)
	}
	var m struct {
		Data map[string]string `json:"data"`
	}
	check(t, json.Unmarshal([]byte(body), &m))
	return m.Data["ClusterConfiguration"]
}

// kubeadmAgrees checks that kubeadm would write the list of the manifests from the configuration in the
// cluster.
func (s *site) kubeadmAgrees(t *testing.T, members ...*host) {
	t.Helper()
	want := clientURLs(members...)
	slices.Sort(want)
	config := s.clusterConfig(t)
	for _, h := range s.etcds {
		if kept := slices.Contains(members, h); strings.Contains(config, h.clientURL()) != kept { // httpEndpoints, too
			t.Errorf("%s is a member: %v; kubeadm-config has\n%s", h.name, kept, config)
		}
	}
	for _, h := range s.cps {
		p, err := parsePod(h.kubeadmWrites(tool("kubernetes/kubeadm"), initConfiguration(h)+"---\n"+config))
		check(t, err)
		got := serversIn(p.Spec.Containers[0].Command)
		if own := h.show().Servers; !slices.Equal(got, own) {
			t.Errorf("kubeadm would write %v for %s, whose manifest has %v", got, h.name, own)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("kubeadm would write %v for %s, expected %v", got, h.name, want)
		}
	}
}

// kubeadmWrites returns the manifest that kubeadm writes for a configuration. kubelet does not see it.
func (h *host) kubeadmWrites(binary, config string) string {
	h.t.Helper()
	root := filepath.Join(ownDirs[0], "kubeadm-root")
	check(h.t, os.MkdirAll(h.path(root+"/tmp"), 0o700))
	h.write(root+"/kubeadm.yaml", config)
	h.must(binary, "--rootfs="+root, "config", "validate", "--config=/kubeadm.yaml")
	h.must(binary, "--rootfs="+root, "init", "phase", "control-plane", "apiserver", "--config=/kubeadm.yaml")
	return h.read(root + manifest)
}

// serversIn returns the servers in a command line.
func serversIn(args []string) []string {
	for _, arg := range args {
		if list, ok := strings.CutPrefix(arg, "--etcd-servers="); ok {
			return strings.Split(list, ",")
		}
	}
	return nil
}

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

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// follow runs the agent on a host.
func (s *site) follow(h *host) {
	s.t.Helper()
	agent := h.start(append([]string{tool("etcdha"), "apiserver", "follow"}, impatient...)...)
	s.agents = append(s.agents, agent)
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
	expect.NoError(h.t, err)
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

// kubeadmWrites returns the manifest that kubeadm writes for a configuration. kubelet does not see it.
func (h *host) kubeadmWrites(binary, config string) string {
	h.t.Helper()
	root := filepath.Join(ownDirs[0], "kubeadm-root")
	expect.NoError(h.t, os.MkdirAll(h.path(root+"/tmp"), 0o700))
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
	expect.NoError(t, json.Unmarshal([]byte(body), &m))
	return m.Data["ClusterConfiguration"]
}

//go:build linux

package controlplane

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// kubeadm starts etcd so that it founds a new cluster on an empty disk. Once each host was guarded, one can lose its disk, and no apiserver
// serves an empty Kubernetes.
func TestGuardedHostsFoundNoCluster(t *testing.T) {
	t.Parallel()
	s := stacked(t, 1)
	s.uploadConfig(singleEtcd)
	s.creates(t, "kept")
	cp1, cp2 := s.cps[0], s.cps[1]
	cp1.takesBack(t)

	for _, h := range s.hosts() {
		h.etcdha("member", "guard", "--yes")
		h.isGuarded(t)
	}
	if config := s.clusterConfig(t); strings.Count(config, "- name: initial-cluster-state\n      value: existing\n") != 1 {
		t.Errorf("kubeadm's configuration in the cluster:\n%s", config)
	}

	cp2.write(kubeadmConfig, initConfiguration(cp2)+"---\n"+s.clusterConfig(t))
	cp2.must(tool("kubernetes/kubeadm"), "init", "phase", "etcd", "local", "--config="+kubeadmConfig) // as kubeadm upgrade does
	cp2.isGuarded(t)

	cp1.burns()
	starts := len(cp1.runs())
	wait.Until(t, "the etcd of cp1 has refused to start several times", func(context.Context) error {
		if code, body, err := s.get(cp1, configMaps+"/kept"); err == nil && code == http.StatusNotFound {
			t.Fatalf("cp1 serves an empty Kubernetes: %s", body)
		}
		n := len(cp1.runs()) - starts
		return wait.That(n > 3, "%d starts", n)
	})
	logs, err := filepath.Glob(filepath.Join(cp1.dir, "etcd.yaml.etcd.*.log"))
	check(t, err)
	refused := func(name string) bool {
		log, _ := os.ReadFile(name)
		return strings.Contains(string(log), "could not retrieve cluster information")
	}
	if !slices.ContainsFunc(logs, refused) {
		t.Errorf("none of the logs %q has the reason", logs)
	}
	if code, body := s.answer(t, cp2, http.MethodGet, configMaps+"/kept", ""); code != http.StatusOK {
		t.Errorf("cp2 answers %d %s", code, body)
	}
}

// isGuarded checks that nothing is left to do. kubelet may be restarting the etcd, which the command refuses.
func (h *host) isGuarded(t *testing.T) {
	t.Helper()
	var r result
	_ = wait.For(t.Context(), wait.Patience, func(context.Context) error {
		r = h.run(tool("etcdha"), "member", "guard")
		return r.err()
	})
	if !strings.HasPrefix(r.stdout, "nothing to do: ") {
		t.Error(r)
	}
}

// takesBack guards a host whose etcd does not start again, because a part of its log is missing. The old manifest comes back.
func (h *host) takesBack(t *testing.T) {
	t.Helper()
	const log = "/var/lib/etcd/member/wal/"
	stray := []string{log + "00000000000000f0-00000000000000f0.wal", log + "00000000000000ff-00000000000000ff.wal"}
	before := h.read(etcdManifest)
	for _, name := range stray {
		h.write(name, "")
	}
	guard := h.start(tool("etcdha"), "member", "guard", "--yes", "--wait=30s")
	wait.Until(t, "the manifest has changed", func(context.Context) error {
		return contains(h.read(etcdManifest), "--initial-cluster-state=existing")
	})
	wait.Until(t, "the old manifest is back", func(context.Context) error {
		return wait.That(guard.ended() || h.read(etcdManifest) == before, "the command still runs, and says:\n%s", guard.stderr())
	})
	for _, name := range stray {
		check(t, os.Remove(h.path(name)))
	}
	if r := guard.wait(); r.code != 1 || !strings.Contains(r.stderr, "the change was taken back, and it is healthy again") || h.read(etcdManifest) != before {
		t.Fatal(r)
	}
}

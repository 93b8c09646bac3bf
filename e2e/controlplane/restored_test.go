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
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A control plane loses its etcd, and comes back on another host: first as it was at a moment, without an object that does
// harm, and then with the whole backup. It serves the objects of the backup again. A client that had seen newer ones is told to
// list again, so that it misses nothing.
func TestRestoredTwice(t *testing.T) {
	t.Parallel()
	s := external(t, 1, 3)
	store := t.TempDir()
	s.creates(t, "kept")
	s.creates(t, "harmful")
	moment := s.leaseIsRenewed(t)
	s.creates(t, "late")
	s.saves(store, s.etcds[0])
	backups, err := filepath.Glob(filepath.Join(store, "*/*/snapshots/*"))
	expect.NoError(t, err)

	s.isRestored(t, 0, store, map[string]bool{"kept": true, "harmful": false, "late": false},
		"--at="+moment, "--without=configmaps/harmful", "--namespace=default")
	s.etcds[1].putsBack()
	s.serves(t, map[string]bool{"harmful": true, "late": false})
	s.isRestored(t, 1, store, map[string]bool{"kept": true, "harmful": true, "late": true}, filepath.Base(backups[0]))
	s.othersComeBackEmpty(t)
}

// othersComeBackEmpty starts etcd on the hosts that were lost, with old flags and empty disks, while the apiservers have the
// old list. The two found a cluster without any data. No apiserver is moved there. When they have been stopped, the agents
// leave the restored member in the list.
func (s *site) othersComeBackEmpty(t *testing.T) {
	t.Helper()
	lost, all := s.etcds[:2], clientURLs(s.etcds...)
	s.startAPIServers(externalEtcd(all))
	for _, h := range lost {
		h.startEtcd(lost[0].peer()+","+lost[1].peer()+","+s.etcds[2].peer(), "new")
	}

	// Before, the agents would see only the restored member, and move the apiservers there.
	wait.Until(t, "the two have bootstrapped a cluster", func(context.Context) error { return lost[0].checkEtcd(lost...) })
	for _, h := range s.cps {
		s.follow(h)
	}

	for i, h := range s.cps {
		wait.Until(t, "the agent of "+h.name+" refuses two clusters", func(context.Context) error {
			return contains(s.agents[i].stderr(), "belongs to another cluster")
		})
		r := h.run(tool("etcdha"), "apiserver", "rewire", "--from-members", "--yes")
		if r.code != 11 || !strings.Contains(r.stderr, "belongs to another cluster") {
			t.Error(r)
		}
		if got := h.written(); !slices.Equal(got, all) {
			t.Errorf("%s has the servers %v", h.name, got)
		}
	}

	for _, h := range lost {
		h.removeEtcd()
	}
	s.eventuallyServe(t, s.etcds[2])
	s.serves(t, map[string]bool{"kept": true, "harmful": true, "late": true})
}

// isRestored removes the etcd of a host, and restores a backup on the next one.
func (s *site) isRestored(t *testing.T, i int, store string, served map[string]bool, backup ...string) {
	t.Helper()
	h, lost := s.etcds[i+1], fmt.Sprintf("lost-%d", i)
	seen := s.creates(t, lost)
	if i > 0 {
		s.saves(store, s.etcds[i]) // of the first restored cluster, whose revisions were raised
	}
	for _, cp := range s.cps {
		expect.NoError(t, os.Remove(cp.path(manifest)))
	}
	for _, cp := range s.cps {
		wait.Until(t, "the apiserver of "+cp.name+" has ended", func(context.Context) error {
			lives := cp.apiservers()
			last := lives[len(lives)-1]
			return wait.That(!last.Ended.IsZero(), "process %d runs since %v", last.PID, last.Started)
		})
	}
	s.etcds[i].removeEtcd()

	h.etcdha(append([]string{
		"restore", "--store=" + store, "--kubernetes", "--restore-id=" + h.name, "--data-dir=/var/lib/etcd",
		"--name=" + h.name, "--initial-cluster=" + h.peer(), "--initial-advertise-peer-urls=" + h.peerURL(),
	}, backup...)...)
	h.startEtcd(h.peer(), "new")
	s.startAPIServers(externalEtcd([]string{h.clientURL()}))

	served[lost] = false
	s.serves(t, served)
	_, body, err := s.get(s.cps[0], configMaps+"?watch=1&timeoutSeconds=5&resourceVersion="+seen)
	if err != nil || !strings.Contains(body, `"code":410`) {
		t.Errorf("restore %d: a watch from revision %s gets %q, %v", i+1, seen, body, err)
	}
}

// serves checks which ConfigMaps an apiserver has.
func (s *site) serves(t *testing.T, want map[string]bool) {
	t.Helper()
	for name, exists := range want {
		code, body := s.answer(t, s.cps[0], http.MethodGet, configMaps+"/"+name, "")
		if code != map[bool]int{true: http.StatusOK, false: http.StatusNotFound}[exists] {
			t.Errorf("%s: status %d, and it should exist: %v; %s", name, code, exists, body)
		}
	}
}

// leaseIsRenewed waits until an apiserver renews its lease, and returns the time in it.
func (s *site) leaseIsRenewed(t *testing.T) (at string) {
	t.Helper()
	begin := time.Now()
	wait.Until(t, "a lease is renewed", func(context.Context) error {
		_, body, err := s.get(s.cps[0], "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases")
		var list coordinationv1.LeaseList
		if err == nil {
			err = json.Unmarshal([]byte(body), &list)
		}
		if err != nil {
			return err
		}
		for _, lease := range list.Items {
			if lease.Spec.RenewTime != nil && lease.Spec.RenewTime.After(begin) {
				at = lease.Spec.RenewTime.Format(time.RFC3339Nano)
			}
		}
		return wait.That(at != "", "none since %v: %s", begin, body)
	})
	return at
}

// putsBack runs the line of docs/restore.md that puts back what a restore has left out.
func (h *host) putsBack() {
	h.t.Helper()
	line := script(h.t, "restore.md", "Leave objects out")[0]
	h.must("env", "PATH="+tool("etcd37")+":"+os.Getenv("PATH"), "ETCDCTL_ENDPOINTS="+h.clientURL(), "ETCDCTL_CACERT="+pki+"/etcd/ca.crt",
		"ETCDCTL_CERT="+pki+"/etcd/healthcheck-client.crt", "ETCDCTL_KEY="+pki+"/etcd/healthcheck-client.key", "sh", "-c", line)
}

// creates creates a ConfigMap, and returns its revision.
func (s *site) creates(t *testing.T, name string) (revision string) {
	t.Helper()
	wait.Until(t, name+" is created", func(context.Context) error { // the namespace may not exist yet
		code, answer := s.answer(t, s.cps[0], http.MethodPost, configMaps, fmt.Sprintf(`{"metadata":{"name":%q}}`, name))
		return wait.That(code < http.StatusMultipleChoices, "status %d: %s", code, answer)
	})
	_, body := s.answer(t, s.cps[0], http.MethodGet, configMaps+"/"+name, "")
	var created struct {
		Metadata struct{ ResourceVersion string }
	}
	expect.NoError(t, json.Unmarshal([]byte(body), &created))
	return created.Metadata.ResourceVersion
}

func (s *site) saves(store string, member *host) {
	s.t.Helper()
	s.cps[0].etcdha(append([]string{"snapshot", "save", "--store=" + store}, etcdFlags(member)...)...)
}

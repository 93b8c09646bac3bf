//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// elected are the components that elect a leader.
var elected = []string{"kube-controller-manager", "kube-scheduler"}

// startElected makes kubelet run the elected components on a host.
func (h *host) startElected(etcd string) {
	h.t.Helper()
	h.kubeadm(etcd, "kubeconfig", "all")
	for _, name := range elected {
		h.kubeadm(etcd, "control-plane", strings.TrimPrefix(name, "kube-"))
	}
}

// ledBy returns an error unless the instance of a component on that host leads.
func (s *site) ledBy(component string, h *host) error {
	holder, err := s.holder(component)
	if err != nil {
		return err
	}
	name, _, _ := strings.Cut(holder, "_")
	return wait.That(name == h.name, "%q leads", holder)
}

// holder returns the identity of the instance that leads. Each process has another one.
func (s *site) holder(component string) (string, error) {
	code, body, err := s.get(s.cps[0], "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/"+component)
	if err != nil {
		return "", err
	}
	var lease coordinationv1.Lease
	if code != http.StatusOK {
		return "", fmt.Errorf("status %d: %s", code, body)
	}
	if err := json.Unmarshal([]byte(body), &lease); err != nil {
		return "", fmt.Errorf("%w: %s", err, body)
	}
	if lease.Spec.HolderIdentity == nil {
		return "", fmt.Errorf("the lease has no holder: %s", body)
	}
	return *lease.Spec.HolderIdentity, nil
}

// eventuallyLeads waits until a host has the leaders of all components.
func (s *site) eventuallyLeads(t *testing.T, h *host) {
	t.Helper()
	for _, component := range elected {
		wait.Until(t, component+" leads on "+h.name, func(context.Context) error { return s.ledBy(component, h) })
	}
}

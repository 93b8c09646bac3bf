//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// losesLeader kills the leading scheduler. Another process leads within the time that the audit has predicted.
func (s *site) losesLeader(t *testing.T) {
	t.Helper()
	h := s.cps[1]
	if s.ledBy(elected[1], s.cps[0]) == nil { // the lease is short, and can have run out
		h = s.cps[0]
	}

	costs := s.audit(t).costs(h)
	predicted := costs[slices.IndexFunc(costs, func(c audit.Cost) bool { return c.Part == audit.PartScheduler })]
	old, _ := s.holder(elected[1])

	killed := time.Now()
	expect.NoError(t, h.call("Signal", SignalArgs{h.pid(elected[1]), unix.SIGKILL}, nil))
	wait.Until(t, "another scheduler leads", func(context.Context) error {
		holder, err := s.holder(elected[1])
		if err != nil {
			return err
		}
		return wait.That(holder != old, "%q leads", holder)
	})

	took, longest := time.Since(killed), time.Duration(predicted.Seconds)*time.Second
	t.Logf("another scheduler leads after %v of at most %v", took.Round(time.Millisecond), longest)
	if predicted.Effect != audit.Pauses || took > longest+slack {
		t.Errorf("another scheduler leads after %v, and the audit has predicted: %+v", took, predicted)
	}
}

// fails cuts off a node that has the leader of etcd and those of elected components, until during returns. Each part of the control plane
// works again within the time that the audit has predicted. On the node itself, an audit has neither quorum nor API.
func (s *site) fails(t *testing.T, h *host, during func()) {
	t.Helper()
	lb := s.etcds[0]
	s.cps[0].etcdha("member", "move-leader", h.name, "--yes")
	costs := s.audit(t).costs(h)

	works := map[string]func(context.Context) error{
		audit.PartEtcd:        func(context.Context) error { return s.writes("cut-off") },
		audit.PartControllers: func(context.Context) error { return s.ledBy(elected[0], s.cps[0]) },
		audit.PartScheduler:   func(context.Context) error { return s.ledBy(elected[1], s.cps[0]) },
		audit.PartAPI: func(context.Context) error { // people reach it through the load balancer, and Pods through this Service
			_, body, err := s.get(s.cps[0], "/api/v1/namespaces/default/endpoints/kubernetes")
			if err != nil {
				return err
			}
			if strings.Contains(body, h.address) {
				return fmt.Errorf("the Service still has %s: %s", h.address, body)
			}
			return s.answersAlways(lb)
		},
	}

	expect.NoError(t, ip("link set "+h.port()+" down"))
	cut := time.Now()
	const limit = 10 * time.Second
	late := fmt.Sprint((limit + slack).Seconds()) // its process has to start, too
	alone := h.start("timeout", late, tool("etcdha"), "audit", "--kubeconfig="+superAdmin, "--wait="+limit.String())

	for _, cost := range costs { // the shortest time first
		if works[cost.Part] == nil {
			continue
		}
		wait.Until(t, cost.Part+" works again", works[cost.Part])
		took, longest := time.Since(cut), time.Duration(cost.Seconds)*time.Second
		t.Logf("%s works after %v of at most %v", cost.Part, took.Round(time.Millisecond), longest)
		if cost.Effect != audit.Stays && cost.Effect != audit.Pauses {
			t.Errorf("%s works again, and the audit has predicted: %+v", cost.Part, cost)
		}
		if took > longest+slack {
			t.Errorf("%s works again after %v, want at most %v: %+v", cost.Part, took, longest+slack, cost)
		}
	}

	r := alone.waitDone() // exit code 124 if it was late
	for _, want := range []string{"FAIL  etcd-quorum ", "so    apiservers-ready ", lb.address + ":6443 does not serve"} {
		if !strings.Contains(r.stdout, want) {
			t.Errorf("without quorum and API, the audit does not say %q: %v", want, r)
		}
	}

	during()
	expect.NoError(t, ip("link set "+h.port()+" up"))
}

// writes returns an error unless the first apiserver has stored an object.
func (s *site) writes(name string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second) // a write that has met no leader waits for longer
	defer cancel()
	code, body, err := s.ask(ctx, s.cps[0], http.MethodPost, configMaps, fmt.Sprintf(`{"metadata":{"name":%q}}`, name))
	if err != nil {
		return err
	}
	// An earlier answer may have been late.
	return wait.That(code == http.StatusCreated || code == http.StatusConflict, "status %d: %s", code, body)
}

// answersAlways returns an error unless a load balancer leads only to apiservers that are ready. Each request has a new connection.
func (s *site) answersAlways(lb *host) error {
	for range 2 * len(s.cps) {
		if err := s.checkReady(lb); err != nil {
			return err
		}
	}
	return nil
}

//go:build linux

package controlplane

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// shown is the output of apiserver show -w json.
type shown struct {
	File     string   `json:"file"`
	Form     string   `json:"form"`
	Flag     string   `json:"flag"`
	Topology string   `json:"topology"`
	Servers  []string `json:"servers"`
}

func (h *host) show(more ...string) shown {
	h.t.Helper()
	r := h.etcdha(append([]string{"apiserver", "show", "-w", "json"}, more...)...)
	var s shown
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
		h.t.Fatalf("%v: %v", r, err)
	}
	return s
}

// etcdha runs etcdha on the host, which has to succeed.
func (h *host) etcdha(args ...string) result {
	h.t.Helper()
	return h.must(append([]string{tool("etcdha")}, args...)...)
}

func sorted(list []string) []string { return slices.Sorted(slices.Values(list)) }

const stackedServer = "https://127.0.0.1:2379"

// areStacked checks that both apiservers use the member of their host, and have restarted one at a time.
func (s *site) areStacked(t *testing.T) {
	t.Helper()
	for _, h := range s.cps {
		got := h.show()
		expect.Equal(t, h.name+": topology", got.Topology, "stacked")
		expect.Equal(t, h.name+": servers", got.Servers, []string{stackedServer})
		expect.Equal(t, h.name+": servers of the running process", h.running(), got.Servers)
	}
	s.oneEach(t)
	s.neverBothRestarting(t)
}

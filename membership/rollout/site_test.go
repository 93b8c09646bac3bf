package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A site is a simulated cluster with its hosts. The host mN has the address 192.0.2.N.
type site struct {
	t *testing.T
	*membershiptest.Cluster
	id    uint64
	hosts []*fakeHost

	leavesFailure  bool // commands do not take a failed start back
	lacksKeyOfCA   bool
	knowsOnlyNames bool // ssh accepts no address, as if known_hosts had only names

	journal  []byte
	marks    []apiserver.Withdrawal
	revision int64           // of the last mark
	nodes    map[string]bool // the Nodes of Kubernetes; true: cordoned
	kubeadm  string          // the settings in its configuration
}

// newSite returns the hosts m1 to m5 and the apiserver's host m9. The members of the description run there as units, beside the service.
func newSite(t *testing.T, description string) *site {
	s := &site{t: t, Cluster: membershiptest.New(t, description), nodes: make(map[string]bool)}
	s.CatchUp = 1e9
	for _, n := range []int{1, 2, 3, 4, 5, 9} {
		s.hosts = append(s.hosts, &fakeHost{site: s, name: fmt.Sprint("m", n), address: fmt.Sprint("192.0.2.", n)})
		s.hosts[len(s.hosts)-1].version = "3.6.16"
	}

	seen := s.observe()
	s.id = seen.ClusterID
	for _, m := range seen.Listed() {
		h := s.host(m.Name)
		h.flags = []string{
			"--name=" + m.Name, "--data-dir=/var/lib/etcd", "--initial-advertise-peer-urls=" + m.PeerURLs[0], "--listen-peer-urls=" + m.PeerURLs[0],
			"--advertise-client-urls=" + m.ClientURLs[0], "--listen-client-urls=" + m.ClientURLs[0],
			"--trusted-ca-file=/pki/ca.crt", "--cert-file=/pki/server.crt", "--key-file=/pki/server.key",
		}
		h.owner, h.isDown = datadir.Owner{Cluster: s.id, Member: uint64(m.ID)}, m.Status == nil
		h.hasProgram, h.hasCertificate, h.hasService, h.hasSecrets = true, true, true, true
	}

	s.host("m9").rewire()
	return s
}

// stacked makes each host of a member a control-plane node of kubeadm.
func (s *site) stacked() *site {
	s.host("m9").report = nil
	for _, h := range s.hosts {
		if h.flags != nil {
			h.becomeNode()
		}
	}
	return s
}

func (s *site) host(name string) *fakeHost {
	for _, h := range s.hosts {
		if h.name == name || h.address == name {
			return h
		}
	}
	return nil
}

func (s *site) observe() *membership.Observation {
	s.t.Helper()
	seen, err := membership.Observe(s.t.Context(), s.Cluster, membership.ObserveOptions{Endpoints: s.Endpoints(), Now: s.Now, Sleep: s.Sleep})
	expect.NoError(s.t, err)
	return seen
}

func (s *site) members() (all []membership.Listed) {
	list, err := s.Members(s.t.Context(), s.host(s.Leader()).clientURL(), false)
	expect.NoError(s.t, err)
	return list.Members
}

// unfinished is what etcdha member status reports of the cluster.
func (s *site) unfinished() []unfinished.Work {
	return unfinished.OfChange(s.journal, s.id, s.members())
}

// state describes all that a finished change leaves behind, except on hosts that are down.
func (s *site) state() string {
	var lines []string
	for _, m := range s.members() {
		lines = append(lines, fmt.Sprintf("member %s learner=%t", m.PeerURLs[0], m.Learner))
	}
	for _, h := range s.hosts {
		if !h.isDown {
			lines = append(lines, h.state())
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%s\nNodes %v, kubeadm %q, marks %v, journal %q", strings.Join(lines, "\n"), s.nodes, s.kubeadm, s.marks, s.journal)
}

// A store is the keys of etcdha in the cluster, as one command uses them.
type store struct {
	apiserver.Registry // the rest is not used
	*command
}

func (s store) Read(context.Context, string) ([]byte, error) { return s.journal, nil }

func (s store) Write(_ context.Context, _ string, data []byte) error {
	return s.call(func() error { s.journal = data; return nil })
}

func (s store) Mark(context.Context, []string, string, time.Time) (func(), error) {
	return func() {}, nil
}

func (s store) Withdraw(_ context.Context, marks ...apiserver.Withdrawal) error {
	return s.call(func() error {
		s.revision++
		for _, mark := range marks {
			mark.Revision = s.revision
			s.marks = append(slices.DeleteFunc(s.marks, func(old apiserver.Withdrawal) bool { return old.ID == mark.ID }), mark)
		}
		return nil
	})
}

func (s store) Readmit(_ context.Context, ids ...uint64) error {
	return s.call(func() error {
		s.marks = slices.DeleteFunc(s.marks, func(mark apiserver.Withdrawal) bool { return slices.Contains(ids, mark.ID) })
		return nil
	})
}

func (s store) Withdrawals(context.Context) ([]apiserver.Withdrawal, int64, error) {
	return s.marks, s.revision, nil
}

func (s store) Forget(context.Context, apiserver.Report) error { return nil }
func (s store) Kubernetes(context.Context) (bool, error)       { return true, nil }

func (s store) Endpoints(context.Context) (all []apiserver.Endpoint, _ error) {
	for _, h := range s.hosts {
		if h.isNode { // its mirror pod shows the list
			h.rewire()
		}
		if h.report != nil && !h.isDown && !h.isAPIServerStopped {
			all = append(all, apiserver.Endpoint{Address: h.address, Report: h.report})
		}
	}
	return all, nil
}

func (s *site) isMember(id uint64) bool {
	return slices.ContainsFunc(s.members(), func(m membership.Listed) bool { return m.ID == quorum.ID(id) })
}

package members

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// site is a real etcd cluster on the hosts m1, m2 and so on, whose membership changes. Members reach each
// other through a network with links that can be cut. Clients reach every host.
type site struct {
	*throwaway.Cluster
	t       *testing.T
	version string
	net     *network

	mu      sync.Mutex // guards the processes, which the operator and the test start and stop
	paused  map[string]bool
	down    map[string]bool   // hosts on which the operator starts nothing
	life    map[string]uint64 // id of the member whose data is on a host
	clients map[string]*clientv3.Client
}

// newSite starts a cluster on the first hosts. The other hosts are idle.
func newSite(t *testing.T, version string, members, hosts int) *site {
	t.Helper()
	s := &site{
		t: t, version: version, net: newNetwork(t),
		paused: make(map[string]bool), down: make(map[string]bool), life: make(map[string]uint64), clients: make(map[string]*clientv3.Client),
	}

	dir := t.TempDir()
	c, err := throwaway.New(throwaway.Options{
		Parent: dir, Members: members, Command: e2etest.EtcdCommand(need.Built(t, "etcd"+version+"/etcd")),
		Token: "e2e-" + filepath.Base(dir), Quota: e2etest.AmpleQuota, Now: time.Now, PeerProxy: s.net.proxy,
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Cluster = c
	t.Cleanup(s.close)

	for _, m := range c.Members {
		s.net.know(m.Name, m.PeerURL)
	}

	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	for _, m := range s.members() {
		s.life[m.Name] = m.ID
	}

	for i := members; i < hosts; i++ {
		m, err := c.NewMember(fmt.Sprintf("m%d", i+1))
		if err != nil {
			t.Fatal(err)
		}
		s.net.know(m.Name, m.PeerURL)
	}
	return s
}

func (s *site) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, client := range s.clients {
		_ = client.Close()
	}
	if s.t.Failed() {
		_, _ = s.KeepLogs(s.t.ArtifactDir()) // for go test -artifacts
	}
	_ = s.Close()
}

func (s *site) host(name string) *throwaway.Server {
	i := slices.IndexFunc(s.Members, func(m *throwaway.Server) bool { return m.Name == name })
	if i < 0 {
		panic("no host " + name)
	}
	return s.Members[i]
}

// on returns the flags with which a tool connects to the etcd on these hosts.
func (s *site) on(names ...string) []string {
	var endpoints []string
	for _, name := range names {
		endpoints = append(endpoints, s.host(name).ClientURL)
	}
	config := s.Config()
	return []string{
		"--endpoints=" + strings.Join(endpoints, ","),
		"--cacert=" + config.CACert, "--cert=" + config.Cert, "--key=" + config.Key,
	}
}

// etcdctl returns the path of etcdctl in the site's version.
func (s *site) etcdctl() string { return e2etest.Tool("etcd" + s.version + "/etcdctl") }

// client returns a client of the etcd on one host.
func (s *site) client(name string) *clientv3.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clients[name] == nil {
		config := s.Config()
		client, err := config.Dial(s.host(name).ClientURL)
		if err != nil {
			panic(err) // only invalid certificates cause an error
		}
		s.clients[name] = client
	}
	return s.clients[name]
}

// kill ends the etcd on a host, and prevents the operator from starting it.
func (s *site) kill(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		s.down[name], s.paused[name] = true, false
		s.KillMember(s.host(name))
	}
}

// mayRun lets the operator start an etcd on that host again.
func (s *site) mayRun(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down[name] = false
}

func (s *site) pause(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.host(name).Pause(); err == nil {
		s.paused[name] = true
	}
}

func (s *site) resume(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused[name] = false
	_ = s.host(name).Resume() // it may have been killed
}

// running returns the hosts with a running etcd that can answer.
func (s *site) running() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for _, m := range s.Members {
		if !m.Exited() && !s.paused[m.Name] {
			names = append(names, m.Name)
		}
	}
	return names
}

// list returns the member list of a host, or the linearizable one.
func (s *site) list(ctx context.Context, host string, linearizable bool) ([]*pb.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*e2etest.AnswerTime)
	defer cancel()
	resp, err := pb.NewClusterClient(s.client(host).ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
	if err != nil {
		return nil, err
	}
	return resp.Members, nil
}

// members returns the linearizable member list, from any host. During an election, there is none.
func (s *site) members() []*pb.Member {
	for range 5 {
		for _, host := range s.running() {
			if list, err := s.list(s.t.Context(), host, true); err == nil {
				return list
			}
		}
	}
	return nil
}

// member returns the member with a name, or with the peer URL of that host.
func (s *site) member(name string) *pb.Member {
	for _, m := range s.members() {
		if m.Name == name || slices.Contains(m.PeerURLs, s.host(name).PeerURL) {
			return m
		}
	}
	return nil
}

func (s *site) id(name string) string {
	s.t.Helper()
	var m *pb.Member
	wait.Until(s.t, name+" is in the list", func(context.Context) error {
		if m = s.member(name); m == nil {
			return fmt.Errorf("the members are %v", s.members())
		}
		return nil
	})
	return fmt.Sprintf("%x", m.ID)
}

// voters and learners return the sorted names in the linearizable member list.
func (s *site) voters() []string   { return s.names(false) }
func (s *site) learners() []string { return s.names(true) }

func (s *site) names(learners bool) []string {
	names := []string{}
	for _, m := range s.members() {
		if m.IsLearner == learners {
			names = append(names, s.hostOf(m))
		}
	}
	slices.Sort(names)
	return names
}

// hostOf returns the host of a member.
func (s *site) hostOf(m *pb.Member) string {
	for _, h := range s.Members {
		if slices.Contains(m.PeerURLs, h.PeerURL) {
			return h.Name
		}
	}
	return fmt.Sprintf("stranger %x", m.ID)
}

// leader returns the host of the leader.
func (s *site) leader() string {
	s.t.Helper()
	var leader string
	wait.Until(s.t, "there is a leader", func(context.Context) error {
		return s.onAnyHost(func(host string) error {
			status, err := s.status(host)
			if err != nil {
				return err
			}
			leader = host
			return wait.That(status.Leader == status.Header.MemberId && status.Leader != 0, "its leader is %x", status.Leader)
		})
	})
	return leader
}

// onAnyHost calls try for each running host until it returns nil. Otherwise it returns the errors of all hosts.
func (s *site) onAnyHost(try func(host string) error) error {
	hosts := s.running()
	seen := []error{fmt.Errorf("the running hosts are %q", hosts)}
	for _, host := range hosts {
		err := try(host)
		if err == nil {
			return nil
		}
		seen = append(seen, fmt.Errorf("%s: %w", host, err))
	}
	return errors.Join(seen...)
}

func (s *site) status(host string) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), e2etest.AnswerTime)
	defer cancel()
	return pb.NewMaintenanceClient(s.client(host).ActiveConnection()).Status(ctx, &pb.StatusRequest{})
}

// statusOf repeats the request until the member answers in time.
func (s *site) statusOf(host string) (status *pb.StatusResponse) {
	s.t.Helper()
	wait.Until(s.t, host+" answers", func(context.Context) (err error) {
		status, err = s.status(host)
		return err
	})
	return status
}

// allAnswer returns nil if every member that has ever started, except one, follows a leader.
func (s *site) allAnswer(except string) error {
	list := s.members()
	for _, m := range list {
		if host := s.hostOf(m); m.Name != "" && host != except {
			status, err := s.status(host)
			if err != nil {
				return fmt.Errorf("%s: %w", host, err)
			}
			if status.Leader == 0 {
				return fmt.Errorf("%s has no leader in term %d", host, status.RaftTerm)
			}
		}
	}
	return wait.That(len(list) > 0, "none of the hosts %q lists the members", s.running())
}

// follower returns a voter that is not the leader.
func (s *site) follower() string {
	s.t.Helper()
	return s.otherThan(s.leader(), "")
}

// otherThan returns a voter that is neither a nor b.
func (s *site) otherThan(a, b string) (other string) {
	s.t.Helper()
	wait.Until(s.t, fmt.Sprintf("there is a voter besides %q and %q", a, b), func(context.Context) error {
		voters := s.voters()
		if i := slices.IndexFunc(voters, func(name string) bool { return name != a && name != b }); i >= 0 {
			other = voters[i]
		}
		return wait.That(other != "", "the voters are %q", voters)
	})
	return other
}

// checkQuorum returns nil if a write through that host is acknowledged.
func (s *site) checkQuorum(host string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Second) // an election takes at most 1 s
	defer cancel()
	_, err := s.client(host).Put(ctx, "/quorum", "there")
	return err
}

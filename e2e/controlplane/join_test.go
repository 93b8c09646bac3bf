//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Whatever has happened to the hosts of a cluster, the same line on each brings them back, and never founds a new one.
func TestHostsJoinByOneLine(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	members := s.etcds
	s.startEtcds(members...)
	wait.Until(t, "the cluster serves", func(context.Context) error {
		return members[0].run(append([]string{tool("etcd37/etcdctl"), "put", "kept", "yes"}, etcdFlags(members[0])...)...).err()
	})
	s.votes(t, members...)

	t.Run("nothing has happened", func(t *testing.T) {
		says(t, members[0].joins(t, 0), "e1 is a member, and has its data")
	})
	t.Run("the leader has lost its disk", func(t *testing.T) {
		s.losesItsDisk(t, s.leads(t, members))
	})
	t.Run("a follower has lost its disk", func(t *testing.T) {
		leader := s.leads(t, members)
		for _, h := range members {
			if h != leader {
				s.losesItsDisk(t, h)
				return
			}
		}
	})
	t.Run("all hosts boot together", func(t *testing.T) {
		for _, h := range members {
			h.must("sh", "-c", stopEtcd)
		}
		// As after etcdha member guard: in the next story, kubelet may start it alone on an empty disk.
		members[0].must("sed", "-i", "s/initial-cluster-state=new/initial-cluster-state=existing/", "/etc/kubernetes/etcd.yaml")
		says(t, members[0].joins(t, 0, "--wait=5s"), "etcd has its data")
		members[1].joins(t, 0)
		members[2].joins(t, 0)
		s.votes(t, members...)
	})
	t.Run("the others are out of reach", func(t *testing.T) {
		members[1].must("sh", "-c", stopEtcd)
		members[2].must("sh", "-c", stopEtcd)
		members[0].burns()
		says(t, members[0].joins(t, 1, "--wait=6s"), "this host has no data")
		members[1].joins(t, 0)
		members[2].joins(t, 0)
		members[0].joins(t, 0)
		s.votes(t, members...)
	})
	t.Run("a removed member returns with its data", func(t *testing.T) {
		h := members[2]
		h.must("sh", "-c", stopEtcd)
		members[0].etcdha("member", "remove", h.name, "--yes")
		says(t, h.joins(t, 11), "which was removed", "--set-aside")
		h.joins(t, 0, "--set-aside")
		s.votes(t, members...)
	})
	t.Run("two hosts join at the same time", func(t *testing.T) {
		var joining []*command
		for _, h := range members[1:] {
			members[0].etcdha("member", "remove", h.name, "--yes")
			h.must("sh", "-c", stopEtcd+"; rm -r /var/lib/etcd/member")
		}
		for _, h := range members[1:] {
			joining = append(joining, h.start(tool("etcdha"), "member", "join", "--wait=1m"))
		}
		for _, c := range joining {
			if r := c.wait(); r.code != 0 {
				t.Error(r)
			}
		}
		s.votes(t, members...)
	})
	t.Run("an etcd has founded a cluster of its own", func(t *testing.T) {
		h := members[0]
		if s.leads(t, members) == h { // the member of the leader would come back by itself
			h = members[1]
		}
		h.startEtcd(h.peer(), "new") // as kubeadm upgrade writes it
		s.votes(t, members...)
		h.burns()
		others := slices.DeleteFunc(slices.Clone(members), func(other *host) bool { return other == h })
		endpoints := "--endpoints=" + strings.Join(clientURLs(others...), ",")
		wait.Until(t, h.name+" has founded a cluster", func(context.Context) error {
			return h.run("test", "-e", "/var/lib/etcd/member/wal").err()
		})
		founderFirst := "--endpoints=" + strings.Join(clientURLs(append([]*host{h}, others...)...), ",")
		says(t, others[0].joins(t, 0, founderFirst), others[0].name+" is a member, and has its data")
		says(t, h.joins(t, 11, "--wait=10s", endpoints), "--set-aside")
		h.joins(t, 0, "--wait=30s", "--set-aside", endpoints)
		s.votes(t, members...)
	})
	t.Run("all disks are lost", func(t *testing.T) {
		for _, h := range members { // as after etcdha member guard
			h.write(etcdManifest, strings.ReplaceAll(h.read(etcdManifest), "initial-cluster-state=new", "initial-cluster-state=existing"))
		}
		s.votes(t, members...)
		lose(members...)
		for _, h := range members {
			h.must("mv", "/etc/kubernetes/etcd.yaml", manifests)
		}
		for _, h := range members {
			says(t, h.joins(t, 1, "--wait=6s"), "this host has no data")
		}
	})
}

// losesItsDisk loses the disk of a member, which comes back by one line. A command that is killed at any time changes nothing in that.
func (s *site) losesItsDisk(t *testing.T, h *host) {
	t.Helper()
	h.burns()
	for _, after := range []time.Duration{time.Second, 3 * time.Second} {
		c := h.start(tool("etcdha"), "member", "join")
		time.Sleep(after)
		c.signal(9)
		c.wait()
	}
	h.joins(t, 0, "--set-aside", "--wait=30s") // kubelet may have been faster, and etcd cannot use what it has begun
	h.joins(t, 0)
	s.votes(t, s.etcds...)
}

// burns removes the data of the host, whose etcd kubelet starts again.
func (h *host) burns() {
	h.t.Helper()
	h.must("mv", "/var/lib/etcd/member", "/var/lib/etcd/burnt") // at once: etcd writes into it
	h.ends(unix.SIGKILL, "etcd")
	h.must("rm", "-r", "/var/lib/etcd/burnt")
}

// joins types the line, with an exit code.
func (h *host) joins(t *testing.T, code int, flags ...string) result {
	t.Helper()
	r := h.run(append([]string{tool("etcdha"), "member", "join", "--wait=1m"}, flags...)...)
	if r.code != code {
		t.Fatalf("expected exit %d\n%s", code, r)
	}
	return r
}

func says(t *testing.T, r result, words ...string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(r.stderr, w) {
			t.Errorf("it does not say %q\n%s", w, r)
		}
	}
}

// votes waits until exactly these members vote and are healthy, and have the key from the beginning.
func (s *site) votes(t *testing.T, members ...*host) {
	t.Helper()
	want := fmt.Sprintf("%d voters, %[1]d healthy", len(members))
	all := "--endpoints=" + strings.Join(clientURLs(members...), ",")
	wait.Until(t, want, func(context.Context) error {
		status := members[0].run(tool("etcdha"), "member", "status", all)
		return wait.That(strings.HasPrefix(status.stdout, want), "%v", status)
	})
	for _, h := range members {
		var r result
		wait.Until(t, h.name+" answers", func(context.Context) error {
			r = h.run(append([]string{tool("etcd37/etcdctl"), "get", "kept"}, etcdFlags(h)...)...)
			return r.err()
		})
		if r.stdout != "kept\nyes\n" {
			t.Fatalf("%s has lost the key\n%s", h.name, r)
		}
	}
}

// leads returns the host of the leader.
func (s *site) leads(t *testing.T, members []*host) (leader *host) {
	t.Helper()
	wait.Until(t, "a member leads", func(context.Context) error {
		var seen []result
		for _, h := range members {
			var status []struct {
				Status struct {
					Header struct {
						MemberID uint64 `json:"member_id"`
					}
					Leader uint64
				}
			}
			r := h.run(append([]string{tool("etcd37/etcdctl"), "endpoint", "status", "-w", "json"}, etcdFlags(h)...)...)
			seen = append(seen, r)
			if json.Unmarshal([]byte(r.stdout), &status) == nil && len(status) == 1 && status[0].Status.Leader == status[0].Status.Header.MemberID {
				leader = h
			}
		}
		return wait.That(leader != nil, "%v", seen)
	})
	return leader
}

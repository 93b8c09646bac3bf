package members

import (
	"context"
	"fmt"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// defragmentationWhileClientsWrite defragments every member, the leader last, while clients write.
func defragmentationWhileClientsWrite(t *testing.T) {
	s := newSite(t, "37", 3, 3)
	w := s.write()

	var before map[string]int64
	var leader, out string
	wait.Until(t, "the only election is the move of the leader", func(context.Context) error {
		s.leaveHoles(t)
		term := s.statusOf("m1").RaftTerm
		before, leader = s.sizes(t), s.leader()
		out = s.etcdha(t, "m1", "member", "defrag")
		now := s.statusOf("m1").RaftTerm
		return wait.That(now <= term+1, "the term went from %d to %d", term, now)
	})

	w.flows(t)
	w.stop(t)

	for name, size := range s.sizes(t) {
		if size > before[name]/2 {
			t.Errorf("the db of %s has %d bytes, and had %d", name, size, before[name])
		}
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if last := lines[len(lines)-1]; len(lines) != 3 || !strings.HasPrefix(last, "Finished defragmenting "+leader+":") {
		t.Errorf("the leader %s was not the last of three:\n%s", leader, out)
	}
	if w.gap > e2etest.LongestGap {
		t.Errorf("clients could not write for %v", w.gap)
	}
}

// leaveHoles writes and deletes keys, so that most pages of the dbs are free.
func (s *site) leaveHoles(t *testing.T) {
	t.Helper()
	client := s.client("m1")
	value := strings.Repeat("v", 64<<10)
	var revision int64
	for i := range 200 {
		revision = wait.Etcd(t, func(ctx context.Context) (*clientv3.PutResponse, error) {
			return client.Put(ctx, fmt.Sprintf("/hole/%d", i%4), value)
		}).Header.Revision
	}
	e2etest.Compact(t, client, revision)
}

func (s *site) sizes(t *testing.T) map[string]int64 {
	t.Helper()
	sizes := make(map[string]int64)
	for _, host := range s.running() {
		sizes[host] = s.statusOf(host).DbSize
	}
	return sizes
}

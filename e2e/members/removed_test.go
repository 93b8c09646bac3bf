package members

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// exited returns the condition that the process of a member has ended.
func exited(m *throwaway.Server) func(context.Context) error {
	return func(context.Context) error {
		if m.Exited() {
			return nil
		}
		log, err := os.ReadFile(m.LogFile)
		if err != nil {
			return err
		}
		return fmt.Errorf("%s runs, and its log ends with\n%s", m.Name, log[max(0, len(log)-2000):])
	}
}

// endsInOrder waits for the end of a removed member. etcd would panic on a status request at that time.
func endsInOrder(t *testing.T, m *throwaway.Server) {
	t.Helper()
	wait.Until(t, m.Name+" ends", exited(m))
	log, err := os.ReadFile(m.LogFile)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(log), "the member has been permanently removed from the cluster") || strings.Contains(string(log), "panic") {
		t.Errorf("%s did not end as a removed member does:\n%s", m.Name, log[max(0, len(log)-2000):])
	}
}

// Running members are removed, a follower and then the leader. Their processes end without a panic.
func TestRemovedMembersEndInOrder(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 3)
	leader := leaderURL(t, c)
	var members []*throwaway.Server
	for _, m := range c.Members {
		if m.ClientURL != leader {
			members = append([]*throwaway.Server{m}, members...)
		} else {
			members = append(members, m)
		}
	}
	for _, m := range []*throwaway.Server{members[0], members[2]} {
		e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "remove", m.Name)...)
		endsInOrder(t, m)
	}
}

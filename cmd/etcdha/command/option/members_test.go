package option

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// busyCluster answers no linearizable request for a while, as etcd does while it applies a large deletion.
type busyCluster struct {
	MemberClient
	cluster *membershiptest.Cluster
	until   time.Time
}

func (c busyCluster) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	return c.cluster.Status(ctx, endpoint)
}

func (c busyCluster) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if linearizable && c.cluster.Now().Before(c.until) {
		return membership.List{}, context.DeadlineExceeded
	}
	return c.cluster.Members(ctx, endpoint, linearizable)
}

// observeLeader calls [Cluster.ObserveLeader] for a cluster that is busy for the given time, and returns what it has printed.
func observeLeader(t *testing.T, description string, busy time.Duration) (stderr string, err error) {
	t.Helper()
	cluster := membershiptest.New(t, description)

	now, sleep := cmdline.Now, cmdline.Sleep
	t.Cleanup(func() { cmdline.Now, cmdline.Sleep = now, sleep })
	cmdline.Now, cmdline.Sleep = cluster.Now, cluster.Sleep

	var printed strings.Builder
	call := &cmdline.Call{Console: console.Console{Stderr: &printed, Now: cluster.Now}}
	m := &Cluster{Client: busyCluster{cluster: cluster, until: cluster.Now().Add(busy)}, Endpoints: cluster.Endpoints()}
	_, _, err = m.ObserveLeader(t.Context(), call)
	return printed.String(), err
}

func TestACommandWaitsForABusyCluster(t *testing.T) {
	for _, description := range []string{"m1 leader", "m1 leader\nm2\nm3", "m1 leader\nm2\nm3 stopped"} {
		stderr, err := observeLeader(t, description, time.Minute)
		if err != nil {
			t.Errorf("%q: %v", description, err)
		}
		if !strings.Contains(stderr, "waiting: ") {
			t.Errorf("%q: the wait is not shown: %q", description, stderr)
		}
	}
}

func TestTheWaitForABusyClusterEnds(t *testing.T) {
	_, err := observeLeader(t, "m1 leader", time.Hour)
	if !errors.Is(err, ErrBusy) || strings.Contains(fail.Hint(err).Text, "recover") {
		t.Errorf("error %v with the hint %q, want that etcd is busy", err, fail.Hint(err))
	}
}

func TestALostQuorumIsNotAwaited(t *testing.T) {
	stderr, err := observeLeader(t, "m1\nm2 stopped\nm3 stopped", 0)
	if stderr != "" || !strings.Contains(fail.Hint(err).Text, "etcdha recover") {
		t.Errorf("error %v with the hint %q, after %q", err, fail.Hint(err), stderr)
	}
}

package command

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// realEtcd starts a cluster and opens it as an apiserver's host does.
func realEtcd(t *testing.T, members int) (*throwaway.Cluster, *controlplane.Etcd) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c, err := throwaway.New(throwaway.Options{
		Parent:  t.TempDir(),
		Members: members,
		Command: []string{self, cmdline.ThrowawayMember},
		Token:   "apiservers",
		Now:     time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := errors.Join(c.Start(ctx), c.WaitReady(ctx)); err != nil {
		t.Fatal(err)
	}

	cluster := openReal(c)
	t.Cleanup(cluster.Close)
	return c, cluster
}

func openReal(c *throwaway.Cluster) *controlplane.Etcd {
	return controlplane.Open(c.Config(), "", membership.ObserveOptions{Now: cmdline.Now, Sleep: cmdline.Sleep, LookupHost: host.LookupHost})
}

// The host of an apiserver sees the members, their marks and health, and the lock.
func TestApiserverHostSeesMembersAndLock(t *testing.T) {
	real, cluster := realEtcd(t, 3)
	seen, err := cluster.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(seen.Members) != 3 {
		t.Fatalf("got %d members, want 3: %+v", len(seen.Members), seen.Members)
	}
	if seen.ClusterID == 0 || seen.Revision == 0 {
		t.Fatalf("got cluster ID %x and revision %d, want neither to be zero", seen.ClusterID, seen.Revision)
	}
	for _, m := range seen.Members {
		expect.Equal(t, m.Name+" is healthy", m.Healthy, true)
		expect.Equal(t, "trouble of "+m.Name, m.Trouble, "")
		expect.Equal(t, m.Name+" is withdrawn", m.Withdrawn, false)
		expect.Equal(t, m.Name+" is a learner", m.Learner, false)
		if len(m.ClientURLs) == 0 {
			t.Errorf("%s has no client URL, want at least one", m.Name)
		}
	}

	u := controlplane.NewApiservers(controlplane.Options{
		Registry: cluster.Registry,
		Who:      cmdline.Operator(),
		Now:      cmdline.Now,
		Tell:     func(advice.Hint) {},
	})
	leaves := membership.Listed{ID: quorum.ID(seen.Members[0].ID), Name: seen.Members[0].Name}
	if err := u.Withdraw(t.Context(), seen.ClusterID, []membership.Listed{leaves}); err != nil {
		t.Errorf("Withdraw without apiservers: %v", err)
	}
	report := apiserver.Report{Host: "cp-1", File: "/a.yaml", Addresses: []string{"192.0.2.21"}, Topology: apiserver.External, Agent: true,
		ClusterID: seen.ClusterID, Members: []uint64{seen.Members[0].ID, seen.Members[1].ID}, At: time.Now()}
	if err := cluster.Registry.Report(t.Context(), report); err != nil {
		t.Fatal(err)
	}
	err = u.Withdraw(t.Context(), seen.ClusterID, []membership.Listed{leaves})
	used, ok := errors.AsType[*membership.StillUsed](err)
	if !ok {
		t.Fatalf("got the error %v, want a StillUsed", err)
	}
	expect.Equal(t, "hosts that use the member", used.Hosts, []string{"cp-1"})
	expect.Equal(t, "commands to run", used.Type, nil)
	before := seen.Revision
	seen, err = cluster.Observe(t.Context())
	expect.NoError(t, err)
	expect.Equal(t, "the marked member is withdrawn", seen.Members[0].Withdrawn, true)
	expect.Equal(t, "another member is withdrawn", seen.Members[1].Withdrawn, false)
	if seen.Revision <= before {
		t.Errorf("got revision %d after the mark, want more than %d", seen.Revision, before)
	}
	report.Members, report.Revision = report.Members[1:], seen.Revision
	if err := cluster.Registry.Report(t.Context(), report); err != nil {
		t.Fatal(err)
	}
	if err := u.Withdraw(t.Context(), seen.ClusterID, []membership.Listed{leaves}); err != nil {
		t.Errorf("confirmed: %v", err)
	}
	if err := u.Readmit(t.Context(), []quorum.ID{leaves.ID}); err != nil {
		t.Error(err)
	}

	lock, err := cluster.Lock(t.Context(), apiserver.Holder{Who: "cp-1"}, func(holder string) { t.Errorf("Lock waits for %s", holder) })
	if err != nil {
		t.Fatal(err)
	}
	second := openReal(real)
	defer second.Close()
	brief, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var holders []string
	_, err = second.Lock(brief, apiserver.Holder{Who: "cp-2"}, func(holder string) { holders = append(holders, holder) })
	if err == nil {
		t.Error("the second Lock succeeded, want an error")
	}
	if len(holders) == 0 || !strings.HasPrefix(holders[0], "cp-1, since 20") {
		t.Errorf("the second Lock waited for %q, want cp-1 and a time first", holders)
	}
	if err := errors.Join(lock.Held(time.Second), lock.Release(t.Context())); err != nil {
		t.Error(err)
	}

	real.KillMember(real.Members[2])
	wait.Until(t, "one member is down", func(ctx context.Context) error { // it may have been the leader
		if seen, err = cluster.Observe(ctx); err != nil {
			return err
		}
		down := 0
		for _, m := range seen.Members {
			if !m.Healthy {
				down++
			}
		}
		return wait.That(down == 1, "%+v", seen)
	})
	for _, m := range seen.Members {
		alive := m.Name != real.Members[2].Name
		expect.Equal(t, m.Name+" is withdrawn after the kill", m.Withdrawn, false)
		expect.Equal(t, m.Name+" is healthy after the kill", m.Healthy, alive)
		if (m.Trouble == "") != alive {
			t.Errorf("%s has the trouble %q, want trouble only for the killed member", m.Name, m.Trouble)
		}
	}
	real.KillMember(real.Members[1])
	if seen, err := cluster.Observe(t.Context()); err == nil {
		t.Errorf("without quorum: %+v", seen)
	}
}

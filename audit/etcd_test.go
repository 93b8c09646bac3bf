package audit

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership"
)

// startEtcd starts a real member with authentication. Its users are root, by the client certificate, and reader, who has
// no role.
func startEtcd(t *testing.T) (root, reader etcdclient.Config, etcd *clientv3.Client) {
	c := etcdtest.Cluster(t, throwaway.Options{Members: 1})
	root = c.Config()
	etcd, err := root.Dial(c.Members[0].ClientURL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { etcd.Close() })

	for _, do := range []func() error{
		func() error { _, err := etcd.UserAdd(t.Context(), "root", "hunter2"); return err },
		func() error { _, err := etcd.UserGrantRole(t.Context(), "root", "root"); return err },
		func() error { _, err := etcd.UserAdd(t.Context(), "reader", "hunter3"); return err },
		func() error { _, err := etcd.AuthEnable(t.Context()); return err },
	} {
		if err := do(); err != nil {
			t.Fatal(err)
		}
	}

	reader = root
	reader.User, reader.Password = "reader", "hunter3"
	return root, reader, etcd
}

// A user of etcd without any role is enough for all checks, with alarms and during a downgrade, too.
func TestEtcdWithoutRights(t *testing.T) {
	root, reader, etcd := startEtcd(t)

	audit := func(as etcdclient.Config) []string {
		members := membership.Connect(as, time.Now)
		defer members.Close()
		seen := &observation{at: time.Now(), missing: make(map[part]string)}
		err := seen.observeEtcd(t.Context(), Options{Etcd: members, Endpoints: as.Endpoints, Timeout: time.Minute, Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, r := range run(seen, slices.Concat(etcdChecks, upgradeChecks), nil) {
			all = append(all, fmt.Sprintf("%s %s", r.ID, r.Verdict))
		}
		return all
	}

	same := func() []string {
		t.Helper()
		got, want := audit(reader), audit(root)
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("findings without the rights of root (-want +got):\n%s", diff)
		}
		return got
	}

	sound := same()
	for _, want := range []string{"upgrade-downgrade ok", "etcd-alarms ok", "etcd-tls ok"} {
		if !slices.Contains(sound, want) {
			t.Errorf("a sound member: got %q, want %q among them", sound, want)
		}
	}

	status, err := etcd.Status(t.Context(), root.Endpoints[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := etcd.Downgrade(t.Context(), clientv3.DowngradeEnable, "3.6"); err != nil {
		t.Fatal(err)
	}

	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_CORRUPT}
	if _, err := pb.NewMaintenanceClient(etcd.ActiveConnection()).Alarm(t.Context(), alarm); err != nil {
		t.Fatal(err)
	}
	if got := same(); !slices.Contains(got, "upgrade-downgrade warn") || !slices.Contains(got, "etcd-alarms fail") {
		t.Errorf("with an alarm, and during a downgrade: %s", got)
	}
}

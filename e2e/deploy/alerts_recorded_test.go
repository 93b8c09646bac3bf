package deploy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const recordedYAML = `
server: {listen: "unix://%s"}
stores: {local: {url: %q}}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [local]
  capture: %t
  keep: {last: 3}
  rehearsal: {members: 1}
  jobs:
    snapshot: {schedule: %q}
    rehearse: {schedule: "@every 10s"}
    prune: {schedule: "@yearly"}
    health: {schedule: "@every 2s"}
`

// recording is a real cluster with problems, and the daemon that observes them.
type recording struct {
	*e2etest.Cluster
	store, socket string
	daemon        *e2etest.Process
}

// takeOver replaces the daemon by one with another schedule for snapshots.
func (r *recording) takeOver(t *testing.T, snapshots string, captures bool) {
	t.Helper()
	if r.daemon != nil {
		r.daemon.Kill()
	}
	config := fmt.Sprintf(recordedYAML, r.socket, r.store, r.EndpointList(), r.TLSKeys(), captures, snapshots)
	r.daemon = e2etest.StartDaemon(t, "cp-1", config, e2etest.BriefLease...)
	wait.Until(t, "the daemon answers", r.daemon.Saying("the daemon has started"))
}

// fires waits until exactly these alerts fire, given that the daemon's metrics do not change. The
// certificates of the cluster are valid for a week, so their alert always fires.
func (r *recording) fires(t *testing.T, situation string, alerts ...string) {
	t.Helper()
	want := []sample{}
	for _, alert := range e2etest.With(alerts, "EtcdhaCertificateExpires") {
		want = append(want, sample{fmt.Sprintf("{alertname=%q}", alert), 1})
	}
	r.gives(t, situation, check{`group by (alertname) (ALERTS{alertstate="firing"})`, "50m", want})
}

const dashboardFile = "../../deploy/helm/etcdha/files/dashboard.json"

// fillsDashboard waits until each query of the dashboard has a result for the cluster.
func (r *recording) fillsDashboard(t *testing.T) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	decode(t, dashboardFile, &dashboard)
	var checks []check
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			query := "group by (cluster) (" + strings.ReplaceAll(target.Expr, "$cluster", "production") + ")"
			checks = append(checks, check{query, "50m", []sample{{`{cluster="production"}`, 1}}})
		}
	}
	if len(checks) == 0 {
		t.Fatal("the dashboard has no queries")
	}
	r.gives(t, "dashboard", checks...)
}

// gives waits until queries have their expected results.
func (r *recording) gives(t *testing.T, situation string, checks ...check) {
	t.Helper()
	wait.Until(t, situation, func(context.Context) error {
		recorded := lasting(t, situation, e2etest.GetFromSocket(t, r.socket, "/metrics"), time.Now())
		recorded.Checks = checks
		stdout, stderr, code := e2etest.Run(t, e2etest.Tool("promtool"), "test", "rules", situationsFile(t, recorded))
		if code != 0 {
			time.Sleep(time.Second) // promtool needs half a second of processor time, and the metrics change every two seconds
		}
		return wait.That(code == 0, "promtool: exit %d\n%s%s", code, stdout, stderr)
	})
}

// The alerts for the metrics of a real daemon, while a member is down, a store is unavailable, a backup is
// damaged, and a db grows.
func TestAlertsWithRealMetrics_long(t *testing.T) {
	t.Parallel()
	const quota = 16 << 20
	r := &recording{
		Cluster: e2etest.StartClusterWithQuota(t, "37", 3, quota),
		store:   filepath.Join(t.TempDir(), "backups"),
		socket:  filepath.Join(e2etest.ShortDir(t), "s"),
	}
	if err := os.Mkdir(r.store, 0o700); err != nil {
		t.Fatal(err)
	}
	r.takeOver(t, "@every 5s", true)
	r.fires(t, "healthy")
	r.fillsDashboard(t)

	r.KillMember(r.Members[2])
	r.fires(t, "quorum margin zero", "EtcdhaQuorumMarginZero", "EtcdhaMemberDown")
	if err := r.StartMember(r.Members[2]); err != nil {
		t.Fatal(err)
	}
	r.fires(t, "the member is back")

	if err := os.Rename(r.store, r.store+".away"); err != nil {
		t.Fatal(err)
	}
	r.fires(t, "backup overdue", "EtcdhaBackupOverdue", "EtcdhaAllStoresDown", "EtcdhaJobFailing")
	if err := os.Rename(r.store+".away", r.store); err != nil {
		t.Fatal(err)
	}
	r.fires(t, "the store is back")

	r.takeOver(t, "@yearly", false) // the newest backup has to stay the newest one, and a capture would replace it once it is damaged
	backups, err := filepath.Glob(filepath.Join(r.store, "production", "*", "snapshots", "*", "db.zst"))
	if err != nil || len(backups) == 0 {
		t.Fatalf("backups: %q %v", backups, err)
	}
	for _, file := range backups {
		if err := e2etest.FlipByte(file, -100); err != nil {
			t.Fatal(err)
		}
	}
	r.fires(t, "rehearsal failing", "EtcdhaRehearsalFailing", "EtcdhaBackupDamaged")

	growDB(t, r.Cluster, quota*85/100)
	r.fires(t, "db near quota", "EtcdhaRehearsalFailing", "EtcdhaBackupDamaged", "EtcdhaDBNearQuota")
}

// growDB writes until the db of a member has a size. The size in its status is that of the last commit.
// Computing a hash makes etcd commit; without it, the db would grow by several MiB between two checks. The values are small,
// because later writes copy the page of the last ones, and the db grows by that much.
func growDB(t *testing.T, c *e2etest.Cluster, size int64) {
	t.Helper()
	value := strings.Repeat("x", 16<<10)
	for i := 0; ; i++ {
		_, err := pb.NewMaintenanceClient(c.Client.ActiveConnection()).Hash(t.Context(), &pb.HashRequest{})
		if err != nil {
			t.Fatal(err)
		}
		status, err := c.Client.Status(t.Context(), c.Members[0].ClientURL)
		if err != nil {
			t.Fatal(err)
		}
		if status.DbSize >= size {
			return
		}
		wait.Etcd(t, func(ctx context.Context) (*clientv3.PutResponse, error) {
			return c.Client.Put(ctx, fmt.Sprintf("/registry/large/%d", i), value)
		})
	}
}

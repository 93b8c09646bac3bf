package jobs

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
)

// By default, db files are copied only if that raises no alert of etcd's own rules.
func TestFrequentSnapshotsAreStreamed(t *testing.T) {
	for _, c := range []struct {
		configured, schedule string
		want                 snapshot.From
	}{
		{"auto", "0 * * * *", snapshot.FromAuto},
		{"auto", "*/10 * * * *", snapshot.FromAuto},
		{"auto", "*/5 * * * *", snapshot.FromStream},
		{"host", "*/5 * * * *", snapshot.FromHost},
		{"stream", "0 * * * *", snapshot.FromStream},
	} {
		s, err := schedule.Parse(c.schedule, time.UTC)
		if err != nil {
			t.Fatal(err)
		}
		cluster := config.Cluster{SnapshotFrom: c.configured, Jobs: []config.Job{{Name: jobname.Snapshot, Schedule: s}}}
		if got := newHost(cluster, nil).From; got != c.want {
			t.Errorf("%s with the schedule %q: from %s, want %s", c.configured, c.schedule, got, c.want)
		}
	}
}

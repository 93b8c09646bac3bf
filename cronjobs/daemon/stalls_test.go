package daemon

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/status"
)

func TestAStoppedCaptureIsOneAlertAndOneEnd(t *testing.T) {
	noon := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	alert := []string{"5m0s failure prod: cp1 has captured no changes in the store main for 5 minutes"}
	for name, c := range map[string]struct {
		stop                 time.Duration
		isPassive, hasQuorum bool
		want                 []string
	}{
		"a short stop":       {stop: 4 * time.Minute, hasQuorum: true},
		"an hour":            {stop: time.Hour, hasQuorum: true, want: append(alert, "1h0m0s recovery prod: changes are captured again")},
		"a passive instance": {stop: time.Hour, isPassive: true, hasQuorum: true},
		"without quorum":     {stop: time.Hour},
	} {
		var got []string
		all := make(stalls)
		for elapsed := time.Duration(0); elapsed < 2*time.Hour; elapsed += judgePeriod {
			now := noon.Add(elapsed)
			capture := status.Capture{Store: "main", Complete: now}
			if elapsed < c.stop {
				capture.Complete = noon
			}
			cluster := status.Cluster{Name: "prod", Here: !c.isPassive, Captures: []status.Capture{capture}}
			cluster.Observation = status.Observation{Observed: now, Quorum: c.hasQuorum, Stores: []status.Store{{Name: "main", Read: now}}}
			for _, e := range all.update(status.Fleet{Instance: "cp1", Now: now, Clusters: []status.Cluster{cluster}}) {
				got = append(got, elapsed.String()+" "+string(e.Kind)+" "+e.Text)
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

package status_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestDaemonsOnOneHost(t *testing.T) {
	add := func(d status.Daemon) func(*status.Cluster) {
		return func(c *status.Cluster) { c.Daemons = append(c.Daemons, d) }
	}
	for name, test := range map[string]struct {
		change func(*status.Cluster)
		warns  bool
	}{
		"one daemon":            {func(*status.Cluster) {}, true},
		"two on one host":       {add(status.Daemon{Name: "b", Host: "cp1", Member: 1}), true},
		"two hosts":             {add(status.Daemon{Name: "b", Host: "cp2", Member: 2}), false},
		"two hosts of one name": {add(status.Daemon{Name: "b", Host: "cp1", Member: 2}), false},
		"a Deployment":          {func(c *status.Cluster) { c.Daemons = status.Daemons{{Name: "etcdha-7d9"}} }, false},
		"CronJobs":              {func(c *status.Cluster) { c.Daemons = status.Daemons{} }, false},
		"not known":             {func(c *status.Cluster) { c.Daemons = nil }, false},
		"one node":              {func(c *status.Cluster) { c.Members = c.Members[:1] }, false},
		"a reboot":              {func(c *status.Cluster) { c.Members[1].Healthy = false }, false},
		"just started":          {func(c *status.Cluster) { c.Since = c.Observed }, false},
		"a store fails":         {func(c *status.Cluster) { c.Stores[0].Err = "denied" }, false},
	} {
		c := statustest.Healthy("prod")
		c.Daemons = status.Daemons{{Name: "a", Host: "cp1", Member: 1}}
		test.change(&c)
		reasons := status.Judge(c, statustest.Now).Reasons
		isWarning := func(r status.Reason) bool {
			return r.Level == status.Warning && strings.Contains(r.Hint.Text, "on cp1: etcdha init --hosts HOST")
		}
		if slices.ContainsFunc(reasons, isWarning) != test.warns {
			t.Errorf("%s: %+v", name, reasons)
		}
	}
}

func TestAHostThatMissedARestoreIsToldToRejoin(t *testing.T) {
	for _, wasRestored := range []bool{false, true} {
		c := statustest.Healthy("prod")
		c.Members, c.Err = nil, "its etcd waits for a majority"
		if wasRestored {
			c.Stores[0].Backups[0].Lineage = "earlier"
		}
		if hint := status.Judge(c, statustest.Now).Reasons[0].Hint; strings.Contains(hint.Text,
			"rejoin it to the cluster: etcdha recover") != wasRestored {
			t.Errorf("restored: %t, hint: %s", wasRestored, hint)
		}
	}
}

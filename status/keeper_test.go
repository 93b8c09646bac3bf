package status_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// activeOnSecondHost returns a healthy cluster as its active daemon sees it. The store "local" is a directory.
func activeOnSecondHost() status.Cluster {
	c := statustest.Healthy("prod")
	c.Active = "cp2"
	c.Daemons = status.Daemons{
		{Name: "cp1", Host: "cp1", Member: 0x8e9e05c521646940},
		{Name: "cp2", Host: "cp2", Member: 0x8e9e05c521646941},
	}
	c.Stores[1].Disk = status.Disk{Dir: "/var/backups/etcd", Free: 1 << 40, Size: 1 << 40}
	return c
}

// standbyOf returns the cluster as the first host sees it, with the report of the active daemon. Its directory is empty.
func standbyOf(active status.Cluster) status.Cluster {
	c := activeOnSecondHost()
	c.Here = false
	c.Daemons[1].Backups = active.BackupReport(statustest.Now)
	c.Stores[1].Backups = nil
	return c
}

// Whatever is wrong with the backups, a standby with its own directory gives the same level as the active daemon.
func TestStandbyAgreesWithTheActiveDaemon(t *testing.T) {
	faults := map[string]func(*status.Cluster){
		"none":                func(*status.Cluster) {},
		"a damaged backup":    func(c *status.Cluster) { c.Stores[1].Backups[3].Rung = status.Failed },
		"an outdated store":   func(c *status.Cluster) { c.Stores[1].Backups = c.Stores[1].Backups[:5] },
		"a failing store":     func(c *status.Cluster) { c.Stores[1].Err = "denied" },
		"a full disk":         func(c *status.Cluster) { c.Stores[1].Disk.Free = 0 },
		"lost data":           func(c *status.Cluster) { c.Lost = &status.Lost{Store: "local", Had: 9} },
		"a suspicious backup": func(c *status.Cluster) { c.Stores[1].Backups[len(c.Stores[1].Backups)-1].Suspicious = "is empty" },
		"a failed restore":    func(c *status.Cluster) { c.Restore.Err = "a gap" },
		"a refused capture":   func(c *status.Cluster) { c.Captures = []status.Capture{{Store: "local", Refused: true}} },
		"a failed job":        func(c *status.Cluster) { c.Jobs[0].Last = &status.Record{Slot: statustest.Now, Kind: status.KindStore} },
	}

	for first, addFirst := range faults {
		for second, addSecond := range faults {
			active := activeOnSecondHost()
			addFirst(&active)
			addSecond(&active)

			want := status.Judge(active, statustest.Now)
			standby := standbyOf(active)
			got := status.Judge(standby, statustest.Now)
			standby.Stores = standby.Stores[1:]
			if alone := status.Judge(standby, statustest.Now); alone.Level != want.Level || alone.Keeper != "cp2" {
				t.Errorf("%s and %s: without a bucket, %q says %s, want %s from cp2", first, second, alone.Keeper, alone.Level, want.Level)
			}

			if got.Level != want.Level {
				t.Errorf("%s and %s: the standby says %s (%s), want %s (%s)", first, second, got.Level, got.Headline, want.Level, want.Headline)
			}
			if isHealthy := first == "none" && second == "none"; isHealthy != (want.Level == status.Safe) {
				t.Errorf("%s and %s: the active daemon says %s", first, second, want.Level)
			}
		}
	}
}

func TestStandbyReliesOnTheReportOnlyForAnotherDirectory(t *testing.T) {
	const behind = "the newest backups are not in the store local"

	for name, test := range map[string]struct {
		change func(*status.Cluster)
		want   []string
	}{
		"its own directory": {func(*status.Cluster) {}, nil},
		"a shared directory": {
			func(c *status.Cluster) {
				c.Stores[1].Backups = slices.Clone(c.Stores[0].Backups)
				c.Stores[1].Backups[0].Rung = status.Failed
			},
			[]string{"1 backup was found damaged"},
		},
		"a network share": {func(c *status.Cluster) { c.Stores[1].Disk.IsShared = true }, []string{behind}},
		"damage in the bucket": {
			func(c *status.Cluster) {
				c.Stores[0].Backups[0].Rung = status.Failed
				c.Daemons[1].Backups.Level = status.Danger
			},
			[]string{"1 backup was found damaged"},
		},
		"a bucket":                 {func(c *status.Cluster) { c.Stores[1].Disk = status.Disk{} }, []string{behind}},
		"no report":                {func(c *status.Cluster) { c.Daemons[1].Backups = status.BackupReport{} }, []string{behind}},
		"another daemon is active": {func(c *status.Cluster) { c.Active = "cp1" }, []string{behind}},
		"on the active host":       {func(c *status.Cluster) { c.Members[1].Local = true }, []string{behind}},
		"its own keys are wrong": {
			func(c *status.Cluster) { c.KeyErr = "no key fits" },
			[]string{"this host cannot verify or restore any backup: no key fits"},
		},
		"it cannot decrypt the bucket": {
			func(c *status.Cluster) {
				c.Restore = status.Restore{Store: "s3", Backup: status.Backup{ID: "b"}, Unopened: true}
			},
			[]string{"this host's keys cannot decrypt the newest backup, b in the store s3"},
		},
		"it cannot decrypt its old backups": {func(c *status.Cluster) { c.Restore = status.Restore{Store: "local", Unopened: true} }, nil},
		"it cannot read the bucket":         {func(c *status.Cluster) { c.Stores[0].Err = "denied" }, []string{"the store s3 cannot be read"}},
	} {
		c := standbyOf(activeOnSecondHost())
		test.change(&c)

		var got []string
		for _, r := range status.Judge(c, statustest.Now).Reasons {
			got = append(got, r.Summary)
		}

		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// Each change of a report costs a write to etcd.
func TestNoReportWithoutAReader(t *testing.T) {
	for name, change := range map[string]func(*status.Cluster){
		"a standby":       func(c *status.Cluster) { c.Here = false },
		"one host":        func(c *status.Cluster) { c.Daemons = c.Daemons[1:] },
		"a network share": func(c *status.Cluster) { c.Stores[1].Disk.IsShared = true },
		"only buckets":    func(c *status.Cluster) { c.Stores[1].Disk = status.Disk{} },
	} {
		c := activeOnSecondHost()
		change(&c)

		if got := c.BackupReport(statustest.Now); got != (status.BackupReport{}) {
			t.Errorf("%s: got the report %+v, want none", name, got)
		}
	}
}

// A recovery saves a backup in each host's directory, and a daemon sees it only at its next reading of the stores.
func TestReportAfterARestoreHasOnlyWhatTheDaemonKnows(t *testing.T) {
	failBackup := func(c *status.Cluster) { c.Jobs[0].Last = &status.Record{Slot: statustest.Now, Kind: status.KindStore} }

	for name, test := range map[string]struct {
		change    func(*status.Cluster)
		hasReport bool
	}{
		"the first backup is still to come": {func(*status.Cluster) {}, false},
		"the first backup has failed":       {failBackup, true},
		"no backups are scheduled":          {func(c *status.Cluster) { c.Jobs = c.Jobs[1:] }, true},
		"the new cluster is empty":          {func(c *status.Cluster) { c.Lost = &status.Lost{Store: "local", Had: 9} }, true},
		"the newest backup is damaged":      {damageNewest, true},
	} {
		c := activeOnSecondHost()
		c.ID = "restored"
		test.change(&c)

		got := c.BackupReport(statustest.Now)

		expect.Equal(t, name+": has a report", got.Newest != "", test.hasReport)
		expect.Equal(t, name+": reports a danger", got.Level == status.Danger, test.hasReport)
	}
}

func damageNewest(c *status.Cluster) {
	for _, s := range c.Stores {
		s.Backups[len(s.Backups)-1].Rung = status.Failed
	}
}

package status_test

import (
	"testing"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestLowDisks(t *testing.T) {
	for name, test := range map[string]struct {
		disk status.Disk
		want status.Level
	}{
		"half full":             {status.Disk{Size: 100 << 30, Free: 50 << 30, HasKubelet: true}, status.Safe},
		"before kubelet evicts": {status.Disk{Size: 100 << 30, Free: 19 << 30, HasKubelet: true}, status.Warning},
		"without kubelet":       {status.Disk{Size: 100 << 30, Free: 19 << 30}, status.Safe},
		"large, and 98 % full":  {status.Disk{Size: 1000 << 30, Free: 20 << 30}, status.Warning},
		"near the reserve":      {status.Disk{Size: 1 << 30, Free: 600 << 20, Reserve: 337 << 20}, status.Warning},
		"without a size":        {status.Disk{}, status.Safe},
	} {
		ofEtcd, ofStore := statustest.Healthy("prod"), statustest.Healthy("prod")
		ofEtcd.EtcdDisks, ofStore.Stores[0].Disk = []status.Disk{test.disk}, test.disk
		for _, c := range []status.Cluster{ofEtcd, ofStore} {
			if v := status.Judge(c, statustest.Now); v.Level != test.want {
				t.Errorf("%s: %+v", name, v)
			}
		}
	}
}

func TestOneDiskWithEverything(t *testing.T) {
	const db, wal = "/var/lib/etcd", "/wal"
	for name, test := range map[string]struct {
		members       int
		first, second []string // the directories of etcd on the disk of each store
		want          status.Level
	}{
		"both stores beside the db":    {1, []string{db}, []string{db}, status.Warning},
		"both stores beside the WAL":   {1, []string{wal}, []string{wal}, status.Warning},
		"one store elsewhere":          {1, []string{db}, nil, status.Safe},
		"a store on each disk of etcd": {1, []string{db}, []string{wal}, status.Safe},
		"beside another etcd":          {1, []string{"/other"}, []string{"/other"}, status.Safe},
		"three members":                {3, []string{db}, []string{db}, status.Safe},
	} {
		c := statustest.Healthy("prod")
		c.Members = statustest.Members(test.members)
		c.EtcdDisks = []status.Disk{{Dir: db}, {Dir: wal}}
		c.Stores[0].SharesDiskWith, c.Stores[1].SharesDiskWith = test.first, test.second
		if v := status.Judge(c, statustest.Now); v.Level != test.want {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

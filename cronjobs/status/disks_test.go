package status_test

import (
	"testing"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/cronjobs/status/statustest"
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

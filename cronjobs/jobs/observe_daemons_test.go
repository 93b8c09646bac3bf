package jobs

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/etcdha/etcdha/status"
)

func TestObservedDaemons(t *testing.T) {
	w := newWorld(t, 1)
	host, err := os.Hostname()
	w.must(err)
	w.put("etcdha/daemon/production/instances/restored", `{"who":"restored","clusterID":7}`)
	for name, api := range map[string]string{"cp-1": "", "pod": "127.0.0.1", "cron" + status.OnceSuffix: ""} {
		t.Setenv("KUBERNETES_SERVICE_HOST", api)
		entry := acquire(w, w.registry(name).Attend)
		defer func() { w.must(entry.Release(t.Context())) }()
	}
	want := status.Daemons{{Name: "cp-1", Host: host, Since: time.Now()}, {Name: "pod", Since: time.Now()}}
	if diff := cmp.Diff(want, w.worker().ObserveMembers(t.Context()).Daemons, cmpopts.EquateApproxTime(time.Hour)); diff != "" {
		t.Errorf("daemons (-want +got):\n%s", diff)
	}
}

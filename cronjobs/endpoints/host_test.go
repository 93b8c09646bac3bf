package endpoints

import (
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
)

func TestEachHostUsesItsOwnDataDirectory(t *testing.T) {
	const own = "http://127.0.0.1:2379"
	n := node{client: etcdclient.Config{Endpoints: []string{own}}, runsEtcd: true, dataDir: "/m2.etcd"}
	existing := t.TempDir()

	for _, tt := range []struct{ endpoint, configured, want string }{
		{own, "/m1.etcd", "/m2.etcd"},
		{own, existing, existing},
		{"http://127.0.0.1:2383", "/m1.etcd", "/m1.etcd"},
	} {
		c := config.Cluster{Endpoints: []string{tt.endpoint}, DataDir: tt.configured}
		n.fit(&c, false)
		if c.DataDir != tt.want {
			t.Errorf("%+v: got %s", tt, c.DataDir)
		}
	}
}

package hostservice

import (
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
)

func TestOnlyANeededFileOpensTheHomeDirectories(t *testing.T) {
	for want, cluster := range map[string]config.Cluster{
		"": {CACert: "/etc/example/ca.pem", WithFiles: []string{"/etc/example/keys.yaml"}},

		"backups include /home/nobody/keys.yaml":        {WithFiles: []string{"/home/nobody/keys.yaml"}},
		"it connects to etcd with /root/ca.pem":         {CACert: "/root/ca.pem"},
		"it connects to etcd with /home/nobody/key.pem": {CACert: "/etc/example/ca.pem", Key: "/home/nobody/key.pem"},
	} {
		if got := whyHomesAreNeeded(&config.File{Clusters: []config.Cluster{cluster}}); got != want {
			t.Errorf("got the reason %q, want %q", got, want)
		}
	}
}

package status

import "testing"

func TestNoteOnTheKeyOfEtcdsCA(t *testing.T) {
	for _, tt := range []struct{ older, newest, want string }{
		{"etcd-ca", "none", "the newest backup lacks the key of etcd's CA; backup 1 has a copy"},
		{"etcd-ca", "etcd-ca", ""},
		{"etcd-ca", "", ""},
		{"none", "none", ""},
	} {
		backups := []Backup{{ID: "1", Rung: Listed, HostKeys: tt.older}, {ID: "2", Rung: Listed, HostKeys: tt.newest}}
		var c Cluster
		c.Stores = []Store{{Backups: backups}}
		if got := c.KeysNote(); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

package jobs

import "testing"

func TestFilesOfANodeAreNotSnapshots(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, pattern string
		want          bool
	}{
		{"pki.tar.gz", "", false},
		{"2026/k8s_certs_2026-12-01.tgz.age", "", false},
		{"etcd-pki.tar.gz", "", false},
		{"etc-kubernetes.tar.gz", "", false},
		{"pki/etcd/ca.key", "", false},
		{"prod-pki.zip", "prod-*", false},
		{"prod-pki.zip", "prod-pki*", true},
		{"pki/backup.tar.gz", "", true},
		{"pki-2026.gz", "", true},
		{"etcd-snapshot-pki-1.zip", "", true},
		{"etcd-and-pki.tar.gz", "", true},
	} {
		if got := isSnapshot(test.name, test.pattern); got != test.want {
			t.Errorf("%s with the pattern %q: %t", test.name, test.pattern, got)
		}
	}
}

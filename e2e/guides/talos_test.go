package guides

import (
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// A plain snapshot of etcd stands in for the file of talosctl.
func TestTalosGuide(t *testing.T) {
	t.Parallel()
	s := newShell(t, "docs/talos.md")
	s.connect(e2etest.StartCluster(t, "37", 1))
	s.prepare("etcdha snapshot save talos.snap")
	s.finish()
}

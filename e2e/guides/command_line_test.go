package guides

import (
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

func TestCommandLineGuide(t *testing.T) {
	t.Parallel()
	s := newShell(t, "docs/command-line.md")
	s.connect(e2etest.StartCluster(t, "37", 1))
	s.replace("/var/backups/etcd", t.TempDir())
	s.exits("etcdha snapshot list --stroe", 2)
	s.exits("etcdha snapshot list /", 2)
	s.finish()
}

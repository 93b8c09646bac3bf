package guides

import (
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

func TestVerificationGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	s, c := newShell(t, "docs/verification.md"), e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 200)
	s.connect(c)
	s.replace("/var/backups", t.TempDir())
	s.prepare("export ETCDHA_STORE=/var/backups/etcd && etcdha snapshot save")
	s.finish()
}

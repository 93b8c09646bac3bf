package guides

import (
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

func TestObjectInABucketGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Programs(t, "zip")
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "backups")

	s := newShell(t, "docs/other-tools.md")
	s.connect(e2etest.StartCluster(t, "37", 1))
	s.prepare("etcdha snapshot save snapshot && zip snapshot.zip snapshot")
	e2etest.Upload(t, server, "backups", "k3s/etcd-snapshot-cp1-1798629600.zip", filepath.Join(s.dir, "snapshot.zip"))
	s.prepare("export AWS_ENDPOINT_URL=" + server.Endpoint + " AWS_CA_BUNDLE=" + server.CAFile)
	s.replace("--kubernetes", "--kubernetes --apiserver-stopped") // another test may run one

	s.exits("etcdha snapshot status", 2)
	s.finish()
}

package guides

import (
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

func TestBackupGuide(t *testing.T) {
	t.Parallel()
	s, c := newShell(t, "docs/backup.md"), e2etest.StartCluster(t, "37", 3)
	c.FillPlain(t, 200)
	s.connect(c)
	s.replace("/var/backups", t.TempDir())
	s.startS3().MakeBucket(t, "backups")
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	s.prepare("export RECIPIENT=" + identity.Recipient().String())

	capture := s.starts("etcdha snapshot capture")
	wait.Until(t, "the capture works", capture.Saying("capturing"))
	s.repeats("etcdha snapshot list --history")
	capture.AskToEnd()
	capture.UntilEnded()

	c.KillMember(c.Members[1])
	c.KillMember(c.Members[2])
	s.prepare("unset ETCDHA_STORE; export ETCDCTL_ENDPOINTS=" + c.Config().Endpoints[0])
	s.finish()
}

// startS3 starts a server, and exports the variables that send every s3:// URL to it.
func (s *shell) startS3() *s3test.Server {
	server := e2etest.StartS3(s.t)
	s.prepare("export AWS_ENDPOINT_URL=" + server.Endpoint + " AWS_CA_BUNDLE=" + server.CAFile)
	return server
}

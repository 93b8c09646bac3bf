package guides

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

func TestLocksGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	s, c := newShell(t, "docs/locks.md"), e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 200)
	s.connect(c)
	s.replace("/var/backups", t.TempDir())
	server := s.startS3()
	server.MakeLockBucket(t, "locked")
	s.types("etcdha storage check")

	s.prepare("etcdha snapshot save --encrypt-to none")
	for _, object := range server.Objects(t, "locked") {
		if _, err := server.Client().DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: new("locked"), Key: object.Key}); err != nil {
			t.Fatal(err)
		}
	}
	s.finish()
	s.prepare("etcdha snapshot verify latest --store /var/backups/rescued")
}

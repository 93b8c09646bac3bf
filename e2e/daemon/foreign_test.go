package daemon

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// Another tool uploads a snapshot, and later only half of one.
func TestSnapshotsOfAnotherToolInABucket_long(t *testing.T) {
	t.Parallel()
	cluster, server := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1)), e2etest.StartS3(t)
	server.MakeBucket(t, "theirs")
	file, config := filepath.Join(t.TempDir(), "s.db"), filepath.Join(t.TempDir(), "config.yaml")
	cluster.Put("/a", "b")
	cluster.Save()
	e2etest.MustEtcdha(t, cluster.ReadArgs("snapshot", "get", "latest", file)...)
	db, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	e2etest.WriteFile(t, config, fmt.Sprintf(`stores: {theirs: {url: %q}, records: {url: %q}}
clusters:
- {name: a, stores: [records], foreign: {store: theirs, maxAge: 1h}, rehearsal: {members: 1}, jobs: {verify-foreign: {schedule: "@hourly"}}}
`, server.URL("theirs", "etcd"), t.TempDir()))

	const name = "talos-2026-12-01T03:00:00Z.snap"
	for _, upload := range []struct{ size, code int }{{len(db), 0}, {len(db) / 2, 10}} {
		_, err := server.Client().PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: new("theirs"),
			Key:    new("etcd/" + name),
			Body:   bytes.NewReader(db[:upload.size]),
		})
		if err != nil {
			t.Fatal(err)
		}
		stdout, stderr, code := e2etest.Etcdha(t, "daemon", "--config", config, "--once", "verify-foreign")
		if e2etest.ExpectAll(t, stdout+stderr, name); code != upload.code {
			t.Errorf("%d of %d bytes: exit code %d\n%s%s", upload.size, len(db), code, stdout, stderr)
		}
	}
	if objects := server.Objects(t, "theirs"); len(objects) != 1 {
		t.Errorf("the bucket has %d objects", len(objects))
	}
}

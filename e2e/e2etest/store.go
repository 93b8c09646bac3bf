package e2etest

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// StartS3 starts an S3 server, which ends with the test. The binary finds its
// credentials in the environment.
func StartS3(t *testing.T) *s3test.Server {
	t.Helper()
	return s3test.Start(t, need.Built(t, "versitygw"))
}

// StartAzurite starts Azure's emulator, which ends with the test. The binary finds its key in the environment.
func StartAzurite(t *testing.T) *azblobtest.Server {
	t.Helper()
	return azblobtest.Start(t, need.Built(t, "azurite/azurite-blob"))
}

// Upload puts a file into a bucket, as another tool would.
func Upload(t *testing.T, server *s3test.Server, bucket, key, file string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	if _, err := server.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: f}); err != nil {
		t.Fatal(err)
	}
}

// Download copies the objects below a prefix of a bucket into a directory, by
// the plain SDK.
func Download(t *testing.T, server *s3test.Server, bucket, prefix, dir string) {
	t.Helper()
	client := server.Client()
	for _, object := range server.Objects(t, bucket) {
		name, err := filepath.Rel(prefix, *object.Key)
		if err != nil || !filepath.IsLocal(name) {
			continue // the key has another prefix
		}
		out, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: object.Key})
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(out.Body)
		_ = out.Body.Close()
		if err == nil {
			err = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Plain is the flag with which a bucket takes unencrypted backups.
const Plain = "--encrypt-to=none"

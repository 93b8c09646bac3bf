package kinds_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

func TestExamples(t *testing.T) {
	for _, kind := range kinds.All {
		found, u, ok := kinds.Find(kind.Example)
		if !ok || found.Scheme != kind.Scheme {
			t.Errorf("Find(%q) returns the kind %q, want %q", kind.Example, found.Scheme, kind.Scheme)
			continue
		}
		if _, place, err := kind.Parse(u); err != nil || place == "" {
			t.Errorf("parse %s: place %q, %v", kind.Example, place, err)
		}
		if local := kind.Scheme == "file"; kinds.IsDirectory(kind.Example) != local {
			t.Errorf("IsDirectory(%q) is %t", kind.Example, !local)
		}
	}
}

func TestOpenADirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	store, err := kinds.Open(t.Context(), dir, true, storage.OpenOptions{})
	if err != nil || store.String() != "file://"+dir {
		t.Errorf("open %s: %v, %v", dir, store, err)
	}
}

// A bucket or another host, written as for another tool, does not become a directory of this host.
func TestRemotePathsOfOtherToolsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, place := range []string{
		"s3:backups", "S3:backups/etcd", "s3:s3.amazonaws.com/backups", "s3:https://minio.example/backups", "s3:/backups",
		"minio:backups", "host:etcd", "root@host:/srv/etcd", "rclone:minio:backups", "file:/var/backups", ":backups",
	} {
		_, err := kinds.Open(t.Context(), place, true, storage.OpenOptions{})
		if !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, "s3://bucket/prefix") {
			t.Errorf("open %s: %v, hint %q", place, err, fail.Hint(err))
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
		t.Fatalf("%v were created, %v", left, err)
	}
	for _, dir := range []string{
		"./s3:backups", "s3:backups", "s3:backups/etcd", "backups", "backups/12:30", filepath.Join(t.TempDir(), "a:b"),
	} {
		if _, err := kinds.Open(t.Context(), dir, true, storage.OpenOptions{}); err != nil {
			t.Errorf("open the directory %s: %v", dir, err)
		}
	}
}

// Help, hints and the daemon's configuration know a kind only by what it declares.
func TestRemoteKindsDescribeThemselves(t *testing.T) {
	owners := make(map[string]string)
	for _, kind := range kinds.All {
		c, h := kind.Credentials, kind.Help
		if !kinds.IsDirectory(kind.Example) && slices.Contains([]string{kind.Name, c.Rule, c.Usual, h.Summary, h.Examples, h.Text, h.Lock}, "") {
			t.Errorf("%s lacks a text: %+v", kind.Scheme, kind)
		}
		for _, secret := range c.Secrets {
			if owners[secret.Name] != "" || secret.File != strings.HasSuffix(secret.Name, "File") {
				t.Errorf("%s has the secret %+v; another owner is %q", kind.Scheme, secret, owners[secret.Name])
			}
			owners[secret.Name] = kind.Scheme
		}
	}
}

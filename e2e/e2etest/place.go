package e2etest

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// BackupIDs returns the ids of the backups in a store.
func BackupIDs(t *testing.T, url string) []string {
	t.Helper()
	if !strings.Contains(url, "://") {
		if _, err := os.Stat(url); os.IsNotExist(err) {
			return nil // killed before the directory was created
		}
	}
	stdout, stderr, code := Etcdha(t, "snapshot", "list", "--store="+url, "-w=json")
	if code != 0 || strings.Contains(stderr, "not readable") {
		t.Fatalf("list: exit %d\n%s", code, stderr)
	}
	var rows []struct{ ID string }
	Unmarshal(t, stdout, &rows)
	var ids []string
	for _, row := range rows {
		ids = append(ids, row.ID)
	}
	return ids
}

// Place is a store, accessed without etcdha.
type Place struct {
	URL     string
	Objects func(t *testing.T) []string // keys, including temporary files and uploads
}

// DirPlace returns the store in a directory.
func DirPlace(dir string) Place {
	return Place{URL: dir, Objects: func(t *testing.T) []string {
		t.Helper()
		var names []string
		err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				name, err = filepath.Rel(dir, name)
				names = append(names, name)
			}
			if os.IsNotExist(err) {
				return nil // not created yet
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return names
	}}
}

// S3Place returns the store below a prefix of a bucket.
func S3Place(server *s3test.Server, bucket, prefix string) Place {
	return Place{URL: server.URL(bucket, prefix).String(), Objects: func(t *testing.T) []string {
		t.Helper()
		var names []string
		for _, object := range server.Objects(t, bucket) {
			if name, ok := strings.CutPrefix(*object.Key, prefix+"/"); ok {
				names = append(names, name)
			}
		}
		for _, key := range server.Uploads(t, bucket) {
			if name, ok := strings.CutPrefix(key, prefix+"/"); ok {
				names = append(names, UploadPrefix+name)
			}
		}
		return names
	}}
}

// IsUnfinished reports whether an object of a [Place] is a temporary file or an upload.
func IsUnfinished(name string) bool {
	return strings.HasPrefix(name, UploadPrefix) || path.Base(name)[0] == '.'
}

// UploadPrefix is the prefix for multipart uploads in a list of objects.
const UploadPrefix = "upload of "

package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// oldBackups is the number of backups before each prune, which keeps one of them.
const oldBackups = 16

// TestKilledPrune_long kills prunes. Backups to keep stay, every listed backup has its data, and the next prune
// finishes the work.
func TestKilledPrune_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 10)
	template := filepath.Join(t.TempDir(), "template")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store="+template)...)
	multiply(t, filepath.Dir(e2etest.OnlyFile(t, template, "manifest.json")))

	server := e2etest.StartS3(t)
	server.MakeBucket(t, "prunes")
	azurite := e2etest.StartAzurite(t)

	for _, kind := range []struct {
		name string
		full func(t *testing.T, n int) e2etest.Place // a store with all backups
	}{
		{"in a directory", func(t *testing.T, _ int) e2etest.Place {
			dir := filepath.Join(t.TempDir(), "store")
			e2etest.MustRun(t, "cp", "-r", template, dir)
			return e2etest.DirPlace(dir)
		}},
		{"in s3", func(t *testing.T, n int) e2etest.Place {
			prefix := fmt.Sprintf("store-%d", n)
			upload(t, server, "prunes", prefix, template)
			return e2etest.S3Place(server, "prunes", prefix)
		}},
		{"in azblob", func(t *testing.T, n int) e2etest.Place {
			p := azurePlace(azurite, fmt.Sprintf("store-%d", n))
			e2etest.MustEtcdha(t, "snapshot", "copy", "--all", e2etest.Plain, "--store="+template, "--to="+p.URL)
			return p
		}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			k := newKiller(t, 3)
			prune := func(p e2etest.Place) []string {
				return []string{"snapshot", "prune", "--keep-last=1", "--apply", "--store=" + p.URL}
			}
			first := kind.full(t, 0)
			all := e2etest.BackupIDs(t, first.URL)
			k.undisturbed(prune(first))
			for n := 1; k.kills < *kills; n++ {
				p := kind.full(t, n)
				k.killPrune(p, prune(p), all[len(all)-1])
				if n%10 == 0 {
					verifyAll(t, p.URL, e2etest.BackupIDs(t, p.URL))
					sweep(t, p)
				}
			}
			k.report()
		})
	}
}

func (k *killer) killPrune(p e2etest.Place, prune []string, newest string) {
	k.t.Helper()
	killed := k.killed(prune)
	objects := p.Objects(k.t)
	now := e2etest.BackupIDs(k.t, p.URL)

	if killed {
		k.phases[removed(objects, len(now))]++
	}
	if !slices.Contains(now, newest) {
		k.t.Fatalf("the newest backup is gone, left are %v", now)
	}
	for _, id := range now {
		if !slices.ContainsFunc(objects, func(name string) bool { return isData(name) && strings.Contains(name, id) }) {
			k.t.Fatalf("backup %s is listed without its data", id)
		}
	}

	e2etest.MustEtcdha(k.t, prune...)
	if now := e2etest.BackupIDs(k.t, p.URL); len(now) != 1 || now[0] != newest {
		k.t.Fatalf("the prune after a killed one leaves %v", now)
	}
}

// removed returns the phase in which a prune was killed.
func removed(objects []string, listed int) string {
	data := 0
	for _, name := range objects {
		if isData(name) {
			data++
		}
	}
	switch {
	case data == oldBackups && listed == oldBackups:
		return "before it removed"
	case data > listed:
		return "between manifest and data"
	case listed == 1:
		return "after the last removal"
	}
	return "between two removals"
}

// multiply copies a backup, with start times that are a day apart and before its own.
func multiply(t *testing.T, dir string) {
	t.Helper()
	id := filepath.Base(dir)
	manifest, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
	if err != nil {
		t.Fatal(err)
	}

	for day := 1; day < oldBackups; day++ {
		at := time.Date(2020, 1, day, 12, 0, 0, 0, time.UTC)
		copyID := at.Format("20060102T150405Z") + id[len("20060102T150405Z"):]
		to := filepath.Join(filepath.Dir(dir), copyID)
		e2etest.MustRun(t, "cp", "-r", dir, to)
		changed := bytes.ReplaceAll(manifest, []byte(id), []byte(copyID))
		head, tail, _ := bytes.Cut(changed, []byte(`"started": "`))
		_, tail, _ = bytes.Cut(tail, []byte(`"`))
		changed = fmt.Appendf(nil, `%s"started": "%s"%s`, head, at.Format(time.RFC3339), tail)
		if err := os.WriteFile(filepath.Join(to, "manifest.json"), e2etest.WithChecksum(changed), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// upload puts the files of a directory into a bucket, with the SDK.
func upload(t *testing.T, server *s3test.Server, bucket, prefix, dir string) {
	t.Helper()
	client := server.Client()
	for _, name := range e2etest.DirPlace(dir).Objects(t) {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		key := prefix + "/" + name
		if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(data)}); err != nil {
			t.Fatal(err)
		}
	}
}

// sweep lets prune remove the leftovers of killed runs. In a directory, their times are set back first. That
// is not possible in a bucket, so it checks only that prune would find them later.
func sweep(t *testing.T, p e2etest.Place) {
	t.Helper()
	onDisk := !strings.Contains(p.URL, "://")
	if onDisk {
		longAgo := time.Now().Add(-48 * time.Hour)
		for _, name := range p.Objects(t) {
			if err := os.Chtimes(filepath.Join(p.URL, name), longAgo, longAgo); err != nil {
				t.Fatal(err)
			}
		}
	}

	e2etest.MustEtcdha(t, "snapshot", "prune", "--keep-last=1000", "--apply", "--store="+p.URL)
	objects := p.Objects(t)
	for _, name := range objects {
		manifest := filepath.Join(snapshotOf(strings.TrimPrefix(name, e2etest.UploadPrefix)), "manifest.json")
		switch {
		case onDisk && (e2etest.IsUnfinished(name) || !slices.Contains(objects, manifest)):
			t.Errorf("%s is left after prune --apply", name)
		case !backedUp.MatchString(strings.TrimPrefix(name, e2etest.UploadPrefix)):
			t.Errorf("prune will never find %s", name)
		}
	}
}

// backedUp matches the keys of the objects of backups.
var backedUp = regexp.MustCompile(`^default/[0-9a-f]+-[0-9a-f]{8}/snapshots/\d{8}T\d{6}Z-r\d+-[0-9a-f]{4}/(reports/)?[a-zA-Z0-9.-]+$`)

// snapshotOf returns the prefix of the backup that an object belongs to.
func snapshotOf(name string) string {
	parts := strings.SplitN(name, "/", 5)
	return strings.Join(parts[:min(4, len(parts))], "/")
}

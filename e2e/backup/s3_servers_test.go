package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// A proxy that answers every request with a login page is a failed store. It does not end the process, does
// not look like an empty store, and does not affect the other store.
func TestLoginPageInsteadOfS3(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, "<!DOCTYPE html><html><body>Please log in</body></html>")
	}))
	defer page.Close()
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 4500) // two parts of an upload
	bucket, dir := "s3://backups/etcd?path-style=true&endpoint="+page.URL, t.TempDir()
	for _, args := range [][]string{
		e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--store="+bucket, "--store="+dir),
		{"snapshot", "list", "--store=" + bucket},
		{"storage", "check", bucket},
	} {
		_, stderr, code := e2etest.Etcdha(t, args...)
		t.Log("etcdha", strings.Join(args, " "))
		e2etest.ExpectExit(t, code, 12, stderr)
		expect.Contains(t, stderr, "it is a web page", "hint: ")
	}
	if backups := wholeOnly(t, dir, nil); len(backups) != 1 {
		t.Errorf("the other store has %v", backups)
	}

	d := e2etest.StartDaemon(t, "cp-1", fmt.Sprintf(twoStoresYAML, dir, bucket, c.EndpointList(), c.TLSKeys()), "--leader-elect=false")
	wait.Until(t, "the daemon has a backup in the other store", func(ctx context.Context) error {
		made, _ := filepath.Glob(filepath.Join(dir, "production", "*", "snapshots", "*", "manifest.json"))
		if len(made) == 0 {
			return fmt.Errorf("%s has no backup, and the log ends with\n%s", dir, d.LastLines())
		}
		return d.Saying("it is a web page")(ctx)
	})
	d.AskToEnd()
	d.UntilEnded()
}

const twoStoresYAML = `
stores:
  disk: {url: %q}
  bucket: {url: %q}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [disk, bucket]
  encryption: {recipients: [none]}
  jobs: {snapshot: {schedule: "@every 5s"}}
`

// An answer that is not about the bucket is no empty store: MinIO behind a wildcard name that it does not know lists
// the buckets instead, and a proxy sends clients elsewhere.
func TestUnexpectedListingIsNotAnEmptyStore(t *testing.T) {
	t.Parallel()
	empty := `<ListBucketResult><Name>backups</Name><KeyCount>0</KeyCount><IsTruncated>false</IsTruncated></ListBucketResult>`
	elsewhere := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, empty) }))
	defer elsewhere.Close()

	for want, handler := range map[string]http.HandlerFunc{
		"it is not a listing of bucket backups": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>backups</Name></Bucket></Buckets></ListAllMyBucketsResult>")
		},
		"it redirects to " + elsewhere.URL: func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL+r.URL.Path, http.StatusTemporaryRedirect)
		},
	} {
		server := httptest.NewServer(handler)
		defer server.Close()
		stdout, stderr, code := e2etest.Etcdha(t, "snapshot", "list", "--store=s3://backups/etcd?path-style=true&endpoint="+server.URL)
		e2etest.ExpectExit(t, code, 12, stderr)
		expect.Equal(t, "stdout", stdout, "")
		expect.Contains(t, stderr, want)
	}
}

// A server that is silent does not hold a save for ever, whatever the defaults of AWS are set to.
func TestASilentS3Server(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	store := "--store=s3://backups/etcd?path-style=true&timeout=1s&retries=1&endpoint=http://" + e2etest.SilentServer(t)
	for _, mode := range []string{"legacy", "standard"} {
		for _, args := range [][]string{e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, store), {"snapshot", "list", store}} {
			_, stderr, code := e2etest.Run(t, "env", e2etest.With([]string{"AWS_DEFAULTS_MODE=" + mode, e2etest.Tool("etcdha")}, args...)...)
			if code != 12 || !strings.Contains(stderr, "hint: ") {
				t.Errorf("%s, %s: exit %d\n%s", mode, args[len(args)-2], code, stderr)
			}
		}
	}
}

// Every command works on every kind of server with only an endpoint and keys.
func TestEveryKindOfS3Server_long(t *testing.T) {
	t.Parallel()
	c, server := e2etest.StartCluster(t, "37", 1), e2etest.StartS3(t)
	c.FillPlain(t, 4500)
	server.MakeBucket(t, "backups")
	for _, d := range s3test.Dialects {
		t.Run(d.Name, func(t *testing.T) {
			t.Parallel()
			proxy := server.NewProxy(t)
			proxy.Speak(d)
			store := "--store=" + proxy.URL("backups", strings.ReplaceAll(strings.ToLower(d.Name), " ", "-")).String()
			e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, store)...)
			e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, store)...)
			e2etest.MustEtcdha(t, "snapshot", "verify", "latest", store)
			e2etest.MustEtcdha(t, "snapshot", "prune", "--keep-last=1", "--apply", store)
			if listed := e2etest.MustEtcdha(t, "snapshot", "list", "--write-out=json", store); strings.Count(listed, `"kind":"ordinary"`) != 1 {
				t.Errorf("after a prune, the list is %s", listed)
			}
			dir := filepath.Join(t.TempDir(), "data")
			e2etest.MustEtcdha(t, "restore", "latest", store, "--data-dir="+dir)
			if _, err := os.Stat(filepath.Join(dir, "member", "snap", "db")); err != nil {
				t.Error(err)
			}
			checked := e2etest.MustEtcdha(t, "storage", "check", store)
			if strings.Contains(checked, "ok    conditional put") != strings.Contains(checked, "ok    create race") {
				t.Errorf("writers must race if, and only if, the server has conditional puts:\n%s", checked)
			}

			file := filepath.Join(t.TempDir(), "etcdha.yaml") // the daemon keeps records of its jobs there
			e2etest.WriteFile(t, file, fmt.Sprintf(twoStoresYAML, t.TempDir(), strings.TrimPrefix(store, "--store="), c.EndpointList(), c.TLSKeys()))
			e2etest.MustEtcdha(t, "daemon", "--once=snapshot", "--leader-elect=false", "--config="+file)
		})
	}
}

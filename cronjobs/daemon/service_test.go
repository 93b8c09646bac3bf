package daemon

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// The S3 server gets another CA, and the keys in the AWS configuration change. After SIGHUP, the daemon uses them, although its
// own configuration is the same.
func TestReloadOpensBucketsAgain(t *testing.T) {
	for _, pair := range s3test.Env() {
		name, value, _ := strings.Cut(pair, "=")
		if strings.Contains(name, "KEY") {
			value = ""
		}
		t.Setenv(name, value)
	}
	server, before := s3test.Start(t, need.Built(t, "versitygw")), s3test.Start(t, need.Built(t, "versitygw"))
	server.MakeBucket(t, "backups")
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(file(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	copyCA := func(of *s3test.Server) {
		t.Helper()
		ca, err := os.ReadFile(of.CAFile)
		if err != nil {
			t.Fatal(err)
		}
		write("ca.crt", string(ca))
	}
	keys := func(secret string) {
		write("credentials", fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", server.AccessKey, secret))
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file("credentials"))
	copyCA(before)
	keys("old")
	write("etcdha.yaml", fmt.Sprintf(`
stores: {s3: {url: %q}}
clusters:
- name: production
  endpoints: ["http://127.0.0.1:1"]
  tls: {insecureTransport: true}
  stores: [s3]
  jobs: {snapshot: {schedule: "@yearly"}}
`, server.URL("backups", "etcd", "ca-file=ca.crt")))
	s, err := New(Options{
		Config:   file("etcdha.yaml"),
		Election: Election{election.DefaultLeaseDuration, election.DefaultRenewDeadline, election.DefaultRetryPeriod},
		Jobs: jobs.Options{
			Instance: "cp-1",
			Stores:   jobs.NewStores(),
			Random:   rand.Reader,
			Now:      time.Now,
			Log:      slog.New(slog.DiscardHandler),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	w, err := s.worker(s.first, s.first.Clusters[0])
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	look := func() status.Store { return w.Observe(t.Context()).Stores[0] }
	reload := make(chan os.Signal)
	go s.watchConfig(t.Context(), reload)
	hangUp := func() {
		reload <- syscall.SIGHUP
		reload <- syscall.SIGHUP // taken when the first one has been handled
	}

	if got := look(); !strings.Contains(got.Err, "certificate") {
		t.Errorf("with the old CA: %+v", got)
	}
	copyCA(server)
	hangUp()
	if got := look(); got.Err == "" || strings.Contains(got.Err, "certificate") {
		t.Errorf("with the new CA and the old keys: %+v", got)
	}
	keys(server.SecretKey)
	hangUp()
	if got := look(); got.Err != "" || got.Read.IsZero() {
		t.Errorf("with the new CA and the new keys: %+v", got)
	}
	write("ca.crt", "")
	hangUp()
	if got := look(); got.Err != "" {
		t.Errorf("with a CA file that is empty by mistake: %+v", got)
	}
}

package throwaway

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

func TestAPIServerThatPrefersHTTP2(t *testing.T) {
	ca := pkitest.New(t)
	c := &Cluster{Dir: t.TempDir(), config: etcdclient.Config{CACert: ca.File}}
	cert, key := ca.Issue(t, "admin")
	for from, to := range map[string]string{cert: filepath.Join(c.Dir, adminCert), key: filepath.Join(c.Dir, adminKey)} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(from, to)); err != nil {
			t.Fatal(err)
		}
	}

	client, err := c.adminClient()
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Get(http2test.NewServer(t, http2test.Text("ok"), ca.Pair(t, "apiserver")).URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if body, err := io.ReadAll(response.Body); string(body) != "ok" {
		t.Errorf("got %q, %v", body, err)
	}
}

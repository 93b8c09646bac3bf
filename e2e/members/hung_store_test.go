package members

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// The store accepts connections, and never answers. Its own retries would take five minutes.
func TestAChangeGivesUpOnAHungStore_long(t *testing.T) {
	t.Parallel()
	c, config := e2etest.StartCluster(t, "37", 1), filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, config, fmt.Sprintf(`
stores: {s: {url: "s3://backups/etcd?region=us-east-1&endpoint=http://%s&path-style=true", accessKey: tester, secretKey: testertester}}
clusters: [{name: default, endpoints: %s, tls: %s, stores: [s], encryption: {recipients: [none]},
  jobs: {snapshot: {schedule: "@daily"}}}]
`, e2etest.SilentServer(t), c.EndpointList(), c.TLSKeys()))

	_, log, code := e2etest.Etcdha(t, "member", "add", "m2", "--learner", "--peer-urls=https://127.0.0.1:9", "--config", config)

	if code != 0 {
		t.Errorf("exit code %d\n%s", code, log)
	}
	e2etest.ExpectAll(t, log, "the backup after the change has failed", "no answer in 15s")
}

func TestAChangeGivesUpOnAStoreWhoseWritesHang_long(t *testing.T) {
	t.Parallel()
	c, server := e2etest.StartCluster(t, "37", 1), e2etest.StartS3(t)
	server.MakeBucket(t, "backups")
	proxy := server.NewProxy(t)
	proxy.Plan(s3test.Fault{Kind: s3test.Stall, Match: s3test.Matching(http.MethodPut, ""), Times: -1})

	config := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, config, fmt.Sprintf(`{stores: {s: {url: %q}},
  clusters: [{name: default, endpoints: %s, tls: %s, stores: [s], encryption: {recipients: [none]},
  jobs: {snapshot: {schedule: "@daily"}}}]}`,
		proxy.URL("backups", "etcd"), c.EndpointList(), c.TLSKeys()))

	_, log, code := e2etest.Etcdha(t, "member", "add", "m2", "--learner", "--peer-urls=https://127.0.0.1:9", "--config", config)

	if code != 0 {
		t.Errorf("exit code %d\n%s", code, log)
	}
	e2etest.ExpectAll(t, log, "the backup after the change has failed", "no progress for 20s")
}

// The upload takes about 35 seconds, in a single request.
func TestASlowUploadAfterAChangeGoesOn_long(t *testing.T) {
	t.Parallel()
	c, server := e2etest.StartCluster(t, "37", 1), e2etest.StartS3(t)
	server.MakeBucket(t, "backups")
	c.Put(t, "key", e2etest.Noise(rand.New(rand.NewPCG(1, 2)), 35*32<<10))

	config := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, config, fmt.Sprintf(`{stores: {s: {url: %q}},
  clusters: [{name: default, endpoints: %s, tls: %s, stores: [s], encryption: {recipients: [none]},
  jobs: {snapshot: {schedule: "@daily"}}}]}`,
		server.URL("backups", "etcd", "rate-limit=32KiB"), c.EndpointList(), c.TLSKeys()))

	_, log, code := e2etest.Etcdha(t, "member", "add", "m2", "--learner", "--peer-urls=https://127.0.0.1:9", "--config", config)

	e2etest.ExpectExit(t, code, 0, log)
	e2etest.ExpectAll(t, log, "upload: ", " in s3://backups/etcd")
	expect.Omits(t, log, "has failed")
}

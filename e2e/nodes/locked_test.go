//go:build linux

package nodes

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Somebody deletes every object of a locked bucket, and the data of etcd.
func TestRecoverFromHiddenBackups(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	n := c.boot("w1")
	program, err := os.ReadFile(filepath.Join(bin, "versitygw"))
	expect.NoError(t, err)
	expect.NoError(t, os.WriteFile(n.disk("/root/versitygw"), program, 0o700))
	n.must("mkdir objects versions")
	n.start("ROOT_ACCESS_KEY=test ROOT_SECRET_KEY=testtest ./versitygw --port 127.0.0.1:7070 --versioning-dir /root/versions /root/objects")
	const bucket = "curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u test:testtest " +
		"-H x-amz-content-sha256:UNSIGNED-PAYLOAD http://127.0.0.1:7070/locked"
	const env = "export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=testtest ETCDHA_ENCRYPT_TO=none " +
		"ETCDHA_STORE='s3://locked/etcd?endpoint=http://127.0.0.1:7070&path-style=true&lock-mode=COMPLIANCE&lock-for=1d'; "
	n.eventually(bucket + " -X PUT -H x-amz-bucket-object-lock-enabled:true")

	n.write(etcdUnitFile, etcdUnit)
	n.must("etcdha host start etcd; etcdctl --command-timeout=1m put first 1")
	capture := n.start(env + "echo $$ >capture; exec etcdha snapshot capture --cluster shop")
	n.eventually(env + "etcdha snapshot status latest")
	n.must("etcdctl put last 2")
	n.eventually(env + "etcdha snapshot extract now --prefix last | grep 2")
	n.must("kill $(cat capture)")
	capture.wait()

	n.must(bucket + " | grep -o '<Key>[^<]*' | cut -c6- | xargs -I KEY " + bucket + "/KEY -X DELETE")
	loseData(n)
	n.prints(env+"etcdha recover --yes --lose-after 2020-01-01T00:00:00Z", 0, "1 locked backup was deleted at ")
	n.must("etcdctl get last | grep -x 2")
}

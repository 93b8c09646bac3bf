//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const smallShop = `{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {team: sales}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: prices, namespace: shop}, data: {shipping: standard}}
---
{apiVersion: v1, kind: Secret, metadata: {name: database, namespace: shop}, stringData: {password: first}}
`

// A namespace is created, changed and deleted after the only backup. The script of docs/objects.md brings back its last state from the
// captured changes.
func TestCapturedNamespaceComesBack(t *testing.T) {
	t.Setenv("ETCDHA_STORE", t.TempDir())
	c := startCluster(t, encryptedAtRest)
	c.startCapture()

	shop := filepath.Join(c.dir, "shop.yaml")
	expect.NoError(t, os.WriteFile(shop, []byte(smallShop), 0o600))
	c.must("kubectl", "apply", "--server-side", "-f", shop)
	c.must("kubectl", "-n", "shop", "patch", "secret", "database", "-p", `{"stringData": {"password": "second"}}`)
	before := c.objects(shop)

	c.must("kubectl", "delete", "namespace", "shop", "--timeout="+wait.Patience.String())

	// The page says to repeat each of its two blocks if needed.
	blocks := script(t, "objects.md", "A deleted namespace, from captured changes")
	deletion := regexp.MustCompile(` ([0-9]+) +deleted +namespaces/shop`)
	var found []string
	wait.Until(t, "the deletion is captured", func(context.Context) error {
		out, err := c.shell(strings.ReplaceAll(blocks[0], "NAMESPACE", "shop"))
		found = deletion.FindStringSubmatch(out)
		return wait.That(err == nil && found != nil, "%v: %s", err, out)
	})

	putBack := strings.NewReplacer("NAMESPACE", "shop", "REVISION", found[1]).Replace(blocks[1])
	wait.Until(t, putBack, func(context.Context) error { return withOutput(c.shell(putBack)) })
	c.areBack(before, shop, "")

	if count := c.countBackups(); count != 1 {
		t.Errorf("the store has %d backups, so the objects may have come from a later one", count)
	}
}

// startCapture saves a backup, and starts a capture that ends with the test.
func (c *cluster) startCapture() {
	c.t.Helper()
	c.must("etcdha", "snapshot", "save")

	capture := c.command("etcdha", "snapshot", "capture")
	capture.Stderr = c.t.Output()
	expect.NoError(c.t, capture.Start())
	c.t.Cleanup(func() {
		_ = capture.Process.Kill()
		_ = capture.Wait()
	})
}

func (c *cluster) countBackups() int {
	c.t.Helper()
	var backups []json.RawMessage
	expect.NoError(c.t, json.Unmarshal([]byte(c.stdout("etcdha", "snapshot", "list", "-w", "json")), &backups))
	return len(backups)
}

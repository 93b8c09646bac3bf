package guides

import (
	"fmt"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

func TestObjectsGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	const prices = `{"apiVersion": "v1", "kind": "ConfigMap", "data": {"shipping": %q}, "metadata": {
		"name": "prices", "namespace": "shop", "creationTimestamp": %q,
		"managedFields": [{"manager": %q, "operation": "Update", "time": %q}]}}`
	const key = "/registry/configmaps/shop/prices"
	now := time.Now()
	created, edited := now.Add(-time.Minute).Format(time.RFC3339), now.Format(time.RFC3339)

	c := e2etest.StartCluster(t, "37", 1)
	s := newShell(t, "docs/objects.md")
	s.connect(c)
	c.Put(t, key, fmt.Sprintf(prices, "standard", created, "helm", created))
	c.Renew(t, now.Add(-time.Second))
	s.prepare("export ETCDHA_STORE=$PWD/backups && etcdha snapshot save")
	revision := c.Put(t, key, fmt.Sprintf(prices, "free", created, "kubectl-edit", edited))
	c.Renew(t, now.Add(time.Second))
	s.replace("--before 4", fmt.Sprint("--before ", revision))
	s.finish()
}

package config_test

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/retention"
)

func TestRulesOfAStoreReplaceThoseOfTheCluster(t *testing.T) {
	file := read(t, "testdata/released-store-keep.yaml", world)
	shop, bank := file.Clusters[0], file.Clusters[1]

	if got := shop.KeepIn("local"); got != (retention.Policy{Last: 3, Location: time.UTC}) {
		t.Errorf("the store with its own rules keeps %+v", got)
	}
	if got := shop.KeepIn("far"); got != shop.Keep || got.Daily != 14 {
		t.Errorf("the store without rules keeps %+v", got)
	}
	if got := bank.KeepIn("s3"); got.Last != 90 || got.Location.String() != "Asia/Tokyo" {
		t.Errorf("the cluster without rules keeps %+v", got)
	}
}

// A shell may lack a variable of the service. Neither the other rules nor those of the cluster may then decide what is removed.
func TestUnknownRuleLeavesNoRules(t *testing.T) {
	file, err := config.ReadData("config.yaml", []byte(`
stores:
  s3: {url: s3://backups/etcd, keep: {last: 3, daily: "${DAYS}"}}
  far: {url: s3://far/etcd}
defaults: {jobs: {prune: {schedule: "@daily"}}}
clusters:
- {name: a, endpoints: ["https://10.0.0.11:2379"], stores: [s3], keep: {last: 1}}
- {name: b, endpoints: ["https://10.0.0.12:2379"], stores: [far], keep: {last: 1, daily: "${DAYS}"}}
`), config.WithoutSecrets())
	expect.NoError(t, err)

	for _, c := range file.Clusters {
		if rules := c.KeepIn(c.Stores[0].Name); rules.Check() == nil {
			t.Errorf("cluster %s would be pruned with %+v", c.Name, rules)
		}
	}
}

package jobs

import (
	"log/slog"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
)

func TestWhichChangesARegistryFollows(t *testing.T) {
	const a, b, c = "https://192.0.2.1:2379", "https://192.0.2.2:2379", "https://192.0.2.3:2379"

	for name, test := range map[string]struct {
		change func(*config.Cluster)
		want   bool
	}{
		"a member more":   {func(n *config.Cluster) { n.Endpoints = []string{a, b, c} }, true},
		"a member less":   {func(n *config.Cluster) { n.Endpoints = []string{b} }, true},
		"a local member":  {func(n *config.Cluster) { n.Local = a }, true},
		"other stores":    {func(n *config.Cluster) { n.Stores = []config.Store{{Name: "s3"}} }, true},
		"unknown members": {func(n *config.Cluster) { n.Endpoints = []string{c} }, false},
		"no endpoints":    {func(n *config.Cluster) { n.Endpoints = nil }, false},
		"another user":    {func(n *config.Cluster) { n.User = "backup" }, false},
		"another CA":      {func(n *config.Cluster) { n.CACert = "ca.crt" }, false},
	} {
		cluster := config.Cluster{Name: "production", Endpoints: []string{a, b}}
		r := NewRegistry(cluster, RegistryOptions{Instance: "cp-1", Now: time.Now, Log: slog.New(slog.DiscardHandler)})

		test.change(&cluster)
		if got := r.Reconfigure(cluster); got != test.want {
			t.Errorf("%s: Reconfigure returns %t, want %t", name, got, test.want)
		}
	}
}

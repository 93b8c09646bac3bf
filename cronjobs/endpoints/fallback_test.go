package endpoints

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// A backup can name any server. Only one with a certificate of the cluster's CA is used.
func TestFallbackTrustsOnlyTheCA(t *testing.T) {
	const silent = "https://127.0.0.1:9"
	t.Setenv(stateVariable, t.TempDir())
	etcd := etcdtest.Cluster(t, throwaway.Options{Members: 1}).Config()
	member, withoutTLS := etcd.Endpoints[0], etcdtest.Start(t, func(*embed.Config) {})

	id, err := newFinder(t).clusterAt(t.Context(), etcd, member)
	expect.NoError(t, err)
	idWithoutTLS, err := newFinder(t).clusterAt(t.Context(), plain, withoutTLS)
	expect.NoError(t, err)

	for name, c := range map[string]struct {
		change func(*config.Cluster)
		backup record
		want   []string
	}{
		"a member":              {backup: record{ClusterID: id, URLs: []string{member, silent}}, want: []string{member}},
		"a restored cluster":    {backup: record{ClusterID: id + 1, URLs: []string{member, silent}}, want: []string{member}},
		"a server without TLS":  {backup: record{ClusterID: idWithoutTLS, URLs: []string{withoutTLS, silent}}},
		"another CA":            {change: func(c *config.Cluster) { c.CACert = pkitest.New(t).File }},
		"no verification":       {change: func(c *config.Cluster) { c.InsecureSkipVerify = true }},
		"an endpoint elsewhere": {change: func(c *config.Cluster) { c.Endpoints = []string{"https://etcd.example:2379"} }},
	} {
		cluster := &config.Cluster{Name: "production", Endpoints: []string{silent}}
		cluster.CACert = etcd.CACert
		if c.change != nil {
			c.change(cluster)
			c.backup = record{ClusterID: id, URLs: []string{member, silent}}
		}
		var log strings.Builder
		f := NewFinder(cluster, slog.New(slog.NewTextHandler(&log, nil)))
		f.UseFallback(func(context.Context) (string, []string, error) {
			return fmt.Sprintf("%x", c.backup.ClusterID), c.backup.URLs, nil
		})

		connection := etcd
		connection.Endpoints = cluster.Endpoints
		connection.CACert = cluster.CACert
		if got, _ := f.Others(t.Context(), connection); !slices.Equal(got, c.want) {
			t.Errorf("%s: found %q, want %q", name, got, c.want)
		}
		if name == "another CA" && !strings.Contains(log.String(), "certificate") {
			t.Errorf("the log lacks the reason: %s", &log)
		}
	}
}

func TestABackupCountsOnlyIfItListsThisHost(t *testing.T) {
	const loopback, first, second = "https://127.0.0.1:2379", "https://203.0.113.1:2379", "https://203.0.113.2:2379"
	const beside, name = "https://127.0.0.1:3379", "https://etcd-1.invalid:2379"

	addresses := []string{"127.0.0.1", "203.0.113.2"}

	for name, c := range map[string]struct{ inBackup, own, want []string }{
		"a member":                     {[]string{first, second}, []string{second}, []string{first}},
		"a member without data":        {[]string{first, second}, nil, []string{first}},
		"a test cluster":               {[]string{first}, []string{second}, nil},
		"only loopback in common":      {[]string{first, loopback}, []string{second, loopback}, nil},
		"no data, and other addresses": {[]string{first, loopback}, nil, nil},
		"another etcd on this host":    {[]string{second}, nil, nil},
		"a cluster on loopback":        {[]string{loopback, beside}, nil, []string{beside}},
		"a clone with the host name":   {[]string{first, name}, []string{second, name}, nil},
		"a cluster at another port":    {[]string{first, "https://203.0.113.2:3379"}, nil, nil},
		"the same, on loopback":        {[]string{beside}, nil, nil},
	} {
		if got := peersOfThisHost(t.Context(), c.inBackup, c.own, []string{loopback}, addresses); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// A member without a leader still answers, but grants no lock.
func TestSingleRunFallsBackFromALeaderlessMember(t *testing.T) {
	t.Setenv(stateVariable, t.TempDir())
	members := etcdtest.Cluster(t, throwaway.Options{Members: 2})
	etcd := members.Config()
	etcd.Endpoints = []string{members.Members[0].ClientURL}

	cluster := &config.Cluster{Name: "production", Endpoints: etcd.Endpoints}
	cluster.CACert = etcd.CACert
	f := NewFinder(cluster, slog.New(slog.DiscardHandler))

	hasLooked := false
	f.UseFallback(func(context.Context) (string, []string, error) {
		hasLooked = true
		return "", nil, nil
	})

	if f.Complete(t.Context(), etcd); hasLooked {
		t.Fatal("it looks for others although the member has a leader")
	}

	members.KillMember(members.Members[1])
	wait.Until(t, "the finder looks for others", func(ctx context.Context) error {
		f.Complete(ctx, etcd)
		return wait.That(hasLooked, "it uses only the member")
	})
}

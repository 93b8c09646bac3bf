// Package etcdtest runs real members of etcd for tests. A test binary that imports it can also run as etcd: members are child
// processes of that binary.
package etcdtest

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdmain"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// memberArgument is the first argument of a test binary that is a member. etcd's flags follow.
const memberArgument = "etcdtest-member"

func init() {
	if len(os.Args) > 1 && os.Args[1] == memberArgument {
		etcdmain.Main(append([]string{"etcd"}, os.Args[2:]...)) // ends the process
	}
}

// Command returns the command that runs a member. Flags of etcd can be appended.
func Command(t testing.TB) []string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return []string{self, memberArgument}
}

// patience is the time limit for an operation that takes seconds on an idle machine.
const patience = 3 * time.Minute

// New returns a cluster that a test can start. It is closed when the test ends. Parent, Command and Now are set here.
func New(t testing.TB, o throwaway.Options) *throwaway.Cluster {
	t.Helper()
	o.Parent, o.Command, o.Token, o.Now = t.TempDir(), Command(t), cmp.Or(o.Token, "test"), time.Now
	c, err := throwaway.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Cluster is like New, and starts the members.
func Cluster(t testing.TB, o throwaway.Options) *throwaway.Cluster {
	t.Helper()
	c := New(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}

	config := c.Config()
	if err := wait.ForEtcdVersion(ctx, config, config.Endpoints); err != nil {
		t.Fatal(err)
	}
	return c
}

// Start runs a cluster of one member in this process, which starts faster. The optional callback can change its
// configuration, for example to enable TLS.
func Start(t testing.TB, change func(*embed.Config)) (clientURL string) {
	t.Helper()
	c := embed.NewConfig()
	c.Dir = t.TempDir()
	c.TickMs, c.ElectionMs, c.UnsafeNoFsync = 20, 200, true
	c.BcryptCost = 4 // the minimum, to save time
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	if change != nil {
		change(c)
	}

	client := url.URL{Scheme: "http", Host: "127.0.0.1:0"}
	c.ListenPeerUrls, c.AdvertisePeerUrls = []url.URL{client}, []url.URL{client}
	if !c.ClientTLSInfo.Empty() {
		client.Scheme = "https"
	}
	c.ListenClientUrls, c.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	c.InitialCluster = c.InitialClusterFromName(c.Name)

	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)

	select {
	case <-e.Server.ReadyNotify():
	case err := <-e.Err():
		t.Fatal(err)
	case <-time.After(patience):
		t.Fatal("etcd is not ready")
	}

	client.Host = e.Clients[0].Addr().String()
	return client.String()
}

package restore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestOneRestoreLineOnThreeHosts runs the same restore command on each host, without a token. Two hosts make
// a working cluster, and the third one joins later with the same command.
func TestOneRestoreLineOnThreeHosts(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 100)
	dir := t.TempDir()
	file := filepath.Join(dir, "s.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)

	names := []string{"r1", "r2", "r3"}
	peers, clients := map[string]string{}, map[string]string{}
	var initial, endpoints []string
	for _, name := range names {
		peers[name], clients[name] = "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
		initial = append(initial, name+"="+peers[name])
		endpoints = append(endpoints, clients[name])
	}
	clusters := map[string]bool{}
	restoreOn := func(name string) {
		host := filepath.Join(dir, name)
		if err := os.Mkdir(host, 0o700); err != nil {
			t.Fatal(err)
		}
		out := runIn(t, host, e2etest.Tool("etcdha"), "snapshot", "restore", file, "--name="+name,
			"--initial-cluster="+strings.Join(initial, ","), "--initial-advertise-peer-urls="+peers[name], "--data-dir=etcd")
		clusters[regexp.MustCompile(`of cluster ([0-9a-f]+)`).FindStringSubmatch(out)[1]] = true
		e2etest.StartEtcd(t, host,
			append(e2etest.PrintedFlags(t, out, name), "--listen-client-urls="+clients[name], "--advertise-client-urls="+clients[name]))
	}
	client := e2etest.Connect(t, endpoints[:2]...)

	restoreOn("r1")
	restoreOn("r2")
	wait.Until(t, "two hosts take a write", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := client.Put(ctx, "/written/meanwhile", "yes")
		return err
	})
	restoreOn("r3")
	wait.Until(t, "the third host has the data of the others", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		want, err := client.HashKV(ctx, clients["r1"], 0)
		if err != nil {
			return err
		}
		got, err := client.HashKV(ctx, clients["r3"], 0)
		if err != nil {
			return err
		}
		return wait.That(got.Hash == want.Hash && got.Header.ClusterId == want.Header.ClusterId,
			"hash %08x in cluster %x, want %08x in cluster %x", got.Hash, got.Header.ClusterId, want.Hash, want.Header.ClusterId)
	})

	old, err := c.Client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(clusters) != 1 || clusters[fmt.Sprintf("%x", old.Header.ClusterId)] {
		t.Errorf("the hosts restored the clusters %v, the old one is %x", clusters, old.Header.ClusterId)
	}
}

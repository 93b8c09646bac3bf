package restore

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestRestoredMembersStartAsPrinted restores three of four members, each in the directory of its host, starts etcd
// with the printed flags, and finds the data. The fourth one starts without a restore, and gets the data of the others.
func TestRestoredMembersStartAsPrinted(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.Fill(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "s.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
	before, err := c.Client.Get(t.Context(), "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}

	peers := map[string]string{}
	var initial []string
	for _, name := range []string{"a", "b", "c", "forgotten"} {
		peers[name] = "http://" + e2etest.FreeAddress(t)
		initial = append(initial, name+"="+peers[name])
	}
	var endpoints, forgotten []string
	for name, peer := range peers {
		if name == "forgotten" {
			continue
		}
		host := filepath.Join(dir, name)
		e2etest.MustRun(t, "mkdir", host)
		out := runIn(t, host, e2etest.Tool("etcdha"), "restore", file, "--data-dir=etcd", "--name="+name, "--restore-id=tonight", "--kubernetes",
			"--apiserver-stopped", "--initial-cluster="+strings.Join(initial, ","), "--initial-advertise-peer-urls="+peer)
		client := "http://" + e2etest.FreeAddress(t)
		endpoints = append(endpoints, client)
		e2etest.StartEtcd(t, host, append(e2etest.PrintedFlags(t, out, name), "--listen-client-urls="+client, "--advertise-client-urls="+client))
		forgotten = e2etest.PrintedFlags(t, out, "forgotten")
	}

	client := e2etest.Connect(t, endpoints...)
	var after *clientv3.GetResponse
	wait.Until(t, "the restored cluster answers", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		after, err = client.Get(ctx, "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		return err
	})
	// The lease of the events has expired by now, so only the pods are counted.
	pods, err := c.Client.Get(t.Context(), "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	if after.Count != pods.Count || before.Count <= pods.Count {
		t.Errorf("%d pods are restored of %d", after.Count, pods.Count)
	}
	if after.Header.Revision <= 1_000_000_000 {
		t.Errorf("revision %d went back", after.Header.Revision)
	}
	members, err := client.MemberList(t.Context())
	if err != nil || len(members.Members) != 4 {
		t.Errorf("%d members: %v", len(members.Members), err)
	}

	url := "http://" + e2etest.FreeAddress(t)
	e2etest.StartEtcd(t, dir,
		append(forgotten, "--data-dir="+filepath.Join(dir, "forgotten"), "--listen-client-urls="+url, "--advertise-client-urls="+url))
	client = e2etest.Connect(t, url)
	wait.Until(t, "the forgotten member has the data", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		has, err := client.Get(ctx, "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
		if err != nil {
			return err
		}
		return wait.That(has.Count == pods.Count, "it has %d of %d pods", has.Count, pods.Count)
	})
}

func runIn(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

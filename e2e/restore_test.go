package e2e

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestRestoredMembersStartAsPrinted restores three of four members, each in the directory of its host, starts etcd
// with the printed flags, and finds the data. The fourth one starts without a restore, and gets the data of the others.
func TestRestoredMembersStartAsPrinted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "37", 1)
	c.fill(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "s.db")
	mustEtcdha(t, with(c.flags(), "snapshot", "save", file)...)
	before, err := c.client.Get(t.Context(), "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}

	peers := map[string]string{}
	var initial []string
	for _, name := range []string{"a", "b", "c", "forgotten"} {
		peers[name] = "http://" + freeAddress(t)
		initial = append(initial, name+"="+peers[name])
	}
	var endpoints, forgotten []string
	for name, peer := range peers {
		if name == "forgotten" {
			continue
		}
		host := filepath.Join(dir, name)
		must(t, "mkdir", host)
		out := runIn(t, host, tool("etcdha"), "restore", file, "--data-dir=etcd", "--name="+name, "--restore-id=tonight", "--kubernetes", "--apiserver-stopped",
			"--initial-cluster="+strings.Join(initial, ","), "--initial-advertise-peer-urls="+peer)
		client := "http://" + freeAddress(t)
		endpoints = append(endpoints, client)
		startEtcd(t, host, append(printedFlags(t, out, name), "--listen-client-urls="+client, "--advertise-client-urls="+client))
		forgotten = printedFlags(t, out, "forgotten")
	}

	client := connect(t, endpoints...)
	var after *clientv3.GetResponse
	wait.Until(t, "the restored cluster answers", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		after, err = client.Get(ctx, "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		return err
	})
	// The lease of the events has expired by now, so only the pods are counted.
	pods, err := c.client.Get(t.Context(), "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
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

	url := "http://" + freeAddress(t)
	startEtcd(t, dir, append(forgotten, "--data-dir="+filepath.Join(dir, "forgotten"), "--listen-client-urls="+url, "--advertise-client-urls="+url))
	client = connect(t, url)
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

// printedFlags returns the flags that a restore has printed for one member.
func printedFlags(t *testing.T, out, name string) []string {
	t.Helper()
	_, block, found := strings.Cut(out, "--name="+name+" \\\n")
	if !found {
		t.Fatalf("no flags for %s:\n%s", name, out)
	}
	block, _, _ = strings.Cut(block, "\n\n")
	flags := []string{"--name=" + name}
	for line := range strings.Lines(block) {
		flags = append(flags, strings.TrimSuffix(strings.TrimSpace(line), " \\"))
	}
	return flags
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

func startEtcd(t *testing.T, dir string, args []string) *exec.Cmd {
	t.Helper()
	return startEtcdOf(t, "etcd37", dir, args)
}

// startEtcdOf starts a member of an older release.
func startEtcdOf(t *testing.T, version, dir string, args []string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(tool(version+"/etcd"), args...)
	cmd.Dir = dir
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd
}

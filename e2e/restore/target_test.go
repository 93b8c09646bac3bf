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
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestRestoreToOtherHosts restores a cluster of one member as three members with other names and addresses. It types on
// each host what the first restore has printed, and compares the cluster with the backup.
func TestRestoreToOtherHosts(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 100)
	dir := t.TempDir()
	store := filepath.Join(dir, "backups")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store)...)

	target := "members:\n"
	clients := make(map[string]string)
	for _, name := range []string{"a", "b", "c"} {
		target += fmt.Sprintf("- name: %s\n  peerURLs: [http://%s]\n", name, e2etest.FreeAddress(t))
		clients[name] = "http://" + e2etest.FreeAddress(t)
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "cluster.yaml")
	if err := os.WriteFile(file, []byte(target), 0o600); err != nil {
		t.Fatal(err)
	}
	out := runIn(t, filepath.Join(dir, "b"), e2etest.Tool("etcdha"), "restore", "latest", "--store", store,
		"--target", file, "--name=b", "--data-dir=etcd", "--kubernetes", "--apiserver-stopped")
	printed := regexp.MustCompile(`(?m)^  (etcdha restore .* --name (\w) .*)$`).FindAllStringSubmatch(out, -1)
	if len(printed) != 2 {
		t.Fatalf("%d lines for other hosts:\n%s", len(printed), out)
	}
	outputs := map[string]string{"b": out}
	for _, line := range printed {
		outputs[line[2]] = runIn(t, filepath.Join(dir, line[2]), "sh", "-c", "PATH="+e2etest.Bin+":$PATH\n"+line[1]+" --apiserver-stopped")
	}
	var endpoints []string
	for name, url := range clients {
		e2etest.StartEtcd(t, filepath.Join(dir, name),
			append(e2etest.PrintedFlags(t, outputs[name], name), "--listen-client-urls="+url, "--advertise-client-urls="+url))
		endpoints = append(endpoints, url)
	}
	check := []string{"restore", "check", "latest", "--store", store, "--cluster=default", "--endpoints", strings.Join(endpoints, ",")}
	wait.Until(t, "the check passes", func(context.Context) error {
		stdout, stderr, code := e2etest.Etcdha(t, check...)
		return wait.That(code == 0 && strings.Contains(stdout, "3 of 3 healthy"), "exit %d\n%s%s", code, stdout, stderr)
	})
	stdout, _, _ := e2etest.Etcdha(t, check...)
	for _, want := range []string{"ok    revision", "ok    keys            100 now, 100 in the snapshot; 0 writes since the restore",
		"ok    leases", "ok    alarms          none"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("%q is missing in the check:\n%s", want, stdout)
		}
	}

	// The store has backups of two lives now. If neither cluster answers, "latest" means the restored one.
	e2etest.MustEtcdha(t, "snapshot", "save", "--store", store, "--cluster=default", "--endpoints", strings.Join(endpoints, ","))
	restored := regexp.MustCompile(`compared with (\S+)`).FindStringSubmatch(stdout)[1]
	_, stderr, code := e2etest.Etcdha(t, check...)
	e2etest.ExpectExit(t, code, 2, stderr)
	expect.Contains(t, stderr, "was taken from this cluster", "specify the id of the backup that was restored")
	check[2] = restored
	e2etest.MustEtcdha(t, check...)
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, "snapshot", "verify", "latest", "--store", store, "--endpoints=127.0.0.1:1"), "-r1000000")

	// Both clusters go on. Then "latest" is not decided, and the lines to run are printed.
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store)...)
	_, stderr, code = e2etest.Etcdha(t, "restore", "latest", "--store", store, "--data-dir", filepath.Join(dir, "again"),
		"--kubernetes", "--apiserver-stopped", "--endpoints=http://127.0.0.1:1")
	lines := regexp.MustCompile(`(?m)^  (etcdha restore \S+-r(\d+)-.* --data-dir .* --kubernetes .*)$`).FindAllStringSubmatch(stderr, -1)
	switch {
	case code != 2:
		t.Fatalf("exit code %d, want 2:\n%s", code, stderr)
	case len(lines) != 2:
		t.Fatalf("got %d commands to run, want 2:\n%s", len(lines), stderr)
	case len(lines[1][2]) < len("1000000000"):
		t.Fatalf("the second command restores revision %s, want a bumped one:\n%s", lines[1][2], stderr)
	}
	e2etest.MustRun(t, "sh", "-c", "PATH="+e2etest.Bin+":$PATH\n"+lines[0][1])
}

// TestOldFlagsStartARestoredMember restores a member with its old name and URL. Its old unit starts it, whatever that says
// about the beginning of the cluster.
func TestOldFlagsStartARestoredMember(t *testing.T) {
	t.Parallel()
	dir, client, peer := t.TempDir(), "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	unit := []string{
		"--name=old", "--data-dir=etcd", "--listen-client-urls=" + client, "--advertise-client-urls=" + client, "--listen-peer-urls=" + peer,
		"--initial-advertise-peer-urls=" + peer, "--initial-cluster=old=" + peer, "--initial-cluster-token=of-the-old-cluster",
	}

	etcd := e2etest.StartEtcd(t, dir, unit)
	conn := e2etest.Connect(t, client)
	for _, key := range []string{"/registry/pods/a", "/registry/minions/lost-1"} {
		if _, err := conn.Put(t.Context(), key, "k8s\x00an object"); err != nil {
			t.Fatal(err)
		}
	}

	runIn(t, dir, e2etest.Tool("etcdha"), "snapshot", "save", "s.db", "--endpoints", client)
	_ = etcd.Process.Kill()
	_ = etcd.Wait()
	if err := os.Rename(filepath.Join(dir, "etcd"), filepath.Join(dir, "etcd.old")); err != nil {
		t.Fatal(err)
	}

	out := runIn(t, dir, e2etest.Tool("etcdha"), "restore", "s.db", "--name=old", "--initial-cluster=old="+peer,
		"--initial-advertise-peer-urls="+peer, "--data-dir=etcd", "--bump-revision=0")
	if !strings.Contains(out, "keep its settings if its --data-dir is "+filepath.Join(dir,
		"etcd")) || strings.Contains(out, "--initial-cluster-state") {
		t.Errorf("the restore prints:\n%s", out)
	}

	wal := filepath.Join(dir, "wal")
	rendered, others, _ := e2etest.Etcdha(t, "restore", filepath.Join(dir, "s.db"),
		"--name=old", "--initial-cluster=old="+peer+",new=http://192.0.2.2:2380",
		"--initial-advertise-peer-urls="+peer, "--data-dir="+filepath.Join(dir, "two"), "--wal-dir="+wal, "--render=flags")
	if !strings.Contains(rendered, "--wal-dir="+wal) || !strings.Contains(others, " --name new ") {
		t.Errorf("one of two members is rendered as:\n%s\n%s", rendered, others)
	}

	e2etest.StartEtcd(t, dir, append(unit, "--initial-cluster-state=existing"))
	wait.Until(t, "the restored member serves", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		got, err := conn.Get(ctx, "/registry/pods/a")
		if err != nil {
			return err
		}
		return wait.That(got.Count == 1, "the pod is missing at revision %d", got.Header.Revision)
	})

	stdout, _, code := e2etest.Etcdha(t, "restore", "check", filepath.Join(dir, "s.db"), "--endpoints", client)
	e2etest.ExpectExit(t, code, 10, stdout)
	expect.Contains(t, stdout, "FAIL  revision", "restore again, without --bump-revision", "etcdha host restart apiserver")
	checkAgain := regexp.MustCompile(`- no node has come back yet\. .*:\n    etcdha restore check \S+/s\.db --endpoints`)
	if !checkAgain.MatchString(stdout) {
		t.Errorf("the output does not match %s:\n%s", checkAgain, stdout)
	}
}

package restore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// forged is part of a path that would add a line to what a command prints, and clear the screen.
const forged = "a\nFORGED\x1b[2J"

// Names in arguments never add lines to the output of a command, and never control the terminal. Every
// command gets an invalid name, and commands with paths also get valid ones.
func TestTypedNamesStayOnOneLine(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	commands, err := os.ReadFile("../../cmd/etcdha/command/testdata/released-command-line.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(commands)) {
		if !strings.Contains(line, " --") {
			oneLine(t, 2, `a\nFORGED\x1b[2J`, e2etest.With(strings.Fields(line), "--"+forged)...)
		}
	}

	c := e2etest.StartCluster(t, "37", 1)
	dir := filepath.Join(t.TempDir(), forged)
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, sub := range []string{"store", "other", "spool"} {
		if err := os.MkdirAll(in(sub), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"kube-apiserver.yaml": "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n" +
			"  - name: kube-apiserver\n    command: [kube-apiserver]\n    args:\n" +
			"    - --etcd-servers=" + c.Members[0].ClientURL + "\n",
		"etcdha.yaml": "stores: {local: {url: store}}\nclusters:\n- name: production\n  endpoints: [" + c.Members[0].ClientURL + "]\n" +
			"  tls: {caFile: " + c.Config().CACert + ", certFile: " + c.Config().Cert + ", keyFile: " + c.Config().Key + "}\n" +
			"  stores: [local]\n  jobs: {snapshot: {schedule: \"@daily\"}}\n",
		"target.yaml": "members:\n- name: m1\n  peerURLs: [" + c.Members[0].PeerURL + "]\n",
	} {
		if err := os.WriteFile(in(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	store := "--store=" + in("store")
	for _, use := range []struct {
		code int
		says string // text before the name; "" if the command does not print it
		line []string
	}{
		{0, "Snapshot saved at ", e2etest.With(c.Flags(), "snapshot", "save", in("s.db"))},
		{0, "Backup ", e2etest.With(c.Flags(), "snapshot", "save", store)},
		{0, "", []string{"snapshot", "list", store}},
		{0, "", []string{"snapshot", "status", in("s.db")}},
		{0, "", []string{"snapshot", "verify", in("s.db")}},
		{0, " written to ", []string{"snapshot", "get", "latest", in("got.db"), store}},
		{0, "next  ", []string{"snapshot", "copy", "latest", "--to=" + in("other"), store}},
		{0, "", []string{"snapshot", "hold", "latest", store}},
		{0, "", []string{"snapshot", "release", "latest", store}},
		{0, "Plan for ", []string{"snapshot", "prune", "--keep-last=1", store}},
		{0, "Rehearsing ", []string{"restore", "rehearse", in("s.db"), "--members=1"}},
		{0, "Restored ", []string{"restore", in("s.db"), "--data-dir=" + in("data")}},
		{0, "", []string{"storage", "check", in("store")}},
		{2, "", []string{"daemon", "check", "--config=" + in("none.yaml")}},
		{0, ": 1 cluster", []string{"daemon", "check", "--config=" + in("etcdha.yaml"), "--instance=a"}},
		{0, "", []string{"daemon", "--once=snapshot", "--config=" + in("etcdha.yaml")}},
		{0, "", []string{"apiserver", "show", "--file=" + in("kube-apiserver.yaml")}},
		{0, "", []string{"apiserver", "rewire", "--offline", "--etcd-servers=https://192.0.2.1:2379", "--file=" + in("kube-apiserver.yaml")}},
		{
			0,
			"nothing to do: ",
			[]string{"apiserver", "rewire", "--offline", "--etcd-servers=https://192.0.2.1:2379", "--file=" + in("kube-apiserver.yaml")},
		},
		{0, "", e2etest.With(c.Flags(), "member", "apply", "--no-backup", "--target="+in("target.yaml"))},
		{2, "no member ", e2etest.With(c.Flags(), "member", "remove", forged)},
		{2, "no member ", e2etest.With(c.Flags(), "member", "promote", forged)},
		{2, "", e2etest.With(c.Flags(), "member", "add", forged, "--peer-urls=https://192.0.2.1:2380")},
		{2, "", e2etest.With(c.Flags(), "member", "status", "--zone="+forged)},
		{2, "read CA: ", []string{"endpoint", "health", "--endpoints=" + c.Members[0].ClientURL, "--cacert=" + in("none.crt")}},
	} {
		oneLine(t, use.code, use.says, use.line...)
	}
}

// oneLine runs a command that prints says, and fails if the forged name has its line break or its escape sequence there.
func oneLine(t *testing.T, code int, says string, line ...string) {
	t.Helper()
	stdout, stderr, got := e2etest.Etcdha(t, line...)
	printed := stdout + stderr
	if strings.Contains(printed, "\nFORGED") || strings.Contains(printed, "\x1b") {
		t.Errorf("etcdha %q prints the name without escaping it:\n%s", line, printed)
	}
	if got != code || !strings.Contains(printed, says) {
		t.Errorf("etcdha %q: exit %d, want %d and %q:\n%s", line, got, code, says, printed)
	}
}

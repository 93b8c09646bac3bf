package members

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// An apiserver that reaches etcd through etcd's own proxy is shown, and keeps its list: the proxy does not
// identify the members.
func TestAPIServerBehindProxy(t *testing.T) {
	t.Parallel()
	_, members := e2etest.StartWithoutTLS(t, 1)
	proxy := e2etest.StartProxy(t, members)
	manifest := filepath.Join(t.TempDir(), "kube-apiserver.yaml")
	text := "apiVersion: v1\nkind: Pod\nmetadata: {name: kube-apiserver}\nspec:\n" +
		"  containers:\n  - command: [kube-apiserver, --etcd-servers=" + proxy + "]\n"
	if err := os.WriteFile(manifest, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	out := e2etest.MustEtcdha(t, "apiserver", "show", "--file", manifest)
	expect.Contains(t, out, proxy+"  ok", "members   unknown", ": the endpoint is a proxy")
	_, stderr, code := e2etest.Etcdha(t, "apiserver", "rewire", "--from-members", "--file", manifest)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, ": the endpoint is a proxy", "hint: pass the client URLs of the members")
	if data, err := os.ReadFile(manifest); err != nil || string(data) != text {
		t.Errorf("the manifest is now %s, %v", data, err)
	}
}

// Without quorum, nobody can log in with a password. The hint suggests the client certificate of root, which
// works.
func TestPasswordWithoutQuorum(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 2)
	c.EnableAuth(t)
	c.KillMember(c.Members[1])

	dir := t.TempDir()
	password, file := filepath.Join(dir, "password"), filepath.Join(dir, "s.db")
	if err := os.WriteFile(password, []byte("the-root-password"), 0o600); err != nil {
		t.Fatal(err)
	}
	survivor := e2etest.With(c.Flags()[1:], "--endpoints="+c.Members[0].ClientURL)

	for _, command := range [][]string{{"snapshot", "save", file, "--emergency"}, {"member", "status"}, {"member", "list"}} {
		var stderr string
		wait.Until(t, "the survivor has no leader", func(context.Context) error {
			var code int
			_, stderr, code = e2etest.Etcdha(t, e2etest.With(survivor, append(command, "--user=root", "--password-file="+password)...)...)
			return wait.That(code == 1 && strings.Contains(stderr, "password logins do not work without quorum"), "exit %d\n%s", code,
				stderr)
		})
		if !strings.Contains(stderr, "hint: omit the user, and use a client certificate") {
			t.Errorf("%s:\n%s", strings.Join(command, " "), stderr)
		}
	}

	e2etest.MustEtcdha(t, e2etest.With(survivor, "snapshot", "save", file, "--emergency")...)
	if out := e2etest.MustEtcdha(t, e2etest.With(survivor, "member", "list")...); !strings.Contains(out, "m2") {
		t.Errorf("member list:\n%s", out)
	}
}

package members

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// A proxy is in front of all members. Its own member list has no header and names the proxy. With an empty
// --advertise-client-url, it forwards the list of the members.
func TestThroughProxy(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	_, members := e2etest.StartWithoutTLS(t, 3)
	e2etest.MustRun(t, e2etest.Tool("etcd37/etcdctl"), "put", "key", "value", "--endpoints="+members[0])
	own, handedOn := e2etest.StartProxy(t, members), e2etest.StartProxy(t, members, "--advertise-client-url=")
	for _, proxy := range []string{own, handedOn} {
		for _, command := range []string{"member list", "member status", "member defrag", "alarm list", "member remove m1"} {
			if proxy == handedOn && command == "member list" {
				continue
			}
			stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(strings.Fields(command), "--endpoints="+proxy)...)
			e2etest.ExpectAll(t, stderr, proxy+": the endpoint is a proxy", "\nhint: pass the client URLs of the members")
			if code != 1 || stdout != "" {
				t.Errorf("etcdha %s: exit %d\n%s%s", command, code, stdout, stderr)
			}
		}
		file := filepath.Join(t.TempDir(), "s.db")
		e2etest.MustEtcdha(t, "snapshot", "save", file, "--endpoints="+proxy)
		out := e2etest.MustEtcdha(t, "snapshot", "verify", file, "--live=all", "--endpoints="+members[0])
		if strings.Count(out, "ok    live") != 3 {
			t.Errorf("the snapshot through the proxy:\n%s", out)
		}
	}
	list := e2etest.MustEtcdha(t, "member", "list", "--endpoints="+handedOn)
	if stock := e2etest.MustRun(t, e2etest.Tool("etcd37/etcdctl"), "member", "list", "--endpoints="+handedOn); list != stock {
		t.Errorf("the list is\n%swant\n%s", list, stock)
	}

	// An endpoint of the proxy beside one of a member is ignored.
	if out := e2etest.MustEtcdha(t, "member", "status", "--endpoints="+own+","+members[0]); !strings.HasPrefix(out, "3 voters, 3 healthy") {
		t.Errorf("beside a proxy:\n%s", out)
	}
}

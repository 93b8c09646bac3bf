package backup

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The program in e2e/outside, which cannot import internal, takes an encrypted backup, lists, rehearses and restores it, and knows
// the kind of an error.
func TestProgramOfAnotherModule_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	put, err := e2etest.Connect(t, endpoints...).Put(t.Context(), "greeting", "from another module")
	expect.NoError(t, err)
	revision := put.Header.Revision

	example, etcd, keys := e2etest.Tool("example"), need.Built(t, "etcd37/etcd"), e2etest.NewKeyring(t)
	dir, data := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "data")
	store, identity := "-store="+dir, "-identity="+keys.Identity

	out := e2etest.MustRun(t, example, "-endpoints="+endpoints[0], store, "-recipient="+keys.Recipient, "save")
	ids := e2etest.BackupIDs(t, dir)
	if len(ids) != 1 {
		t.Fatalf("etcdha lists %q, and the program printed:\n%s", ids, out)
	}
	expect.Equal(t, "output of save", out, "saved "+ids[0]+"\n")

	out = e2etest.MustRun(t, example, store, "list")
	expect.Equal(t, "output of list", out, fmt.Sprintf("backup %s at revision %d\n", ids[0], revision))

	_, stderr, code := e2etest.Run(t, example, store, "rehearse", "latest", etcd)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, "no key: the backup is encrypted")

	out = e2etest.MustRun(t, example, store, identity, "rehearse", "latest", etcd)
	expect.Contains(t, out, "own stage: match, members: 1\n")

	out = e2etest.MustRun(t, example, store, identity, "-keep-revision", "restore", ids[0], filepath.Join(t.TempDir(), "kept"))
	expect.Equal(t, "output of restore", out, fmt.Sprintf("restored revision %d as revision %[1]d\n", revision))

	e2etest.MustRun(t, example, store, identity, "restore", "latest", data)
	_, stderr, code = e2etest.Run(t, example, store, identity, "restore", "latest", data)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, "refused: data directory "+data+" already contains a member's data", "\nhint: ")

	address := "http://" + e2etest.FreeAddress(t)
	e2etest.StartEtcd(t, t.TempDir(), []string{
		"--data-dir=" + data, "--listen-peer-urls=http://" + e2etest.FreeAddress(t),
		"--listen-client-urls=" + address, "--advertise-client-urls=" + address,
	})
	restored := e2etest.Connect(t, address)
	e2etest.UntilItServes(t, restored)

	_, err = restored.Get(t.Context(), "greeting", clientv3.WithRev(revision))
	expect.ErrorIs(t, err, rpctypes.ErrCompacted)
	expect.Equal(t, "restored keys", e2etest.AllKeys(t, restored), map[string]string{"greeting": "from another module"})
}

// The same program adds a member, observes both, and removes the new one.
func TestProgramOfAnotherModuleChangesMembers_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	members, err := e2etest.Connect(t, endpoints...).MemberList(t.Context())
	expect.NoError(t, err)

	example, cluster := e2etest.Tool("example"), "-endpoints="+endpoints[0]
	peer, client := "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	first, second := "m1="+members.Members[0].PeerURLs[0], "m2="+peer

	adding := e2etest.StartProcess(t, exec.Command(example, cluster, "add", "m2", peer))
	wait.Until(t, "the request to start m2", adding.Saying("start m2 with --initial-cluster=", first, second))
	e2etest.StartEtcd(t, t.TempDir(), []string{
		"--name=m2", "--initial-cluster=" + first + "," + second, "--initial-cluster-state=existing",
		"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
	})
	adding.UntilEnded()
	expect.Contains(t, adding.Log(), "add m2\n", "promote m2\n")
	expect.Contains(t, e2etest.MustRun(t, example, cluster, "members"), "member m1: ok\n", "member m2: ok\n")

	expect.Contains(t, e2etest.MustRun(t, example, cluster, "remove", "m2"), "remove m2\n")
	expect.Equal(t, "members", e2etest.MustRun(t, example, cluster, "members"), "member m1: ok\n")
}

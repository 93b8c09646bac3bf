package backup

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The program in e2e/outside, which cannot import internal, observes the members, takes a backup, lists it, restores it, and knows
// the kind of an error.
func TestProgramOfAnotherModule_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	client := e2etest.Connect(t, endpoints...)
	put, err := client.Put(t.Context(), "greeting", "from another module")
	if err != nil {
		t.Fatal(err)
	}
	members, err := client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	store, data := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "data")

	out := e2etest.MustRun(t, e2etest.Tool("example"), endpoints[0], store, data)
	ids := e2etest.BackupIDs(t, store)
	if len(ids) != 1 {
		t.Fatalf("etcdha lists %q, and the program printed:\n%s", ids, out)
	}
	want := fmt.Sprintf("member %s: ok\nbackup %s at revision %d\nrestored revision %[3]d\n",
		members.Members[0].Name, ids[0], put.Header.Revision)
	if out != want {
		t.Errorf("the program printed\n%sexpected\n%s", out, want)
	}

	_, stderr, code := e2etest.Run(t, e2etest.Tool("example"), endpoints[0], store, data)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, "refused: data directory "+data+" already contains a member's data", "\nhint: ")

	address := "http://" + e2etest.FreeAddress(t)
	e2etest.StartEtcd(t, t.TempDir(), []string{
		"--data-dir=" + data, "--listen-peer-urls=http://" + e2etest.FreeAddress(t),
		"--listen-client-urls=" + address, "--advertise-client-urls=" + address,
	})
	restored := e2etest.Connect(t, address)
	e2etest.UntilItServes(t, restored)
	if _, err := restored.Get(t.Context(), "greeting", clientv3.WithRev(put.Header.Revision)); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Errorf("a read at the snapshot's revision: got %v, want %v", err, rpctypes.ErrCompacted)
	}
	if got := e2etest.AllKeys(t, restored); !maps.Equal(got, map[string]string{"greeting": "from another module"}) {
		t.Errorf("the restored member has %q", got)
	}
}

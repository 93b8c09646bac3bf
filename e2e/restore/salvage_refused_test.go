package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// TestSalvageOfRefusedRequests_long salvages a log with requests that only older members accept, and a log does not tell their
// version. What its user may not write is left out. What was written although the db was full is kept. The salvage counts both.
func TestSalvageOfRefusedRequests_long(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		version      string
		denied, full error
	}{
		{"etcd3510", nil, nil},
		{"etcd37", rpctypes.ErrPermissionDenied, rpctypes.ErrNoSpace},
	} {
		t.Run(test.version, func(t *testing.T) {
			t.Parallel()
			salvageRefused(t, test.version, test.denied, test.full)
		})
	}
}

func salvageRefused(t *testing.T, version string, denied, full error) {
	dir, url := t.TempDir(), "http://"+e2etest.FreeAddress(t)
	data := filepath.Join(dir, "data")
	// Without commits, everything after the start of authentication is only in the log.
	etcd := e2etest.StartEtcdOf(t, version, dir, []string{
		"--data-dir=" + data, "--listen-client-urls=" + url, "--advertise-client-urls=" + url,
		"--listen-peer-urls=http://" + e2etest.FreeAddress(t),
		"--backend-batch-interval=1h", "--backend-batch-limit=1000000", "--quota-backend-bytes=1000000",
	})
	root := e2etest.Connect(t, url)
	ctx := t.Context()
	for _, setUp := range []func() error{
		func() error { _, err := root.RoleAdd(ctx, "root"); return err },
		func() error { _, err := root.RoleAdd(ctx, "app"); return err },
		func() error {
			_, err := root.RoleGrantPermission(ctx, "app", "/app/", clientv3.GetPrefixRangeEnd("/app/"),
				clientv3.PermissionType(clientv3.PermReadWrite))
			return err
		},
		func() error { _, err := root.UserAdd(ctx, "root", "pw"); return err },
		func() error { _, err := root.UserAdd(ctx, "app", "pw"); return err },
		func() error { _, err := root.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := root.UserGrantRole(ctx, "app", "app"); return err },
		func() error { _, err := root.AuthEnable(ctx); return err },
	} {
		if err := setUp(); err != nil {
			t.Fatal(err)
		}
	}
	app, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, Username: "app", Password: "pw", Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	if _, err := app.Put(ctx, "/app/before", "1"); err != nil {
		t.Fatal(err)
	}
	putNested := func(key string) error {
		_, err := app.Txn(ctx).Then(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(key, "1")}, nil)).Commit()
		return err
	}
	if err := putNested("/root/nested"); !errors.Is(err, denied) {
		t.Fatalf("the member answers %v", err)
	}
	if err := putNested("/app/nested"); err != nil {
		t.Fatal(err)
	}
	if _, err := app.Put(ctx, "/app/large", strings.Repeat("1", 1_000_000)); !errors.Is(err, rpctypes.ErrNoSpace) { // raises the alarm
		t.Fatalf("the member answers %v", err)
	}
	if _, err := app.Put(ctx, "/app/small", "1"); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatalf("the member answers %v", err)
	}
	if err := putNested("/app/full"); !errors.Is(err, full) {
		t.Fatalf("the member answers %v", err)
	}
	if _, err := app.Delete(ctx, "/root/nested"); !errors.Is(err, denied) {
		t.Fatalf("the member answers %v", err)
	}
	if err := etcd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = etcd.Wait()

	file := filepath.Join(dir, "salvaged.db")
	var out struct {
		Snapshot struct{ Entries, Refused, OverQuota int }
	}
	if err := json.Unmarshal([]byte(e2etest.MustEtcdha(t, "restore", "salvage", data, "--out", file, "-w", "json")), &out); err != nil {
		t.Fatal(err)
	}
	expect.Equal(t, "refused requests", out.Snapshot.Refused, 2)
	expect.Equal(t, "requests over the quota", out.Snapshot.OverQuota, 1)
	if out.Snapshot.Entries < 3 {
		t.Errorf("got %d entries, want at least 3", out.Snapshot.Entries)
	}
	keys := e2etest.KeysIn(t, file)
	for _, key := range []string{"/app/before", "/app/nested", "/app/full"} {
		expect.Equal(t, "the snapshot has "+key, keys[key], true)
	}
	for _, key := range []string{"/app/small", "/root/nested"} {
		expect.Equal(t, "the snapshot has "+key, keys[key], false)
	}
}

// TestSalvageOfATornCopy_long salvages a data directory that was copied while its etcd ran: the end of its db is newer than its
// beginning. The log still begins with the cluster, so nothing is lost.
func TestSalvageOfATornCopy_long(t *testing.T) {
	t.Parallel()
	dir, url := t.TempDir(), "http://"+e2etest.FreeAddress(t)
	data := filepath.Join(dir, "data")
	db := filepath.Join(data, "member", "snap", "db")

	writeAndRead := func(first int) []byte {
		etcd := e2etest.StartEtcd(t, dir, []string{"--data-dir=" + data, "--listen-client-urls=" + url,
			"--advertise-client-urls=" + url, "--listen-peer-urls=http://" + e2etest.FreeAddress(t)})
		e2etest.UntilHealthy(t, url)
		client := e2etest.Connect(t, url)
		defer client.Close() // with its member
		for i := range 500 {
			put, err := client.Put(t.Context(), fmt.Sprint("key-", (first+i*7)%200), strings.Repeat(fmt.Sprint(i), 700))
			if err == nil && i%50 == 49 {
				_, err = client.Compact(t.Context(), put.Header.Revision)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		_ = etcd.Process.Kill()
		_ = etcd.Wait()
		content, err := os.ReadFile(db)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}

	older, newer := writeAndRead(0), writeAndRead(1)
	noticed := 0
	for cut := 8 << 10; cut < len(older) && cut < 2<<20; cut += 128 << 10 {
		if err := os.WriteFile(db, slices.Concat(older[:cut], newer[cut:]), 0o600); err != nil {
			t.Fatal(err)
		}
		stdout, stderr, code := e2etest.Etcdha(t, "restore", "salvage", data, "--out", filepath.Join(dir, "salvaged.db"))
		if strings.HasPrefix(stdout, "Damaged:") {
			noticed++
		}
		if code != 0 || !strings.Contains(stdout, "revision 1001, 200 keys") {
			t.Errorf("cut at %d: exit %d\n%s%s", cut, code, stdout, stderr)
		}
	}

	if noticed == 0 {
		t.Error("no torn db was noticed")
	}
}

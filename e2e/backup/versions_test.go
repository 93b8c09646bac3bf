package backup

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestEveryVersion_long takes a backup of a cluster of each etcd version while
// writes go on, with authentication on, and proves it in every way there is.
func TestEveryVersion_long(t *testing.T) {
	t.Parallel()
	for _, version := range e2etest.EtcdVersions {
		t.Run("etcd"+version, func(t *testing.T) {
			c := e2etest.StartCluster(t, version, 3)
			c.Fill(t)
			wait.Until(t, "the members' quota of 8 GiB is in their status", func(context.Context) error {
				// Before 3.6, the quota is asked for by the way.
				status := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "status", "-w", "json")...)
				return wait.That(strings.Count(status, `"dbSizeQuota":8589934592`) == 3, "the status is\n%s", status)
			})
			c.EnableAuth(t)
			store := filepath.Join(t.TempDir(), "backups")
			stop := c.WriteInBackground(t)
			out := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store)...)
			stop()
			for _, want := range []string{"ok    stored bytes", "ok    digest", "ok    structure", "ok    records", "ok    live", "a follower"} {
				if !strings.Contains(out, want) {
					t.Errorf("save does not say %q:\n%s", want, out)
				}
			}
			provenByMembers(t, c, store)
			sameStatusAsEtcdutl(t, c, store)
			rehearsedOnItsVersion(t, c, store)
			sameFileAsEtcdctl(t, c)
			compactedAway(t, c, store)
		})
	}
}

func provenByMembers(t *testing.T, c *e2etest.Cluster, store string) {
	t.Helper()
	out := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "verify", "latest", "--live=all", "--store", store)...)
	if n := strings.Count(out, "ok    live"); n != 3 {
		t.Errorf("%d members agree, expected 3:\n%s", n, out)
	}

	// And once more without us: what the member says of that revision.
	var m struct {
		HashKV struct {
			Hash                      uint32
			Revision, CompactRevision int64
		}
	}
	e2etest.ReadJSON(t, e2etest.OnlyFile(t, store, "manifest.json"), &m)

	resp, err := pb.NewMaintenanceClient(c.Client.ActiveConnection()).HashKV(t.Context(), &pb.HashKVRequest{Revision: m.HashKV.Revision})
	if err != nil {
		t.Fatal(err)
	}
	if resp.Hash != m.HashKV.Hash || resp.CompactRevision != m.HashKV.CompactRevision {
		t.Errorf("HashKV is %d at compact revision %d, the manifest says %d at %d",
			resp.Hash, resp.CompactRevision, m.HashKV.Hash, m.HashKV.CompactRevision)
	}
}

// sameStatusAsEtcdutl compares field by field with the newest etcdutl, whose
// way of counting keys is the right one.
func sameStatusAsEtcdutl(t *testing.T, c *e2etest.Cluster, store string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "plain.db")
	e2etest.MustEtcdha(t, "snapshot", "get", "latest", file, "--store", store)

	var ours, theirs map[string]any
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, "snapshot", "status", file, "-w", "json"), &ours)
	e2etest.Unmarshal(t, e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "snapshot", "status", file, "-w", "json"), &theirs)
	if len(theirs) != 5 {
		t.Errorf("etcdutl prints %d fields, expected 5: %v", len(theirs), theirs)
	}
	for field, want := range theirs {
		if ours[field] != want {
			t.Errorf("status: %s is %v, etcdutl says %v", field, ours[field], want)
		}
	}

	for _, form := range []string{"simple", "table"} {
		stock := e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "snapshot", "status", file, "-w", form)
		if got := e2etest.MustEtcdha(t, "snapshot", "status", file, "-w", form); !strings.HasPrefix(got, stock) {
			t.Errorf("status in the form %s does not begin as etcdutl's:\n%s\n%s", form, got, stock)
		}
	}

	text := e2etest.MustEtcdha(t, "snapshot", "status", file)
	for _, want := range []string{`authentication +on`, `leases +[12]`, `member +m1 [0-9a-f]+ https`, `encrypted \(aescbc:v1:key1\)`, `JSON`} {
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("status does not match %q:\n%s", want, text)
		}
	}
	yaml := e2etest.MustEtcdha(t, "snapshot", "status", file, "-w", "yaml")
	if !strings.Contains(yaml, "\nauth: true\n") && !strings.HasPrefix(yaml, "auth: true\n") {
		t.Errorf("status in yaml:\n%s", yaml)
	}
}

func rehearsedOnItsVersion(t *testing.T, c *e2etest.Cluster, store string) {
	t.Helper()
	out := e2etest.MustEtcdha(t, "restore", "rehearse", "latest", "--kubernetes",
		"--store", store, "--etcd", e2etest.Tool("etcd"+c.Version+"/etcd"))
	for _, want := range []string{
		"ok    boot            all 3", "on all 3", "ok    keys", "ok    write", "ok    bumped content", "ok    bumped write",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("rehearsal does not say %q:\n%s", want, out)
		}
	}
}

// sameFileAsEtcdctl compares the files of both once the cluster is quiet. etcd
// moves its root page for every snapshot that it sends, so that two files of
// etcdctl differ too; content, size and form are the same.
func sameFileAsEtcdctl(t *testing.T, c *e2etest.Cluster) {
	t.Helper()
	dir := t.TempDir()
	flags := e2etest.With(c.Flags()[1:], "--endpoints="+c.Members[0].ClientURL)
	wait.Until(t, "the file is what etcdctl writes", func(context.Context) error {
		ours, stock := filepath.Join(dir, "ours.db"), filepath.Join(dir, "stock.db")
		e2etest.MustEtcdha(t, e2etest.With(flags, "snapshot", "save", ours)...)
		e2etest.MustRun(t, e2etest.Tool("etcd"+c.Version+"/etcdctl"), e2etest.With(flags, "snapshot", "save", stock)...)
		describe := func(file string) string {
			return fmt.Sprintf("%d bytes, %s",
				len(e2etest.ReadFile(t, file)), e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "snapshot", "status", file, "-w", "json"))
		}
		got, want := describe(ours), describe(stock)
		return wait.That(got == want, "got %swant %s", got, want)
	})
}

// compactedAway compacts past the backup: then the members cannot be asked any
// more, which is neither pass nor fail.
func compactedAway(t *testing.T, c *e2etest.Cluster, store string) {
	t.Helper()
	resp, err := c.Client.Put(t.Context(), "/last", "one")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client.Compact(t.Context(), resp.Header.Revision); err != nil {
		t.Fatal(err)
	}
	out := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "verify", "latest", "--live", "--store", store)...)
	if !strings.Contains(out, "n/a   live") || !strings.Contains(out, "has already been compacted on") {
		t.Errorf("verify of a compacted revision:\n%s", out)
	}
}

package observe

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestDataOfAMemberFromRunningToLost(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.put(dbfile.KubeSystem, kubeSystem)
	last := m.put(registry+"secrets/shop/password", "1").Header
	var d *recovery.Data
	wait.Until(t, "the db has the last write", func(ctx context.Context) error {
		d = readData(ctx, m.DataDir, "", nil)
		return wait.That(d != nil && !d.Busy && d.Revision == last.Revision, "%+v", d)
	})
	expect.Equal(t, "stamp of files in use", d.Stamp, "")
	look := func(when, walDir string, isDamaged bool) {
		t.Helper()
		if d = readData(t.Context(), m.DataDir, walDir, d); d == nil {
			t.Fatalf("%s: no data", when)
		}
		expect.Equal(t, when+": is empty", d.Empty, false)
		if d.Revision < last.Revision {
			t.Errorf("%s: got revision %d, want at least %d", when, d.Revision, last.Revision)
		}
		if isDamaged != (d.Damage != "") {
			t.Errorf("%s: got the damage %q, want damage: %t", when, d.Damage, isDamaged)
		}
	}

	m.cluster.Kill()
	look("killed", "", false)
	files := datadir.In(m.DataDir)
	expect.Equal(t, "identity", []any{d.Cluster, d.Member, d.UID}, []any{last.ClusterId, last.MemberId, "first"})
	const firstWAL = "/0000000000000000-0000000000000000.wal"
	expect.Equal(t, "files", d.Files, map[string]string{"snap/db": files.DB, "wal" + firstWAL: files.WAL + firstWAL})
	if readData(t.Context(), m.DataDir, "", d) != d {
		t.Error("unchanged files were judged again")
	}

	walDir := filepath.Join(t.TempDir(), "wal")
	expect.NoError(t, os.Rename(files.WAL, walDir))
	look("without the WAL", "", true)
	look("with --wal-dir", walDir, false)
	expect.NoError(t, os.Rename(walDir, files.WAL))

	expect.NoError(t, os.WriteFile(files.DB, make([]byte, 1<<15), 0o600))
	look("with a db of zeros", "", true)
	expect.Equal(t, "cluster by the WAL", d.Cluster, last.ClusterId)

	expect.NoError(t, os.RemoveAll(filepath.Join(m.DataDir, "member")))
	expect.Equal(t, "data of an empty disk", readData(t.Context(), m.DataDir, "", d), nil)
}

func TestRestoredDataAreNotJudgedAgain(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.put(dbfile.KubeSystem, kubeSystem)
	expect.Equal(t, "data in use", readRestoredData(t.Context(), m.DataDir, ""), nil)

	stream, err := m.client.SnapshotWithVersion(t.Context())
	expect.NoError(t, err)
	defer stream.Snapshot.Close()
	data, err := io.ReadAll(stream.Snapshot)
	expect.NoError(t, err)

	for _, walDir := range []string{"", filepath.Join(t.TempDir(), "wal")} {
		dir := t.TempDir()
		_, err = restore.Restore(t.Context(), restore.FileInput(bytes.NewReader(data), int64(len(data))), restore.Options{
			Name: "cp1", DataDir: dir, WALDir: walDir, InitialCluster: "cp1=" + m.PeerURL, PeerURLs: []string{m.PeerURL},
			BumpRevision: restore.KubernetesBump, MarkCompacted: true, NoSync: true,
		})
		expect.NoError(t, err)

		d := readRestoredData(t.Context(), dir, walDir)
		expect.Equal(t, "restored data", d, readData(t.Context(), dir, walDir, nil))
		if readData(t.Context(), dir, walDir, d) != d {
			t.Error("they were judged again")
		}

		expect.NoError(t, os.Truncate(datadir.In(dir).DB, 100))
		expect.Equal(t, "unreadable data", readRestoredData(t.Context(), dir, walDir), nil)
	}
}

func TestAMissingDiskIsNotAnEmptyOne(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir) // without the systemctl of this machine
	link, disk := filepath.Join(dir, "etcd"), filepath.Join(dir, "disk")
	expect.NoError(t, os.Symlink(disk, link))
	for _, flags := range [][]string{{"--data-dir=" + link + "/data"}, {"--data-dir=" + dir, "--wal-dir=" + link}} {
		expect.Contains(t, etcdOf(t.Context(), unitWith(t, flags...), nil, nil).PathErr, link+" is a link to "+disk+", which is missing")
	}

	expect.NoError(t, os.MkdirAll(disk+"/member.old", 0o700))
	e := etcdOf(t.Context(), unitWith(t, "--name=cp1", "--data-dir="+link), nil, nil)
	expect.Equal(t, "error with the disk", e.PathErr, nil)
	expect.Equal(t, "data", e.Data, nil)
	expect.Equal(t, "old data", e.OldData, []string{link + "/member.old"})
	expect.Equal(t, "name", e.Name, "cp1")
}

func contentOf(t *testing.T, db *dbtest.DB) *recovery.Content {
	db.Apply(1, 1)
	data := db.Snapshot()
	opened, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	expect.NoError(t, err)
	c, err := Content(t.Context(), opened, new(dbfile.Report))
	expect.NoError(t, err)
	return c
}

// A recovery replaces an empty cluster without a request, so a single object of a user has to count.
func TestOnlyAutomaticObjectsLeaveAClusterEmpty(t *testing.T) {
	for key, isEmpty := range map[string]bool{
		"compact_rev_key":                                 true,
		"/registry/minions/cp1":                           true,
		"/registry/pods/kube-system/etcd-cp1":             true,
		"/registry/configmaps/default/kube-root-ca.crt":   true,
		"/registry/namespaces/shop":                       false,
		"/registry/pods/default/web":                      false,
		"/registry/configmaps/kube-system/kubeadm-config": false,
		"/service/postgres/leader":                        false,
	} {
		db := dbtest.New(t)
		db.Put(key, "{}")
		db.Put(dbfile.KubeSystem, kubeSystem)
		expect.Equal(t, "empty with "+key, contentOf(t, db).Empty, isEmpty)
	}
}

func TestASnapshotIdentifiesItsControlPlane(t *testing.T) {
	db, ca := dbtest.New(t), readIfAny(pkitest.New(t).File)
	db.Put(dbfile.KubeSystem, kubeSystem)
	db.Put(rootCA, fmt.Sprintf(`{"data": {"ca.crt": %q}}`, ca))
	db.Put(apiServerLeases+"192.0.2.1", "{}")
	db.Put(apiServerLeases+"192.0.2.2", "{}")
	revision := db.Delete(apiServerLeases + "192.0.2.2")
	c := contentOf(t, db)
	expect.Equal(t, "revision", c.Revision, revision)
	expect.Equal(t, "installation", c.UID, "first")
	expect.Equal(t, "apiservers", c.APIServers, map[string]bool{"192.0.2.1": true, "192.0.2.2": false})
	expect.Equal(t, "CAs", c.KubernetesCAs, fingerprints(ca))
	if slices.Equal(c.KubernetesCAs, fingerprints(readIfAny(pkitest.New(t).File))) {
		t.Error("another CA has the same fingerprint")
	}
}

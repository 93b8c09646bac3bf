package salvage

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// The only member of a cluster has lost its power. Its WAL reaches back to the newer one of two backups.
func TestPowerCut(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := newCrash(t, "37", 1, true, rand.New(rand.NewPCG(1, 0)))
	t.Run("sources", c.usesEachSource)
	t.Run("pages that are left", c.takesWhatIsLeft)
	t.Run("doubtful value", c.leavesOutADoubtfulValue)
	t.Run("doubtful value and lost page", c.leavesItOutOfAPartialResult)
	t.Run("doubtful value with a copy", c.replacesADoubtfulValue)
	t.Run("no second copy", c.admitsASingleCopy)
	t.Run("old pages", c.noticesOldPages)
	t.Run("other commands", c.looksIntoADirectory)
	t.Run("member list", c.survivesADamagedID)
	t.Run("encrypted store", c.keepsAStoreEncrypted)
}

const everyWrite = "Every acknowledged write can be recovered"

// with writes a data directory in which some files are replaced. A nil file is deleted.
func (c *crash) with(t *testing.T, files disk) string {
	d := maps.Clone(c.disks[0])
	maps.Copy(d, files)
	maps.DeleteFunc(d, func(_ string, data []byte) bool { return data == nil })
	return d.writeTo(t, t.TempDir())
}

// prints runs etcdha, and checks its exit code and that it prints patterns in this order.
func prints(t *testing.T, code int, line string, patterns ...string) string {
	t.Helper()
	stdout, stderr, got := e2etest.Etcdha(t, strings.Fields(line)...)
	if got != code || !regexp.MustCompile("(?s)"+strings.Join(patterns, ".*")).MatchString(stdout+stderr) {
		t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", line, got, code, patterns, stdout, stderr)
	}
	return stdout
}

// oldest returns the oldest object without a lease. Only the db and the backups have it.
func (c *crash) oldest() *mvccpb.KeyValue {
	return c.changes[slices.IndexFunc(c.changes, func(kv *mvccpb.KeyValue) bool {
		return c.current[string(kv.Key)] == kv.ModRevision && kv.Lease == 0 && len(kv.Value) > 200
	})]
}

// withoutBlocksOf zeroes each block in which a text begins.
func withoutBlocksOf(file, text []byte) []byte {
	file = bytes.Clone(file)
	for at := bytes.Index(file, text); at >= 0; at = bytes.Index(file, text) {
		clear(file[at&^(blockSize-1):][:blockSize])
	}
	return file
}

// withoutOldest returns the db without the pages of the oldest object.
func (c *crash) withoutOldest() []byte {
	record, err := proto.Marshal(c.oldest())
	expect.NoError(c.t, err)
	return withoutBlocksOf(c.disks[0][dbFile], record[:100])
}

func (c *crash) usesEachSource(t *testing.T) {
	d := c.disks[0]
	wal, snapshot := d.newest("wal"), disk{"s": c.backups[1]}.writeTo(t, t.TempDir())+"/member/s"
	logged := c.changes[slices.IndexFunc(c.changes, func(kv *mvccpb.KeyValue) bool {
		return kv.ModRevision > c.revision()-50 && kv.Lease == 0 && len(kv.Value) > 200
	})].Value[100:150]
	upper := func(file, text []byte) []byte { return bytes.ReplaceAll(file, text, bytes.ToUpper(text)) }

	for _, test := range []struct {
		files  disk
		source string
		want   []string
	}{
		{nil, "", []string{"^MEMBER", "snap/db: up to revision", everyWrite, "could not be compared"}},
		{
			disk{dbFile: c.withoutOldest()},
			"--store=" + c.store,
			[]string{"^Damaged:", "failed to get all reachable pages", "Used:\n  backup ", everyWrite},
		},
		{disk{dbFile: {}}, snapshot, []string{"failed to find database snapshot file", "Used:\n  " + snapshot, everyWrite}},
		{disk{dbFile: nil, "snap/0000000000000001.snap.db": c.earlier[0][0][dbFile]}, "", []string{"Used:", `1\.snap\.db`, everyWrite}},
		{disk{dbFile: slices.Concat(make([]byte, 2*blockSize), d[dbFile][2*blockSize:])}, "", []string{"invalid database", everyWrite}},
		{disk{dbFile: upper(d[dbFile], logged)}, "", []string{"differs from the raft log", "the WAL: 1 value", everyWrite}},
		{disk{dbFile: upper(d[dbFile], c.oldest().Value[70:120])}, snapshot, []string{"differ from other copies", everyWrite}},
		{disk{wal: upper(d[wal], logged)}, "", []string{"walpb: crc mismatch", everyWrite}},
		{disk{wal: nil}, "", []string{"--wal-dir", `Everything up to revision \d+, at 2026-01-01T\S+, can be recovered`}},
	} {
		dir, file := c.with(t, test.files), filepath.Join(t.TempDir(), "salvaged.db")
		files := func() string { return e2etest.MustRun(t, "find", dir, "-printf", "%p %s %C@\n") }
		before, line := files(), "restore salvage "+dir+" "+test.source+" --out="+file
		prints(t, 0, line+" --dry-run", test.want...)
		if _, err := os.Stat(file); err == nil {
			t.Errorf("%s --dry-run has written the file", line)
		}
		if strings.Contains(prints(t, 0, line, test.want...), everyWrite) {
			prints(t, 0, "snapshot status "+file, fmt.Sprintf("%08x", c.hash.Hash))
		}
		if after := files(); after != before {
			t.Errorf("%s has changed\n%s\nto\n%s", line, before, after)
		}
	}

	prints(t, 10, "restore salvage "+c.with(t, disk{wal: nil, dbFile: bytes.Repeat([]byte("text\n"), 10_000)}),
		"text, not an etcd db", "no recoverable data was found")
}

// takesWhatIsLeft has only the snapshot of another cluster, and then one that is older than the WAL.
func (c *crash) takesWhatIsLeft(t *testing.T) {
	dir, store, key := c.with(t, disk{dbFile: c.withoutOldest()}), " --store="+t.TempDir(), string(c.oldest().Key)
	file, other := filepath.Join(t.TempDir(), "salvaged.db"), e2etest.StartCluster(t, "37", 1)
	other.Fill(t)
	e2etest.MustEtcdha(t, e2etest.With(other.Flags(), "snapshot", "save", file+".other")...)

	line := "restore salvage --out=" + file + " " + dir
	prints(t, 10, line+" "+file+".other", "Not used", "Revisions are missing", `missing: \d+ to \d+`, "hint: .*--accept-missing")
	prints(t, 2, "restore salvage "+dir+" "+file+".other --out="+file+".other", "one of the inputs")
	prints(t, 10, "restore "+dir+" --data-dir="+file, "--accept-missing")
	if _, err := os.Stat(file); err == nil {
		t.Error("a partial result was written without a request")
	}
	id := regexp.MustCompile(`\d{8}T\S+`).FindString(prints(t, 0, line+" --accept-missing"+store, "Revisions are missing", "Backup "))
	keys, lost := e2etest.KeysIn(t, file), 0
	for key, revision := range c.current {
		if keys[key] != (revision > 0) {
			lost++
		}
	}
	if keys[key] || lost > 15 {
		t.Errorf("%d keys differ; %s is there: %t", lost, key, keys[key])
	}
	prints(t, 0, "restore "+id+store+" --data-dir="+t.TempDir(), `PARTIAL .* missing from the backup: \d+ to \d+`)

	expect.NoError(t, os.WriteFile(file+".old", c.backups[0], 0o600))
	prints(t, 0, line+" --accept-missing -w json "+file+".old", `"verdict":"partial"`, `"affected":`, key)
	if !e2etest.KeysIn(t, file)[key] {
		t.Errorf("%s was not taken from the old snapshot", key)
	}
}

// noticesOldPages gives each page of the last commits its earlier content. The tree can be valid without its newest records.
func (c *crash) noticesOldPages(t *testing.T) {
	now, old := c.disks[0][dbFile], c.earlier[len(c.earlier)-1][0][dbFile]
	outcomes, started := make(map[string]int), make(map[uint32]bool)
	for at := 0; at < min(len(old), len(now)); at += blockSize {
		d := maps.Clone(c.disks[0])
		if d[dbFile] = slices.Concat(now[:at], old[at:at+blockSize], now[at+blockSize:]); !bytes.Equal(d[dbFile], now) {
			outcomes[(&trial{crash: c, t: t, name: fmt.Sprint(at), started: started, damaged: []disk{d}}).run()]++
		}
	}
	if outcomes["complete"] < 3 {
		t.Errorf("outcomes: %v", outcomes)
	}
}

func (c *crash) looksIntoADirectory(t *testing.T) {
	dir, name := c.with(t, disk{dbFile: c.earlier[0][0][dbFile]}), path.Base(string(c.oldest().Key))
	prints(t, 0, "snapshot extract "+dir+" configmaps/"+name+" -n shop", string(c.oldest().Value[70:120]))
	prints(t, 0, "snapshot log "+dir, fmt.Sprintf(` %d\d +\w+ +configmaps/`, c.revision()/10-1))
	prints(t, 0, "snapshot inspect "+c.with(t, disk{dbFile: c.withoutOldest()}), "configmaps", "revisions are missing")
}

func (c *crash) survivesADamagedID(t *testing.T) {
	db := bytes.Clone(c.disks[0][dbFile])
	for _, at := range regexp.MustCompile(`[0-9a-f]\{"id":`).FindAllIndex(db, -1) {
		db[at[0]] = 'x'
	}
	prints(t, 0, "restore "+c.with(t, disk{dbFile: db})+" --data-dir="+t.TempDir(), `bucket "members"`, "Restored ")
}

func (c *crash) keepsAStoreEncrypted(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	expect.NoError(t, err)
	line := "restore salvage " + c.with(t, nil) + " --store=" + t.TempDir()
	prints(t, 0, line+" --encrypt-to="+key.Recipient().String(), "Backup ")
	prints(t, 2, line, "beside the encrypted backup", "--encrypt-to")
}

// A restore has raised the revision, and the db is lost afterwards. The indexes of the restored snapshot also occur in the new WAL, but it
// is not a state of the new cluster.
func TestSnapshotFromBeforeARestore(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	old, file, dir := e2etest.StartCluster(t, "37", 1), filepath.Join(t.TempDir(), "old.db"), t.TempDir()
	old.FillPlain(t, 100)
	e2etest.MustEtcdha(t, e2etest.With(old.Flags(), "snapshot", "save", file)...)
	client, _ := e2etest.RestoreAndServe(t, dir, "restore", file, "--bump-revision=1000", "--mark-compacted")
	for i := range 50 {
		_, err := client.Put(t.Context(), fmt.Sprint("/after/", i), "yes")
		expect.NoError(t, err)
	}
	withoutDB := t.TempDir()
	e2etest.MustRun(t, "cp", "-r", dir+"/member/wal", withoutDB)
	prints(t, 10, "restore salvage --dry-run "+withoutDB+" "+file, "cannot recover a complete, consistent state")
}

// The WAL has lost entries that the db has, and etcd has run again. Its new entries have the same indexes, and were skipped.
func TestEtcdHasRunWithoutTheEndOfItsWAL(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "37", 1, rand.New(rand.NewPCG(1, 0)))
	c.run(20)
	earlier := c.readDisks()[0]
	c.write("/only-in-the-db", 0, clientv3.OpPut("/only-in-the-db", "yes"))
	c.awaitCommit()
	c.kill()
	delete(earlier, dbFile)
	earlier.writeTo(t, c.dirs[0])
	c.start(t)
	c.run(5)
	c.awaitCommit()
	c.kill()

	file := filepath.Join(t.TempDir(), "salvaged.db")
	prints(t, 0, "restore salvage --out="+file+" "+c.dirs[0], "the db contains writes that are missing from the WAL",
		fmt.Sprint("Everything up to revision ", c.revision()))
	if !e2etest.KeysIn(t, file)["/only-in-the-db"] {
		t.Error("the write is lost")
	}
}

// Entries depend on keys that they do not name: by a range, a comparison or a lease.
func TestRequestsOfOtherClients(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "37", 1, rand.New(rand.NewPCG(1, 0)))
	c.run(100)
	c.write("/leased", 0, clientv3.OpPut("/leased", "goes", clientv3.WithLease(c.lease)))
	c.write("/freed", 0, clientv3.OpPut("/freed", "stays", clientv3.WithLease(c.lease)))
	c.write("/freed", c.current["/freed"], clientv3.OpPut("/freed", "", clientv3.WithIgnoreValue()))
	c.write("/compared", 0, clientv3.OpPut("/compared", "yes"))
	c.write("/last", 0, clientv3.OpPut("/last", "yes"))
	c.awaitCommit()
	earlier := c.readDisks()[0][dbFile]

	isThere := []clientv3.Cmp{clientv3.Compare(clientv3.Value("/compared"), "=", "yes")}
	c.write("/absent", 0,
		clientv3.OpTxn(isThere, []clientv3.Op{clientv3.OpDelete("/registry/configmaps/shop/c1", clientv3.WithPrefix())}, nil))
	_, err := c.client.Revoke(t.Context(), c.lease)
	expect.NoError(t, err)
	_, err = c.client.RoleAdd(t.Context(), "reader")
	expect.NoError(t, err)
	hash := e2etest.HashAt(t, c.client, 0)
	c.kill()
	c.disks = c.readDisks()

	client, out := e2etest.RestoreAndServe(t, t.TempDir(), "restore", c.with(t, disk{dbFile: earlier}))
	if got := e2etest.HashAt(t, client, 0); got.Hash != hash.Hash || !strings.Contains(out, "snap/db: up to revision") {
		t.Errorf("HashKV is %x, want %x:\n%s", got.Hash, hash.Hash, out)
	}
	_, err = client.RoleGet(t.Context(), "reader")
	expect.NoError(t, err)
	if lease, err := client.TimeToLive(t.Context(), c.lease); err != nil || lease.TTL >= 0 {
		t.Errorf("the revoked lease: %v, %v", lease, err)
	}
}

package host

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// writeMember writes the files by which a member is recognised.
func writeMember(t *testing.T, dir string, owner datadir.Owner) {
	files := datadir.In(dir)
	metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: &owner.Member, ClusterID: &owner.Cluster})
	expect.NoError(t, err)
	expect.NoError(t, os.MkdirAll(filepath.Dir(files.DB), 0o700))
	expect.NoError(t, os.WriteFile(files.DB, nil, 0o600))
	log, err := wal.Create(zap.NewNop(), files.WAL, metadata)
	expect.NoError(t, err)
	expect.NoError(t, log.Close())
}

// holdOpen starts a process that has the files of a member open, and returns its id.
func holdOpen(t *testing.T, dir string, mode int) int {
	files := datadir.In(dir)
	logs, _ := filepath.Glob(filepath.Join(files.WAL, "*.wal"))
	cmd := exec.Command("cat") // until its input ends
	for _, name := range append(logs, files.DB) {
		f, err := os.OpenFile(name, mode, 0)
		expect.NoError(t, err)
		defer f.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}
	input, err := cmd.StdinPipe()
	expect.NoError(t, err)
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Wait()
	})
	return cmd.Process.Pid
}

func TestAProcessOnACopyIsNotTheMember(t *testing.T) {
	member, root, copied := datadir.Owner{Cluster: 0xc0b1ed, Member: uint64(os.Getpid())}, t.TempDir(), t.TempDir()
	own, unit := filepath.Join(root, "data"), filepath.Join(root, "etc/systemd/system/etcd.service")
	writeMember(t, own, member)
	writeMember(t, copied, member)
	expect.NoError(t, os.MkdirAll(filepath.Dir(unit), 0o700))
	expect.NoError(t, os.WriteFile(unit, []byte("[Service]\nExecStart=/usr/bin/etcd --data-dir="+own+"\n"), 0o600))
	withSetup := func() *etcdflags.Setup { return etcdflags.OfHost(root) }
	without := func() *etcdflags.Setup { return etcdflags.OfHost(t.TempDir()) }

	first := holdOpen(t, copied, os.O_RDWR)
	if got := etcdflags.ProcessOf(member, withSetup); got != 0 {
		t.Errorf("the member is stopped, and is taken for process %d", got)
	}
	if got := etcdflags.ProcessOf(member, without); got != first {
		t.Errorf("without a setup, the only process is %d, not %d", first, got)
	}
	holdOpen(t, own, os.O_RDONLY) // as the service can
	if want, got := holdOpen(t, own, os.O_RDWR), etcdflags.ProcessOf(member, withSetup); got != want {
		t.Errorf("the member is process %d, not %d", want, got)
	}
	if got := etcdflags.ProcessOf(member, without); got != 0 {
		t.Errorf("without a setup, process %d is chosen among two", got)
	}
}

// etcd renames and deletes WAL files while it runs, so a path can fail just when it is read. The process still counts.
func TestAProcessCountsWhateverHappensToItsPaths(t *testing.T) {
	member := datadir.Owner{Cluster: 0x9a7b5, Member: uint64(os.Getpid())}
	own, copied := t.TempDir(), t.TempDir()
	writeMember(t, own, member)
	writeMember(t, copied, member)
	without := func() *etcdflags.Setup { return etcdflags.OfHost(t.TempDir()) }

	pid := holdOpen(t, own, os.O_RDWR)
	expect.NoError(t, os.WriteFile(filepath.Join(datadir.In(own).WAL, "0-0.wal"), nil, 0o600)) // sorts first, and has no ids
	expect.Equal(t, "the only process", etcdflags.ProcessOf(member, without), pid)

	holdOpen(t, copied, os.O_RDWR)
	expect.Equal(t, "the process that is chosen among two", etcdflags.ProcessOf(member, without), 0)
}

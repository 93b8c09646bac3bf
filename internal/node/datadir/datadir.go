// Package datadir finds the files of etcd members on this host, and reads which member they belong to. Only
// [Files.CreateWAL] writes to disk.
package datadir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/filelock"
)

// Default is where kubeadm and most packages keep the data of etcd.
const Default = "/var/lib/etcd"

// ThrowawayPrefix is the name prefix of directories that hold temporary members, for example during a rehearsal.
const ThrowawayPrefix = "etcdha-throwaway-"

// Standby is the subdirectory of a data directory where "etcdha restore follow" keeps its db.
const Standby = "standby"

// ErrHasMember means that a data directory was expected to be unused, but contains a member's data.
var ErrHasMember = errors.New("data directory already contains etcd data")

// Files holds the paths of a member's db and WAL.
type Files struct {
	DB  string // path of the db file
	WAL string // path of the WAL directory, which may be outside the data directory
	PID int    // process that has the files open, or 0 if unknown
}

// In returns the default paths of the db and the WAL in the data directory dir.
func In(dir string) Files { return InMember(filepath.Join(dir, "member")) }

// InMember is like [In], for the directory "member" of a data directory, which may have been renamed.
func InMember(dir string) Files {
	return Files{DB: filepath.Join(dir, "snap", "db"), WAL: filepath.Join(dir, "wal")}
}

// IsMemberName reports whether an entry of a data directory is named "member" or "member.SUFFIX".
func IsMemberName(name string) bool { return name == "member" || strings.HasPrefix(name, "member.") }

// MemberDirs returns the paths of the entries of a data directory for which [IsMemberName] holds. The newest comes first.
func MemberDirs(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // a missing directory has none

	// The suffix is the time at which the data was set aside.
	for _, e := range slices.Backward(entries) {
		switch path := filepath.Join(dir, e.Name()); {
		case e.Name() == "member":
			paths = slices.Insert(paths, 0, path)
		case IsMemberName(e.Name()):
			paths = append(paths, path)
		}
	}
	return paths
}

// Owner holds the ids of the member and the cluster that a data directory belongs to.
type Owner struct{ Member, Cluster uint64 }

// Owner reads the member id and the cluster id from the WAL. If there is no WAL, the error is [fs.ErrNotExist].
func (f Files) Owner() (Owner, error) {
	logs, err := f.walFiles()
	if err != nil {
		return Owner{}, err
	}
	return readOwner(logs[0])
}

// IsEmptied reports whether a data directory exists but has no WAL. etcd treats such a directory as new. walDir is ""
// unless the WAL has a separate directory.
//
// IsEmptied returns false for a missing or unreadable directory. The data may still exist in that case, because this
// process may run in a sandbox that hides the directory.
func IsEmptied(dir, walDir string) bool {
	_, err := os.ReadDir(cmp.Or(walDir, dir))
	if err != nil {
		return false
	}

	_, err = Files{WAL: cmp.Or(walDir, In(dir).WAL)}.walFiles()
	return errors.Is(err, fs.ErrNotExist)
}

// walFiles returns the paths of the WAL files, oldest first.
func (f Files) walFiles() (names []string, err error) {
	entries, err := os.ReadDir(f.WAL)
	if err != nil {
		return nil, err
	}

	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".wal") && entry.Type().IsRegular() { // opening a pipe would block
			names = append(names, filepath.Join(f.WAL, entry.Name()))
		}
	}

	if len(names) == 0 {
		return nil, &fs.PathError{Op: "find a WAL in", Path: f.WAL, Err: fs.ErrNotExist}
	}
	return names, nil
}

// readOwner reads the member id and the cluster id from a WAL file. In every WAL file, the first record is a checksum
// and the second record holds the ids.
func readOwner(name string) (Owner, error) {
	f, err := os.Open(name)
	if err != nil {
		return Owner{}, err
	}
	defer f.Close()

	decoder := wal.NewDecoder(fileutil.NewFileReader(f))
	var sum, ids walpb.Record
	if err := decoder.Decode(&sum); err != nil {
		return Owner{}, fmt.Errorf("read WAL %s: %w", name, err)
	}
	decoder.UpdateCRC(sum.GetCrc())
	if err := decoder.Decode(&ids); err != nil {
		return Owner{}, fmt.Errorf("read WAL %s: %w", name, err)
	}

	var metadata etcdserverpb.Metadata
	if err := proto.Unmarshal(ids.Data, &metadata); err != nil || ids.GetType() != wal.MetadataType {
		return Owner{}, fmt.Errorf("read WAL %s: %w", name,
			errors.Join(errors.New("the file does not start with a member id and a cluster id"), err))
	}
	return Owner{Member: metadata.GetNodeID(), Cluster: metadata.GetClusterID()}, nil
}

// Logged reports whether either of the two newest WAL files contains mark. It checks two files because the member may
// have started a new file right after writing the mark.
func (f Files) Logged(mark []byte) (bool, error) {
	logs, err := f.walFiles()
	if err != nil {
		return false, err
	}

	for _, name := range slices.Backward(logs[max(0, len(logs)-2):]) {
		if found, err := contains(name, mark); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

func contains(name string, mark []byte) (bool, error) {
	f, err := os.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()

	buf := make([]byte, 1<<20)
	kept := 0
	for {
		n, err := f.Read(buf[kept:])
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		read := buf[:kept+n]
		if bytes.Contains(read, mark) {
			return true, nil
		}

		// Keep the last bytes, because mark may span two reads.
		kept = copy(buf, read[max(0, len(read)-len(mark)+1):])
	}
}

// InUse reports whether a process has the db open. bbolt locks an open db.
func InUse(db string) bool {
	f, err := filelock.Share(db)
	if err == nil {
		_ = f.Close()
	}
	return errors.Is(err, unix.EWOULDBLOCK)
}

// CreateWAL writes a WAL that contains only the ids of a new member, as etcd does at its first start (see
// bootstrapNewWAL in etcd).
//
// An etcd with such a WAL needs no other member in --initial-cluster. It learns the leader's URL from the leader's
// messages (see rafthttp/remote.go).
func (f Files) CreateWAL(o Owner) error {
	metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: &o.Member, ClusterID: &o.Cluster})
	if err != nil {
		return err
	}

	w, err := wal.Create(zap.NewNop(), f.WAL, metadata)
	if err != nil {
		return fmt.Errorf("create a WAL in %s: %w", f.WAL, err)
	}
	return w.Close()
}

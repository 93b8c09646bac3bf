package salvage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"

	"github.com/etcdha/etcdha/internal/fail"
)

// Damage describes a problem with one of a member's files.
type Damage struct {
	File string
	Err  error

	// Etcd is the message that etcd typically prints for this damage. It may be empty, because etcd does not notice all damage.
	Etcd string

	// Fatal means that etcd must not be started with the file, because etcd would fail or would lack data.
	Fatal bool
}

// Excerpts of the messages that etcd and bbolt print for damaged files.
const (
	msgBadPages   = `"freepages: failed to get all reachable pages", or "Page expected to be"`
	msgInvalidDB  = `"invalid database", or "file size too small"`
	msgNoSnapshot = `"failed to find database snapshot file"`
	msgNoSequence = `"wal: file not found", or "walpb: crc mismatch"`
	msgNoID       = `"cannot use none as id"`
	msgBadSnap    = `"failed to read a snap file"`
)

func firstFatal(all []Damage) error {
	for _, d := range all {
		if d.Fatal {
			return fail.As(fail.ErrVerification, fmt.Errorf("%s: %w", filepath.Base(d.File), d.Err))
		}
	}
	return nil
}

// walDamage describes a WAL file whose first bad record is at the given offset. A partly written record at the end of the
// log is not fatal, because etcd truncates it.
func walDamage(file *os.File, offset int64, atEnd bool) Damage {
	d := Damage{File: file.Name(), Err: fmt.Errorf("bad record at byte %d", offset), Fatal: true}

	err := decoderError(file)
	if err != nil {
		d.Etcd = `"` + err.Error() + `"`
	}
	if offset == 0 {
		d.Etcd = cmp.Or(d.Etcd, msgNoID)
	}

	if atEnd && errors.Is(err, io.ErrUnexpectedEOF) {
		d.Err = errors.New("the last WAL record was only partly written; no acknowledged write is affected unless the disk lost synced data")
		d.Fatal = false
	}
	return d
}

// maxSnapFile is the size of the largest *.snap file that is checked. These files have a few KiB, unless the cluster
// uses etcd's v2 store.
const maxSnapFile = 16 << 20

// checkSnapFile returns an error if etcd cannot read a raft snapshot file. The salvage itself does not need these files.
func checkSnapFile(name string) error {
	info, err := os.Stat(name)
	if err == nil && info.Mode().IsRegular() && info.Size() <= maxSnapFile {
		_, err = snap.Read(etcdLog, name)
	}
	return err
}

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

// Damage is a fault of one file of a member.
type Damage struct {
	File string
	Err  error
	// Etcd is what etcd typically prints for it, or "": etcd does not notice all damage.
	Etcd string
	// Fatal means that etcd must not be started with the file: it fails, or lacks data.
	Fatal bool
}

// Parts of the messages of etcd and bbolt.
const (
	saysBadPages   = `"freepages: failed to get all reachable pages", or "Page expected to be"`
	saysInvalidDB  = `"invalid database", or "file size too small"`
	saysNoSnapshot = `"failed to find database snapshot file"`
	saysNoSequence = `"wal: file not found", or "walpb: crc mismatch"`
	saysNoID       = `"cannot use none as id"`
	saysBadSnap    = `"failed to read a snap file"`
)

func firstFatal(all []Damage) error {
	for _, d := range all {
		if d.Fatal {
			return fail.As(fail.ErrVerification, fmt.Errorf("%s: %w", filepath.Base(d.File), d.Err))
		}
	}
	return nil
}

// walDamage describes a WAL file whose first bad record is at an offset. etcd itself cuts off a torn record at the end of the log.
func walDamage(file *os.File, offset int64, atEnd bool) Damage {
	d := Damage{File: file.Name(), Err: fmt.Errorf("bad record at byte %d", offset), Fatal: true}
	err := decoderError(file)
	if err != nil {
		d.Etcd = `"` + err.Error() + `"`
	}
	if offset == 0 {
		d.Etcd = cmp.Or(d.Etcd, saysNoID)
	}
	if atEnd && errors.Is(err, io.ErrUnexpectedEOF) {
		d.Err, d.Fatal = errors.New("the last WAL record was only partly written; no acknowledged write is affected unless the disk "+
			"lost synced data"), false
	}
	return d
}

// maxSnapFile limits the *.snap files that are checked. They have a few KiB, unless the cluster uses the store of etcd 2.
const maxSnapFile = 16 << 20

// checkSnapFile returns an error if etcd cannot read a snapshot of raft. A salvage needs none of them.
func checkSnapFile(name string) error {
	info, err := os.Stat(name)
	if err == nil && info.Mode().IsRegular() && info.Size() <= maxSnapFile {
		_, err = snap.Read(etcdLog, name)
	}
	return err
}

package foreign

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// headSize is enough for the first page of a db with any page size.
	headSize = 128 << 10

	// maxDB is the largest db that is unpacked, in bytes. etcd recommends at most 8 GiB.
	maxDB = 64 << 30

	// ahead is how much larger than its pages a db may be. bbolt extends the file of a
	// running member by 16 MiB at a time.
	ahead = 64 << 20

	// maxNamed limits the files of an archive that an error names.
	maxNamed = 5
)

// db writes the db in r, whose beginning is head.
func (u *unpacking) db(r io.Reader, head []byte) error {
	size, err := sizeOf(head)
	if err != nil {
		return err
	}
	n, err := io.Copy(u, io.LimitReader(r, size+ahead+1))
	if err != nil {
		return err
	}
	if n > size+ahead {
		return fail.Verificationf("the unpacked file exceeds the %d MiB declared in its db header", size>>20+1)
	}
	return nil
}

// sizeOf returns the size of a db in bytes, from its first page. If head does not begin a
// db, the error names the type of the file.
func sizeOf(head []byte) (int64, error) {
	if len(head) == 0 {
		return 0, fail.Verificationf("the file is empty")
	}
	// The size is not known yet, so assume the largest possible one.
	db, err := dbfile.Open(bytes.NewReader(head), math.MaxInt64&^0xffff)
	if err != nil {
		return 0, fail.As(fail.ErrVerification, err)
	}
	if db.Extent() > maxDB {
		return 0, fail.WithHint(fail.Verificationf("the db is too large to unpack: %d GiB (limit: %d GiB)", db.Extent()>>30, maxDB>>30),
			"unpack the file with the tool that packed it, then pass the extracted db")
	}
	return db.Extent(), nil
}

// archive finds the only db among the files of an archive.
type archive struct {
	*unpacking
	files  int
	found  string   // name of the db
	packed []string // names of the first files that may have one
	other  error    // why the first other file is not a db
}

func (a *archive) add(name string, r io.Reader) error {
	if dir := path.Dir(name); path.Base(dir) == "wal" && path.Ext(name) == ".wal" {
		a.member = path.Dir(dir)
	}
	in := bufio.NewReaderSize(r, headSize)
	head, err := in.Peek(headSize)
	if err != nil && err != io.EOF {
		return err
	}
	a.files++
	_, notDB := sizeOf(head)
	switch {
	case notDB != nil:
		if packing(head) != "" && len(a.packed) < maxNamed {
			a.packed = append(a.packed, name)
		}
		if a.other == nil {
			a.other = fmt.Errorf("%s: %w", name, notDB)
		}
		return nil
	case a.found != "":
		return a.byHand(fail.Verificationf("the archive contains several etcd dbs: %s and %s", a.found, name), a.found, name)
	}
	a.found = name
	return a.db(in, head)
}

// end returns an error if the archive has no db.
func (a *archive) end() error {
	switch {
	case a.found != "":
		return nil
	case len(a.packed) > 0:
		return a.byHand(fail.Verificationf("the archive has no plain etcd db, but packed files: %s", strings.Join(a.packed, ", ")), a.packed...)
	case a.files == 1:
		return a.other
	}
	return fail.Verificationf("none of the %d files in the archive is an etcd db", a.files)
}

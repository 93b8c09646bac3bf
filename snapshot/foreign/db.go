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
	// headSize is the number of leading bytes that are read to identify a file. It is enough for the first page of a db
	// with any page size.
	headSize = 128 << 10

	// maxDB is the maximum size of an unpacked db, in bytes. etcd recommends at most 8 GiB.
	maxDB = 64 << 30

	// maxSlack is the number of bytes by which a db file may exceed the size of its pages. bbolt grows the file of a
	// running member by 16 MiB at a time.
	maxSlack = 64 << 20

	// maxNamed is the maximum number of archive members that an error message lists.
	maxNamed = 5
)

// copyDB copies the db in r to the output. head holds the db's first bytes, which declare its size.
func (u *unpacker) copyDB(r io.Reader, head []byte) error {
	size, err := sizeOf(head)
	if err != nil {
		return err
	}

	n, err := io.Copy(u, io.LimitReader(r, size+maxSlack+1))
	if err != nil {
		return err
	}
	if n > size+maxSlack {
		return fail.Verificationf("the unpacked file exceeds the %d MiB declared in its db header", size>>20+1)
	}

	return nil
}

// sizeOf returns the size in bytes that a db's first page declares. If head is not the start of a db, the error names
// the actual file type.
func sizeOf(head []byte) (int64, error) {
	if len(head) == 0 {
		return 0, fail.Verificationf("the file is empty")
	}

	// The file size is not known yet, so pass the largest possible size.
	db, err := dbfile.Open(bytes.NewReader(head), math.MaxInt64&^0xffff)
	if err != nil {
		return 0, fail.As(fail.ErrVerification, err)
	}

	if db.Extent() > maxDB {
		return 0, fail.WithHint(fail.Verificationf("the db is too large to unpack: %d GiB (limit: %d GiB)", db.Extent()>>30, maxDB>>30),
			unpackYourself)
	}
	return db.Extent(), nil
}

// archive holds the state of the search for the single db in a tar or zip archive.
type archive struct {
	*unpacker
	files  int
	found  string   // file name of the db, once found
	packed []string // names of the first few packed files, which may contain a db
	other  error    // why the first rejected file is not a db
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
		if detectFormat(head) != "" && len(a.packed) < maxNamed {
			a.packed = append(a.packed, name)
		}
		if a.other == nil {
			a.other = fmt.Errorf("%s: %w", name, notDB)
		}
		return nil
	case a.found != "":
		return a.withUnpackHint(fail.Verificationf("the archive contains several etcd dbs: %s and %s", a.found, name), a.found, name)
	}

	a.found = name
	return a.copyDB(in, head)
}

// end returns an error if the archive has no db.
func (a *archive) end() error {
	switch {
	case a.found != "":
		return nil
	case len(a.packed) > 0:
		err := fail.Verificationf("the archive has no plain etcd db, but packed files: %s", strings.Join(a.packed, ", "))
		return a.withUnpackHint(err, a.packed...)
	case a.files == 1:
		return a.other
	}
	return fail.Verificationf("none of the %d files in the archive is an etcd db", a.files)
}

package foreign

import (
	"fmt"
	"io"

	"github.com/etcdha/etcdha/internal/fail"
)

// These limits bound the time and the memory that a small file can cost.
const (
	// maxUnpacked is the maximum number of bytes that one layer of a file may unpack to.
	maxUnpacked = maxDB + maxSlack

	// maxFiles is the maximum number of entries in a zip archive. A tar archive needs no limit, because it has no directory.
	maxFiles = 20_000

	// maxZipDirectory is the maximum size in bytes of a zip archive's central directory, which is read into memory as a whole.
	// It has room for maxFiles entries with names of 150 bytes.
	maxZipDirectory = 4 << 20
)

var (
	errTooMuch      = exceeded("it unpacks to more than %d GiB", maxDB>>30)
	errTooManyFiles = exceeded("the archive has more than %d entries", maxFiles)
)

func exceeded(format string, limit int64) error {
	return fail.WithHint(fail.As(fail.ErrVerification, fmt.Errorf(format, limit)), unpackYourself)
}

const unpackYourself = "unpack the file with the tool that packed it, then pass the extracted db"

// layerReader reads one layer of a packed file. It also ends with the context, because an inner layer can yield data for hours
// without a read of the file itself.
type layerReader struct {
	*unpacker
	layer io.Reader
	read  int64
}

func (r *layerReader) Read(p []byte) (int, error) {
	if err := r.checkContext(); err != nil {
		return 0, err
	}

	n, err := r.layer.Read(p)
	r.read += int64(n)
	if r.read > maxUnpacked {
		return n, errTooMuch
	}
	return n, err
}

// zipDirectoryReader fails once maxZipDirectory bytes were read, until the limit is lifted.
type zipDirectoryReader struct {
	io.ReaderAt
	read     int64
	isLifted bool
}

func (r *zipDirectoryReader) ReadAt(p []byte, offset int64) (int, error) {
	r.read += int64(len(p))
	if r.read > maxZipDirectory && !r.isLifted {
		return 0, errTooManyFiles
	}
	return r.ReaderAt.ReadAt(p, offset)
}

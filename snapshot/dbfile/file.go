// Package dbfile reads etcd database files: snapshots as a member streams
// them, with or without the digest trailer, and copies of member/snap/db.
//
// The format is that of bbolt (a copy-on-write B+tree of pages) with etcd's
// buckets. This package does not use bbolt, because the bytes cannot be trusted.
// It checks every length, offset and page number before it uses it. It never
// panics, never maps the file and never writes. For each level of the tree, it
// keeps at most one run of consecutive pages in memory. Damage is reported as a
// [*CorruptError], which names the page if it is known.
//
// [File.Digest] compares the bytes with the trailer. [File.Inspect] checks the
// structure and the records in one pass, and returns the values of etcdutl's
// snapshot status and more. [File.HashKV] computes the same hash as
// Maintenance.HashKV of a live member. [File.ForEach] iterates over a bucket.
// [OpenDamaged] and [ScanRecords] read what is left of a damaged file.
package dbfile

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
)

const (
	// DigestSize is the length in bytes of the SHA-256 trailer that a member
	// appends to a snapshot stream.
	DigestSize = sha256.Size

	// digestModulus is used to detect a digest trailer: a file has a trailer if size%digestModulus == DigestSize. This
	// works because every page size is a multiple of digestModulus. etcdutl uses the same rule.
	digestModulus = 512

	minPageSize = 1024
	maxPageSize = 16 << 20

	metaMagic   = 0xED0CDAED
	metaVersion = 2
	metaSize    = 64 // size of bbolt's meta structure in bytes, including its checksum

	noFreelist = ^pageID(0)
)

// ErrCorrupt is wrapped by every [*CorruptError].
var ErrCorrupt = errors.New("corrupt db file")

// ErrNoDigest means that a file has no digest trailer, so its bytes cannot be verified. Either the file was copied from
// a data directory, or the trailer was lost.
var ErrNoDigest = errors.New("no digest trailer")

// CorruptError describes the damage in a db file.
type CorruptError struct {
	Page   int64  // page where the damage was found; -1 if unknown
	Bucket string // top-level bucket that contains the damage, if any
	Record bool   // true if the page structure is valid, but an entry is not
	What   string
}

func (e *CorruptError) Error() string {
	s := e.What
	if e.Bucket != "" {
		s = fmt.Sprintf("bucket %q: %s", e.Bucket, s)
	}
	if e.Page >= 0 {
		s = fmt.Sprintf("page %d: %s", e.Page, s)
	}
	return s
}

func (e *CorruptError) Unwrap() error { return ErrCorrupt }

func corrupt(page pageID, format string, args ...any) error {
	return &CorruptError{Page: int64(page), What: fmt.Sprintf(format, args...)}
}

func corruptRecord(format string, args ...any) error {
	return &CorruptError{Page: -1, Record: true, What: fmt.Sprintf(format, args...)}
}

func corruptFile(format string, args ...any) error {
	return &CorruptError{Page: -1, What: fmt.Sprintf(format, args...)}
}

// File is an opened db file. It is safe for concurrent use if its reader is.
type File struct {
	r         io.ReaderAt
	dbSize    int64 // file size in bytes, without the digest trailer
	hasDigest bool
	meta      meta
	metaErr   [2]error // the error of each meta page; nil if the page is valid
	metas     [2]meta
}

// meta is bbolt's meta page (internal/common/meta.go of bbolt).
type meta struct {
	pageSize uint32
	root     pageID
	freelist pageID
	pages    pageID // high-water mark: the number of pages in use or free
	txid     uint64
}

// Open opens the db in the first size bytes of r, and reads its meta pages. A file without a valid meta page is
// reported as corrupt.
func Open(r io.ReaderAt, size int64) (*File, error) {
	f := &File{r: r, dbSize: size}
	if size%digestModulus == DigestSize {
		f.hasDigest = true
		f.dbSize -= DigestSize
	}

	if size == 0 {
		return nil, corruptFile("the file is empty")
	}
	if f.dbSize < 2*minPageSize {
		return nil, f.notDB(corruptFile("the file is too small for an etcd db (%d bytes)", size))
	}

	if err := f.readMetas(); err != nil {
		return nil, err
	}
	if err := f.checkExtent(); err != nil {
		return nil, err
	}

	return f, nil
}

// HasMetaPage reports whether the first size bytes of r have a valid meta page. If so, they are a db, even if [Open] refuses them.
func HasMetaPage(r io.ReaderAt, size int64) bool {
	return (&File{r: r, dbSize: size}).readMetas() == nil
}

// readMetas reads both meta pages, and sets f.meta to the newest valid page.
func (f *File) readMetas() error {
	f.metas[0], f.metaErr[0] = f.readMeta(0, 0)
	if f.metaErr[0] == nil {
		f.metas[1], f.metaErr[1] = f.readMeta(1, int64(f.metas[0].pageSize))
	} else {
		f.searchSecondMeta()
	}

	for i, err := range f.metaErr {
		var broken *CorruptError
		if err != nil && !errors.As(err, &broken) {
			return err
		}
		if err == nil && (f.meta.pageSize == 0 || f.metas[i].txid > f.meta.txid) {
			f.meta = f.metas[i]
		}
	}

	if f.meta.pageSize == 0 {
		return f.notDB(fmt.Errorf("no valid meta page, not an etcd db: %w", f.metaErr[0]))
	}
	return nil
}

// notDB returns an error that says what kind of file f is. If the file type is unknown, it returns err.
func (f *File) notDB(err error) error {
	if fileType := f.contentType(); fileType != "" {
		return corruptFile("%s, not an etcd db", fileType)
	}
	return err
}

// searchSecondMeta finds the second meta page by trying every legal page size. It is needed when the first meta page,
// which records the page size, is damaged.
func (f *File) searchSecondMeta() {
	for size := int64(minPageSize); size <= maxPageSize && size < f.dbSize; size *= 2 {
		m, err := f.readMeta(1, size)
		f.metas[1], f.metaErr[1] = m, err
		if err == nil && int64(m.pageSize) == size {
			return
		}
	}

	if f.metaErr[1] == nil {
		f.metaErr[1] = corrupt(1, "meta page offset does not match its page size")
	}
}

func (f *File) readMeta(page pageID, off int64) (meta, error) {
	var b [pageHeaderSize + metaSize]byte
	if err := f.readAt(b[:], off); err != nil {
		return meta{}, err
	}

	h := parseHeader(b[:])
	le := binary.LittleEndian
	c := b[pageHeaderSize:]
	m := meta{
		pageSize: le.Uint32(c[8:]),
		root:     pageID(le.Uint64(c[16:])),
		freelist: pageID(le.Uint64(c[32:])),
		pages:    pageID(le.Uint64(c[40:])),
		txid:     le.Uint64(c[48:]),
	}

	sum := fnv.New64a()
	_, _ = sum.Write(c[:56]) // writing to a hash never fails

	switch {
	case le.Uint32(c[0:]) != metaMagic:
		return m, corrupt(page, "meta page: wrong magic number %08x", le.Uint32(c[0:]))
	case le.Uint32(c[4:]) != metaVersion:
		return m, corrupt(page, "meta page: unknown version %d", le.Uint32(c[4:]))
	case le.Uint64(c[56:]) != sum.Sum64():
		return m, corrupt(page, "meta page: wrong checksum")
	case h.id != page || h.flags != flagMeta:
		return m, corrupt(page, "meta page: header says page %d, type %#x", h.id, h.flags)
	case m.pageSize < minPageSize || m.pageSize > maxPageSize || m.pageSize&(m.pageSize-1) != 0:
		return m, corrupt(page, "meta page: invalid page size %d", m.pageSize)
	}

	return m, nil
}

// checkExtent checks that the pages described by the meta page fit in the file. This ensures that no later allocation
// is larger than the file.
func (f *File) checkExtent() error {
	m := f.meta
	have := pageID(f.dbSize / int64(m.pageSize))
	switch {
	case m.pages < 3:
		return corruptFile("meta page: invalid page count %d", m.pages)
	case m.pages > have:
		return corrupt(have, "file was cut off here, but the meta page says that it has %d pages", m.pages)
	case m.root < 2 || m.root >= m.pages:
		return corruptFile("meta page: root page %d is out of range (%d pages)", m.root, m.pages)
	case m.freelist != noFreelist && (m.freelist < 2 || m.freelist >= m.pages):
		return corruptFile("meta page: freelist page %d is out of range (%d pages)", m.freelist, m.pages)
	}
	return nil
}

// Size returns the size of the db in bytes, without a digest trailer.
func (f *File) Size() int64 { return f.dbSize }

// Extent returns the size of the db in bytes, according to its meta page. A running member's file can be larger than
// its extent, but a snapshot's db cannot.
func (f *File) Extent() int64 { return int64(f.meta.pages) * int64(f.meta.pageSize) }

// HasDigest reports whether the file ends with a digest trailer.
func (f *File) HasDigest() bool { return f.hasDigest }

// Trailer returns the digest trailer, or [ErrNoDigest].
func (f *File) Trailer() (digest [DigestSize]byte, err error) {
	if !f.hasDigest {
		return digest, ErrNoDigest
	}
	return digest, f.readAt(digest[:], f.dbSize)
}

// Digest reads the whole file and compares its SHA-256 with the trailer. It returns [ErrNoDigest] if there is no
// trailer, and a [*CorruptError] if the sums differ.
func (f *File) Digest(ctx context.Context) error {
	want, err := f.Trailer()
	if err != nil {
		return err
	}

	h := sha256.New()
	buf := make([]byte, min(1<<20, f.dbSize))
	for off := int64(0); off < f.dbSize; off += int64(len(buf)) {
		if err := ctx.Err(); err != nil {
			return err
		}

		chunk := buf[:min(int64(len(buf)), f.dbSize-off)]
		if err := f.readAt(chunk, off); err != nil {
			return err
		}
		_, _ = h.Write(chunk) // writing to a hash never fails
	}

	if got := h.Sum(nil); [DigestSize]byte(got) != want {
		return corruptFile("SHA-256 is %x, but the digest trailer says %x", got, want)
	}
	return nil
}

// CheckSnapshotForm checks the properties that every snapshot has, but a live db may lack. Both meta pages must be
// valid, have the same content and be one transaction apart. The file must end with its last page.
//
// bbolt silently falls back to the older meta page if the newer page is invalid. A snapshot that needs this fallback is damaged.
func (f *File) CheckSnapshotForm() error {
	for _, err := range f.metaErr {
		if err != nil {
			return err
		}
	}

	a, b := f.metas[0], f.metas[1]
	if a.txid != b.txid+1 {
		return corrupt(1, "meta page: transactions %d and %d must be consecutive in a snapshot", b.txid, a.txid)
	}

	b.txid = a.txid
	if a != b {
		return corrupt(1, "meta page differs from meta page 0")
	}

	if f.dbSize != f.Extent() {
		return corruptFile("the pages total %d bytes, but the meta page says %d bytes", f.dbSize, f.Extent())
	}

	return nil
}

func (f *File) readAt(b []byte, off int64) error {
	n, err := f.r.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == io.EOF || err == nil {
		return corruptFile("file ends at byte %d, expected %d", off+int64(n), off+int64(len(b)))
	}
	return fmt.Errorf("read db file: %w", err)
}

// View opens the named file as [Open] does, calls fn with it, and closes it.
func View(name string, fn func(*File) error) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}

	db, err := Open(f, info.Size())
	if err != nil {
		return err
	}

	return fn(db)
}

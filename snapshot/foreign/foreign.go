// Package foreign unpacks snapshots that were stored by other tools or by hand. It supports:
//
//   - zip, used by k3s and RKE2;
//   - gzip and zlib, used by Gardener's etcd-backup-restore;
//   - zstd, age, or both, used by talos-backup;
//   - tar, plain or packed in one of these formats, used for manual backups.
//
// It does not unpack xz, bzip2, gpg, or an archive with several dbs or with packed files.
// In these cases, the error has a hint with a shell command that unpacks the file.
//
// The format is detected from a file's content, not from its name. An archive must contain
// exactly one etcd db, and may contain other files. The package keeps only the decoder's
// window in memory.
package foreign

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age/armor"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/seal"
)

const (
	// maxWindow is the largest window, in bytes, that the zstd command accepts by default.
	maxWindow = 128 << 20

	// maxLayers limits the number of nested formats, because some files unpack to themselves. It is enough for a tar
	// archive that is compressed with zstd, encrypted with age, and armored.
	maxLayers = 4
)

// detectFormat returns the format of the file that starts with head, or "" if the file is not packed.
func detectFormat(head []byte) string {
	for _, p := range []struct{ begin, name string }{
		{"PK\x03\x04", "zip"},
		{"\x1f\x8b", "gzip"},
		{"\x78\x9c", "zlib"}, // header for the default compression level
		{"\x28\xb5\x2f\xfd", "zstd"},
		{"age-encryption.org/", "age"},
		{armor.Header, "armored age"},
		{"\xfd7zXZ\x00", "xz"},
		{"BZh", "bzip2"},
	} {
		if bytes.HasPrefix(head, []byte(p.begin)) {
			return p.name
		}
	}

	if len(head) >= 262 && string(head[257:262]) == "ustar" {
		return "tar"
	}
	if isOpenPGP(head) {
		return "gpg"
	}
	return ""
}

// readFormat is like detectFormat, but reads the start of the file from r.
func readFormat(r io.ReaderAt) (string, error) {
	head := make([]byte, 512)
	n, err := r.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return "", err
	}
	return detectFormat(head[:n]), nil
}

// IsPacked reports whether the file in r is in a format that [Unpack] recognizes. It returns false for a plain
// snapshot, and for a file of an unknown type.
func IsPacked(r io.ReaderAt) (bool, error) {
	format, err := readFormat(r)
	return format != "", err
}

// unpacker holds the state of one pass over a packed file.
type unpacker struct {
	ctx context.Context
	r   io.ReaderAt
	w   io.Writer
	ids *seal.Identities

	// err records a failure that does not indicate a damaged file: an I/O error, a canceled context, or an unusable identity.
	err error

	member string // the result for [MemberDir]

	filters []string // shell commands that unpack the layers seen so far
	isZip   bool
}

// Unpack extracts the snapshot from the packed file in r, and writes it to w. size is the file's size in bytes. ids may
// be nil. After an error, discard the output.
//
// The error is [fail.ErrVerification] if the file is damaged or does not contain exactly one etcd db. It is
// [seal.ErrNoIdentity] if none of ids can decrypt the file.
func Unpack(ctx context.Context, r io.ReaderAt, size int64, ids *seal.Identities, w io.Writer) error {
	return (&unpacker{ctx: ctx, r: r, w: w, ids: ids}).unpack(size)
}

// MemberDir returns the path of the etcd member directory in an archive, if the archive contains WAL files. Otherwise
// it returns "". The db in such a directory lacks the newest writes, which are only in the WAL. MemberDir reads the
// file as [Unpack] does.
func MemberDir(ctx context.Context, r io.ReaderAt, size int64, ids *seal.Identities) (string, error) {
	u := &unpacker{ctx: ctx, r: r, w: io.Discard, ids: ids}
	err := u.unpack(size)
	return u.member, err
}

func (u *unpacker) unpack(size int64) error {
	format, err := readFormat(u)
	switch {
	case err != nil:
	case format == "zip": // zip is the only format that needs random access
		err = u.unpackZip(size)
	default:
		err = u.unpackLayers(io.NewSectionReader(u, 0, size), maxLayers)
	}
	if err != nil {
		return fmt.Errorf("unpack %s: %w", format, u.explain(err))
	}

	return nil
}

// explain returns the error to report to the user. It distinguishes a damaged file from failures that can also happen
// with an intact file.
func (u *unpacker) explain(err error) error {
	switch {
	case errors.Is(u.err, seal.ErrNoIdentity):
		return fail.WithHint(u.err, "pass --identity FILE with a private key that decrypts the file")
	case u.err != nil:
		return u.err
	case errors.Is(err, zip.ErrAlgorithm), errors.Is(err, zstd.ErrWindowSizeExceeded):
		return fail.WithHint(err, unpackYourself)
	case errors.Is(err, fail.ErrVerification):
		return err
	}
	return fail.Verificationf("damaged or cut off: %w", err)
}

// unpackLayers unpacks up to the given number of nested formats from r, and writes the snapshot to the output.
func (u *unpacker) unpackLayers(r io.Reader, layers int) error {
	in := bufio.NewReaderSize(&layerReader{unpacker: u, layer: r}, headSize)
	head, err := in.Peek(headSize)
	if err != nil && err != io.EOF {
		return err
	}

	format := detectFormat(head)
	if layers == 0 {
		format = ""
	}
	if filter := filters[format]; filter != "" {
		u.filters = append(u.filters, filter)
	}

	switch format {
	case "xz", "bzip2", "gpg":
		return u.withUnpackHint(fail.Verificationf("%s data, not an etcd db", format))
	case "gzip":
		plain, err := gzip.NewReader(in)
		if err != nil {
			return err
		}
		return u.unpackLayers(plain, layers-1)
	case "zlib":
		plain, err := zlib.NewReader(in)
		if err != nil {
			return err
		}
		return u.unpackLayers(plain, layers-1)
	case "zstd":
		plain, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return err
		}
		defer plain.Close()
		return u.unpackLayers(plain, layers-1)
	case "age":
		return u.decrypt(in, layers-1)
	case "armored age":
		return u.unpackLayers(armor.NewReader(in), layers-1)
	case "tar":
		return u.unpackTar(in)
	}

	return u.copyDB(in, head)
}

func (u *unpacker) decrypt(r io.Reader, layers int) error {
	decrypted, err := seal.Open(r, seal.Format{Compression: seal.None, Encrypted: true}, u.ids)
	if err != nil {
		return err
	}
	defer decrypted.Close()

	// The age header has already been read. Unless the file is damaged, an error here comes from an identity, for
	// example because of a wrong passphrase.
	plain := bufio.NewReader(decrypted)
	if _, err := plain.Peek(1); err != nil && err != io.EOF && !errors.Is(err, seal.ErrDamaged) {
		u.err = err
		return err
	}

	return u.unpackLayers(plain, layers)
}

func (u *unpacker) unpackTar(r io.Reader) error {
	a := archive{unpacker: u}
	files := tar.NewReader(r)
	for {
		header, err := files.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}

		switch {
		case header.Size > maxUnpacked && !isSparse(header):
			return errTooMuch
		case header.FileInfo().Mode().IsRegular():
			if err := a.add(header.Name, files); err != nil {
				return err
			}
		}
	}

	// Read to the end, so that a checksum after the archive is verified.
	if _, err := io.Copy(io.Discard, r); err != nil {
		return err
	}

	return a.end()
}

// isSparse reports whether a file in a tar archive has holes. They count toward its size, but cost nothing when the file is skipped.
func isSparse(header *tar.Header) bool {
	for key := range header.PAXRecords {
		if strings.HasPrefix(key, "GNU.sparse.") {
			return true
		}
	}
	return header.Typeflag == tar.TypeGNUSparse
}

func (u *unpacker) unpackZip(size int64) error {
	limited := &zipDirectoryReader{ReaderAt: u}
	files, err := zip.NewReader(limited, size)
	if err != nil {
		return err
	}
	if len(files.File) > maxFiles {
		return errTooManyFiles
	}
	limited.isLifted = true

	u.isZip = true
	a := archive{unpacker: u}
	for _, file := range files.File {
		if !file.Mode().IsRegular() {
			continue
		}
		if file.Flags&1 != 0 { // the file is password-protected
			return fmt.Errorf("%s is encrypted: %w", file.Name, zip.ErrAlgorithm)
		}

		r, err := file.Open()
		if err != nil {
			return fmt.Errorf("%s: %w", file.Name, err)
		}
		if err := errors.Join(a.add(file.Name, r), r.Close()); err != nil {
			return err
		}
	}

	return a.end()
}

// ReadAt reads from the packed file. It fails once the context is canceled, and records failures in u.err.
func (u *unpacker) ReadAt(p []byte, off int64) (int, error) {
	if err := u.checkContext(); err != nil {
		return 0, err
	}

	n, err := u.r.ReadAt(p, off)
	if err != nil && err != io.EOF {
		u.err = err
	}
	return n, err
}

// checkContext returns the failure in u.err, which may be that the context has ended.
func (u *unpacker) checkContext() error {
	if u.err == nil {
		u.err = u.ctx.Err()
	}
	return u.err
}

// Write writes unpacked data to the output, and records a failure in u.err.
func (u *unpacker) Write(p []byte) (int, error) {
	n, err := u.w.Write(p)
	if err != nil {
		u.err = err
	}
	return n, err
}

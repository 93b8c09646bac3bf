// Package foreign unpacks snapshots as other tools and people store them:
//
//   - zip: k3s and RKE2;
//   - gzip or zlib: etcd-backup-restore of Gardener;
//   - zstd, age, or both: talos-backup;
//   - tar, packed in one of these or not: people.
//
// For xz, bzip2, gpg, and an archive with several dbs or with packed files, the hint of the
// error has a command line that unpacks the file.
//
// The content of a file decides how it is unpacked, not its name. An archive must have
// exactly one etcd db, and may have other files. In memory the package keeps only the
// window of the decoder.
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

	"filippo.io/age/armor"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/seal"
)

const (
	// maxWindow is the largest window, in bytes, that the zstd command accepts by default.
	maxWindow = 128 << 20

	// maxLayers is enough for a tar in zstd in armored age. It needs a limit, because some
	// files unpack to themselves.
	maxLayers = 4
)

// packing returns the format of a packed file that begins with head; "" if it is not packed.
func packing(head []byte) string {
	for _, p := range []struct{ begin, name string }{
		{"PK\x03\x04", "zip"},
		{"\x1f\x8b", "gzip"},
		{"\x78\x9c", "zlib"}, // of the default level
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

// packingOf returns the format of the packed file in r, like packing.
func packingOf(r io.ReaderAt) (string, error) {
	head := make([]byte, 512)
	n, err := r.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return "", err
	}
	return packing(head[:n]), nil
}

// IsPacked reports whether the file in r is in a format that [Unpack] recognises. A plain
// snapshot is not packed, and neither is a file of an unknown type.
func IsPacked(r io.ReaderAt) (bool, error) {
	how, err := packingOf(r)
	return how != "", err
}

// unpacking is one pass over a file.
type unpacking struct {
	ctx context.Context
	r   io.ReaderAt
	w   io.Writer
	ids *seal.Identities
	err error // of the disk, the caller or an identity, and not because of a damaged file

	member string // see MemberDir

	filters []string // the commands that do what this pass has done so far
	isZip   bool
}

// Unpack writes the snapshot in the packed file of size bytes in r to w. If it returns an
// error, do not use what it has written. The error is [fail.ErrVerification] if the file
// is damaged or does not have exactly one etcd db, and [seal.ErrNoIdentity] if it needs
// another identity. ids may be nil.
func Unpack(ctx context.Context, r io.ReaderAt, size int64, ids *seal.Identities, w io.Writer) error {
	return (&unpacking{ctx: ctx, r: r, w: w, ids: ids}).unpack(size)
}

// MemberDir returns the directory of a member in an archive that also has its WAL, or "". A db from there lacks the newest
// writes, which are only in the WAL. It reads the file as [Unpack] does.
func MemberDir(ctx context.Context, r io.ReaderAt, size int64, ids *seal.Identities) (string, error) {
	u := &unpacking{ctx: ctx, r: r, w: io.Discard, ids: ids}
	err := u.unpack(size)
	return u.member, err
}

func (u *unpacking) unpack(size int64) error {
	how, err := packingOf(u)
	switch {
	case err != nil:
	case how == "zip": // the only format that is not read from its beginning
		err = u.zip(size)
	default:
		err = u.layer(io.NewSectionReader(u, 0, size), maxLayers)
	}
	if err != nil {
		return fmt.Errorf("unpack %s: %w", how, u.explain(err))
	}
	return nil
}

// explain distinguishes damage from errors that a good file can have.
func (u *unpacking) explain(err error) error {
	switch {
	case errors.Is(u.err, seal.ErrNoIdentity):
		return fail.WithHint(u.err, "pass --identity FILE with a private key that decrypts the file")
	case u.err != nil:
		return u.err
	case errors.Is(err, zip.ErrAlgorithm), errors.Is(err, zstd.ErrWindowSizeExceeded):
		return fail.WithHint(err, "unpack the file with the tool that packed it, then pass the extracted db")
	case errors.Is(err, fail.ErrVerification):
		return err
	}
	return fail.Verificationf("damaged or cut off: %w", err)
}

// layer writes the snapshot in r, which is packed at most layers times.
func (u *unpacking) layer(r io.Reader, layers int) error {
	in := bufio.NewReaderSize(r, headSize)
	head, err := in.Peek(headSize)
	if err != nil && err != io.EOF {
		return err
	}
	how := packing(head)
	if layers == 0 {
		how = ""
	}
	if filter := filters[how]; filter != "" {
		u.filters = append(u.filters, filter)
	}
	switch how {
	case "xz", "bzip2", "gpg":
		return u.byHand(fail.Verificationf("%s data, not an etcd db", how))
	case "gzip":
		plain, err := gzip.NewReader(in)
		if err != nil {
			return err
		}
		return u.layer(plain, layers-1)
	case "zlib":
		plain, err := zlib.NewReader(in)
		if err != nil {
			return err
		}
		return u.layer(plain, layers-1)
	case "zstd":
		plain, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return err
		}
		defer plain.Close()
		return u.layer(plain, layers-1)
	case "age":
		return u.decrypt(in, layers-1)
	case "armored age":
		return u.layer(armor.NewReader(in), layers-1)
	case "tar":
		return u.tar(in)
	}
	return u.db(in, head)
}

func (u *unpacking) decrypt(r io.Reader, layers int) error {
	decrypted, err := seal.Open(r, seal.Format{Compression: seal.None, Encrypted: true}, u.ids)
	if err != nil {
		return err
	}
	defer decrypted.Close()
	// The header has been read already. If the file is not damaged, only an identity can
	// fail here, for example because of a wrong passphrase.
	plain := bufio.NewReader(decrypted)
	if _, err := plain.Peek(1); err != nil && err != io.EOF && !errors.Is(err, seal.ErrDamaged) {
		u.err = err
		return err
	}
	return u.layer(plain, layers)
}

func (u *unpacking) tar(r io.Reader) error {
	a := archive{unpacking: u}
	files := tar.NewReader(r)
	for {
		header, err := files.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if header.FileInfo().Mode().IsRegular() {
			if err := a.add(header.Name, files); err != nil {
				return err
			}
		}
	}
	if _, err := io.Copy(io.Discard, r); err != nil { // a checksum can follow
		return err
	}
	return a.end()
}

func (u *unpacking) zip(size int64) error {
	files, err := zip.NewReader(u, size)
	if err != nil {
		return err
	}
	u.isZip = true
	a := archive{unpacking: u}
	for _, file := range files.File {
		if !file.Mode().IsRegular() {
			continue
		}
		if file.Flags&1 != 0 { // a password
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

// ReadAt reads the packed file until the caller gives up.
func (u *unpacking) ReadAt(p []byte, off int64) (int, error) {
	if u.err == nil {
		u.err = u.ctx.Err()
	}
	if u.err != nil {
		return 0, u.err
	}
	n, err := u.r.ReadAt(p, off)
	if err != nil && err != io.EOF {
		u.err = err
	}
	return n, err
}

// Write passes on the snapshot.
func (u *unpacking) Write(p []byte) (int, error) {
	n, err := u.w.Write(p)
	if err != nil {
		u.err = err
	}
	return n, err
}

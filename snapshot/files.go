package snapshot

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// A backup can include host files that a restored cluster needs: CAs, service account keys and the encryption
// configuration. The files are stored in a compressed and encrypted tar archive. The manifest records the archive's
// hashes.

const (
	filesName = "files.tar.zst.age"

	// maxFiles is the size limit of the host file archive, in bytes. Even after encryption, the archive stays below
	// maxSmallObject.
	maxFiles = 3 << 20
)

// filesFormat is the compression and encryption of every host file archive, regardless of the snapshot's format.
var filesFormat = seal.Format{Compression: seal.Zstd, Encrypted: true}

// KeptFiles is the manifest entry that describes a backup's host file archive.
type KeptFiles struct {
	StoredObject          // the compressed and encrypted archive
	Archive      seal.Sum `json:"archive"` // the size and hash of the plain archive

	// Incomplete is set if some files could not be read.
	Incomplete bool `json:"incomplete,omitempty"`

	// Keys says which control-plane private keys the archive contains; see [Files.Keys]. The manifest records this so that it
	// is known without decrypting the archive. It is "" in backups from earlier etcdha versions.
	Keys string `json:"keys,omitempty"`
}

// Files is an in-memory tar archive of host files.
type Files struct {
	archive    []byte
	incomplete bool
}

// HostFile is the content and metadata of one file in a [Files] archive.
type HostFile struct {
	Name     string // absolute path
	Mode     fs.FileMode
	UID, GID int
	Modified time.Time
	Data     []byte

	// The following fields are empty in backups from earlier etcdha versions.
	User, Group string                   // "" if the UID or GID had no name
	Directories map[string]HostDirectory // the parent directories, keyed by absolute path
}

// ReadFiles reads the named local files into an archive. The error names each file that cannot be read.
func ReadFiles(names ...string) (*Files, error) {
	var archive bytes.Buffer
	var failed []error
	w := tar.NewWriter(&archive)
	for _, name := range names {
		if err := addFile(w, name); err != nil {
			failed = append(failed, fmt.Errorf("keep file: %w", err))
		}
		if archive.Len() > maxFiles {
			return nil, fail.Usagef("the host files are too large to back up (limit: %d MiB in total)", maxFiles>>20)
		}
	}

	if len(failed) > 0 {
		return nil, fail.As(fail.ErrUsage, errors.Join(failed...))
	}

	if err := w.Close(); err != nil {
		return nil, err
	}
	return &Files{archive: archive.Bytes()}, nil
}

// ReadRemainingFiles is like [ReadFiles], but skips unreadable files and marks the archive as incomplete. It returns
// nil if it cannot archive any file. Use it as a fallback after reporting that some files are missing or unreadable.
func ReadRemainingFiles(names ...string) *Files {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return addFile(tar.NewWriter(io.Discard), name) != nil })

	files, err := ReadFiles(names...)
	if err != nil || len(names) == 0 {
		return nil
	}

	files.incomplete = true
	return files
}

// AreComplete reports whether the backup includes all requested host files. It returns false if k is nil.
func (k *KeptFiles) AreComplete() bool { return k != nil && !k.Incomplete }

func addFile(w *tar.Writer, name string) error {
	name, err := filepath.Abs(name)
	if err != nil {
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()

	fi, err := f.Stat()
	if err != nil {
		return err
	}
	if !fi.Mode().IsRegular() || fi.Size() > maxFiles {
		return fmt.Errorf("%s is too large or is not a regular file", name)
	}

	header, err := headerOf(name, fi)
	if err != nil {
		return err
	}
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.CopyN(w, f, fi.Size())
	return err
}

// All returns the files in the archive.
func (f *Files) All() ([]HostFile, error) {
	var all []HostFile
	r := tar.NewReader(bytes.NewReader(f.archive))
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, fail.As(fail.ErrVerification, fmt.Errorf("host file archive: %w", err))
		}
		if h.Typeflag != tar.TypeReg || !filepath.IsLocal(h.Name) || path.Clean(h.Name) != h.Name {
			return nil, fail.Verificationf("host file archive: %q has an invalid path or is not a regular file", h.Name)
		}

		dirs, dirsErr := directoriesIn(h)
		data, err := io.ReadAll(r)
		if err := errors.Join(dirsErr, err); err != nil {
			return nil, fail.As(fail.ErrVerification, fmt.Errorf("host file archive: %w", err))
		}

		all = append(all, HostFile{
			Name: "/" + h.Name, Mode: h.FileInfo().Mode().Perm(), UID: h.Uid, GID: h.Gid, Modified: h.ModTime, Data: data,
			User: h.Uname, Group: h.Gname, Directories: dirs,
		})
	}
}

// Keys lists which control-plane private keys the archive contains; see docs/store-format.md. f may be nil.
func (f *Files) Keys() string {
	files := make(map[string][]byte)
	all, _ := cmp.Or(f, new(Files)).All() // treat an invalid archive as empty
	for _, file := range all {
		files[file.Name] = file.Data
	}
	return string(clusterkeys.In(files))
}

func (f *Files) sum() seal.Sum {
	digest := sha256.Sum256(f.archive)
	return seal.Sum{SHA256: hex.EncodeToString(digest[:]), Size: int64(len(f.archive))}
}

func (f *Files) seal(ctx context.Context, to *seal.Recipients) ([]byte, seal.Sum, error) {
	o := seal.Options{Compression: filesFormat.Compression, Recipients: to}
	reader, err := seal.NewReader(ctx, bytes.NewReader(f.archive), int64(len(f.archive)), o)
	if err != nil {
		return nil, seal.Sum{}, err
	}
	defer reader.Close()

	sealed, err := io.ReadAll(reader)
	return sealed, reader.Sum(), err
}

// uploadFiles encrypts the host files, if any, and stores them next to the data object.
func (s *save) uploadFiles(ctx context.Context, c *Catalog, b *Backup) error {
	if s.Files == nil {
		return nil
	}

	sealed, sum, err := s.Files.seal(ctx, s.Seal.Recipients)
	if err != nil {
		return err
	}

	b.Files = &KeptFiles{StoredObject: StoredObject{Name: filesName, Sum: sum}, Archive: s.Files.sum(), Incomplete: s.Files.incomplete}
	b.Files.Keys = s.Files.Keys()
	return c.putAndCheck(ctx, path.Join(b.prefix, b.Files.Name), sealed)
}

// checkFilesOptions returns an error if host files are requested without an encrypted backup in a store.
func (o *SaveOptions) checkFilesOptions() error {
	if o.Files == nil || len(o.Catalogs) > 0 && o.Seal.Recipients != nil {
		return nil
	}
	return fail.WithHint(fail.Usagef(
		"host files can be saved only in an encrypted backup, because anyone with a cluster's private keys can become its administrator"),
		"encrypt the backup in the store with --encrypt-to")
}

// readFiles returns the backup's host file archive, still encrypted. It returns [fail.ErrVerification] if the archive is damaged.
func (c *Catalog) readFiles(ctx context.Context, b *Backup) ([]byte, error) {
	sealed, err := c.readSmall(ctx, path.Join(b.prefix, b.Files.Name))
	if errors.Is(err, storage.ErrNotExist) {
		return nil, fail.WithHint(fail.Verificationf("backup %s: its host files are missing", b.ID),
			"etcdha at commit 8010504 may have copied this backup from another store. That version left out the host files")
	}
	if err != nil {
		return nil, err
	}

	meter := seal.NewMeter()
	_, _ = meter.Write(sealed) // a hash never fails
	if meter.Sum() != b.Files.Sum {
		return nil, fail.Verificationf("backup %s: its host files do not match the SHA-256 in the manifest", b.ID)
	}
	return sealed, nil
}

// Files returns the host files of a backup, after verifying them against the manifest.
func (c *Catalog) Files(ctx context.Context, b *Backup) (*Files, error) {
	if b.Files == nil {
		return nil, fail.WithHint(fail.Usagef("backup %s includes no host files", b.ID),
			"to include them, take an encrypted backup as root on a control-plane node")
	}

	sealed, err := c.readFiles(ctx, b)
	if err != nil {
		return nil, err
	}

	opened, err := seal.Open(bytes.NewReader(sealed), filesFormat, c.Identities)
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	archive, err := io.ReadAll(io.LimitReader(opened, b.Files.Archive.Size+1))
	if errors.Is(err, seal.ErrNoIdentity) {
		return nil, withIdentityHint(b, err)
	}
	if err != nil {
		return nil, err
	}

	f := &Files{archive: archive}
	if f.sum() != b.Files.Archive {
		return nil, fail.Verificationf("backup %s: its host file archive does not match the SHA-256 in the manifest", b.ID)
	}
	return f, nil
}

// checkFiles verifies the stored host files against the manifest. It returns no Check for a backup without host files.
func (c *Catalog) checkFiles(ctx context.Context, b *Backup) (Checks, error) {
	if b.Files == nil {
		return nil, nil
	}

	check := Check{Name: RungFiles, Verdict: Match, Detail: fmt.Sprintf("%d bytes, SHA-256 matches the manifest", b.Files.Size)}
	_, err := c.readFiles(ctx, b)
	if errors.Is(err, fail.ErrVerification) {
		check.Verdict = Mismatch
		check.Detail = err.Error()
		err = nil
	}
	return Checks{check}, err
}

// copyFiles copies the backup's host file archive, if any, without decrypting it.
func (c *Catalog) copyFiles(ctx context.Context, b *Backup, to *Catalog) error {
	if b.Files == nil {
		return nil
	}

	sealed, err := c.readFiles(ctx, b)
	if err != nil {
		return err
	}
	return to.putAndCheck(ctx, path.Join(b.prefix, b.Files.Name), sealed)
}

package snapshot

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/seal"
)

// The installation archive holds the configuration and secrets of the daemon that took the backup. It is encrypted separately
// from the host files, because only one recipient may read it. The archive is embedded in the manifest. The manifest's signature
// therefore covers the archive, and earlier etcdha versions copy it along with the manifest. Storing the archive needs no extra
// request.

// maxInstallation is the size limit of the installation archive, in bytes. It is large enough for a CA bundle.
const maxInstallation = 512 << 10

// SealInstallation archives and encrypts files for [SaveOptions.Installation]. The map holds the content of each file, keyed by
// relative path.
func SealInstallation(ctx context.Context, files map[string][]byte, to *seal.Recipients) ([]byte, error) {
	if to == nil {
		return nil, fail.Usagef("cannot save the configuration without a recipient (public key) to encrypt it to")
	}

	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(files[name]))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(files[name]); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}

	if archive.Len() > maxInstallation {
		return nil, fail.Usagef("the configuration and its secrets are too large (limit: %d KiB in total)", maxInstallation>>10)
	}

	sealed, _, err := (&Files{archive: archive.Bytes()}).seal(ctx, to)
	return sealed, err
}

// OpenInstallation decrypts [Manifest.Installation] and returns its files. It returns [seal.ErrNoIdentity] if no
// identity matches.
func (m *Manifest) OpenInstallation(identities *seal.Identities) (map[string][]byte, error) {
	opened, err := seal.Open(bytes.NewReader(m.Installation), filesFormat, identities)
	if err != nil {
		return nil, err
	}
	defer opened.Close()

	archive, err := io.ReadAll(io.LimitReader(opened, maxInstallation))
	if err != nil {
		return nil, fmt.Errorf("cannot open the saved configuration in backup %s: %w", m.ID, err)
	}

	all, err := (&Files{archive: archive}).All()
	files := make(map[string][]byte)
	for _, f := range all {
		files[strings.TrimPrefix(f.Name, "/")] = f.Data
	}
	return files, err
}

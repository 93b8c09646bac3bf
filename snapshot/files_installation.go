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

// A second archive has the files of the daemon that took the backup. Only one recipient may read them, so it is sealed on its own.
// It is inside the manifest: the signature covers it, earlier versions of etcdha copy it, and it costs no request.

// maxInstallation is the size of that archive in bytes. It leaves room for a bundle of CAs.
const maxInstallation = 512 << 10

// SealInstallation returns the value for [SaveOptions.Installation]. files has contents by their relative paths.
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

// OpenInstallation returns the files of [Manifest.Installation]. Without its key, the error is [seal.ErrNoIdentity].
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

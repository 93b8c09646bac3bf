package initcmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// file is a file that init creates.
type file struct{ name, content string }

// Modes of files.
const (
	secret fs.FileMode = 0o600
	public fs.FileMode = 0o644
)

// create writes the whole file or nothing. It accepts a file that has this content, and replaces no other.
func (f file) create(mode fs.FileMode) error {
	switch had, err := textfile.Read(f.name); {
	case err == nil && string(had) == f.content:
		return nil
	case err == nil:
		return fail.WithHint(fail.Unsafef("%s already exists, and its content is different", f.name),
			"init never overwrites files: remove that file if it is outdated")
	}
	if err := os.MkdirAll(filepath.Dir(f.name), mode|mode&0o444>>2); err != nil { // who may read it may enter
		return err
	}
	w, err := atomicfile.Create(f.name)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := io.WriteString(w, f.content); err != nil {
		return err
	}
	if err := w.CommitNew(); err != nil {
		return err
	}
	return os.Chmod(f.name, mode)
}

// key is an identity of age.
type key struct {
	file
	recipient string
}

// loadKey returns the key in a file. Without that file, it returns a new key, which is not written yet.
func loadKey(name string) (key, error) {
	var identities seal.Identities
	err := identities.AddFile(name, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return newKey(name)
	}
	if _, isUnreadable := errors.AsType[*fs.PathError](err); isUnreadable {
		return key{}, err
	}
	recipients := identities.Recipients()
	if len(recipients) == 0 {
		return key{},
			fail.WithHint(fail.Usagef("%s exists but is not a key in age-keygen format", name), "give another --recovery-key FILE")
	}
	content, err := textfile.Read(name)
	return key{file{name, string(content)}, recipients[0]}, err
}

func newKey(name string) (key, error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return key{}, err
	}
	content := fmt.Sprintf("# Decrypts etcd backups: etcdha ... --identity FILE\n# public key: %s\n%s\n", identity.Recipient(), identity)
	return key{file{name, content}, identity.Recipient().String()}, nil
}

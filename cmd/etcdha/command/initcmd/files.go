package initcmd

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// file is a file that init creates.
type file struct{ name, content string }

// secretMode is the mode of a file that only its owner may read.
const secretMode fs.FileMode = 0o600

func (f file) create(mode fs.FileMode) error {
	return hostservice.CreateFile(f.name, f.content, mode)
}

// key is an age private key and its public recipient.
type key struct {
	file
	recipient string
}

// verifyKeys returns the public keys that the key's file names.
func (k key) verifyKeys() ([]ed25519.PublicKey, error) {
	all, err := seal.FindVerifyKeys(textfile.Decode([]byte(k.content)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", k.name, err)
	}
	return all, nil
}

func (k key) isPostQuantum() bool {
	var one seal.Recipients
	return one.Add(k.recipient) == nil && one.IsPostQuantum()
}

// loadKey returns the key in a file. Without that file, it returns a new X25519 key, which is not written yet.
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
			fail.WithHint(fail.Usagef("%s exists but is not an age or ssh key without a passphrase", name), "give another --recovery-key FILE")
	}

	content, err := textfile.Read(name)
	return key{file{name, string(content)}, recipients[0]}, err
}

// loadNodeKey is like loadKey, but a new key is of the recovery key's kind, because age does not mix the two kinds.
func loadNodeKey(name string, recovery key) (key, error) {
	if !recovery.isPostQuantum() || !isMissing(name) {
		return loadKey(name)
	}

	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		return key{}, err
	}
	return keyOf(name, identity, identity.Recipient()), nil
}

func newKey(name string) (key, error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return key{}, err
	}
	return keyOf(name, identity, identity.Recipient()), nil
}

func keyOf(name string, identity, recipient fmt.Stringer) key {
	content := fmt.Sprintf("# Decrypts etcd backups: etcdha ... --identity FILE\n# public key: %s\n%s\n", recipient, identity)
	return key{file{name, content}, recipient.String()}
}

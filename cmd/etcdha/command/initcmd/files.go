package initcmd

import (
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

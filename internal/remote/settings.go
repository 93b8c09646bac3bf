package remote

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/textfile"
)

// settingsVariable names the file with the [Settings] of a request, in JSON.
const settingsVariable = "ETCDHA_SENT_SETTINGS"

// Settings are those of the command that the user has typed. The commands of etcdha in a request get them in place of the
// configuration of their host. Keys and certificates are contents, because their files may be only where the command was typed.
type Settings struct {
	Backups Backups
	Login   *Login // nil: the commands connect to etcd as their host does
}

// Backups has the stores and the keys of a cluster.
type Backups struct {
	Cluster    string  // NAME or NAME/LINEAGE; "" for the only cluster of the stores
	Stores     []Store // the first one is preferred among equal copies
	Identities [][]byte
	VerifyKeys [][]byte
	Recipients []byte // one on each line
	SignKey    []byte
	CacheDir   string // on the host, for fetched snapshots; may be ""
}

// A Store is a store with its own credentials. Without any, it uses those of the [Environment].
type Store struct {
	URL         string
	IsDirectory bool
	Secrets     map[string]string // by the names in [storage.Credentials]
	SecretFiles map[string][]byte // the secrets that name a file
}

// A Login is how the configuration connects to etcd. Without certificates, those of the host are used.
type Login struct {
	User, Password     string
	CACert, Cert, Key  []byte
	InsecureSkipVerify bool
}

// WithUser returns a copy of a login, which may be nil, with another user. For the user "", it returns the login itself.
func (l *Login) WithUser(user, password string) *Login {
	if user == "" {
		return l
	}
	var login Login
	if l != nil {
		login = *l
	}
	login.User, login.Password = user, password
	return &login
}

// Received are the settings that this process has got with a request.
type Received struct {
	Settings
	dir string // of the request
}

// IsRequest reports whether a request has started this process, as a step of another command.
func IsRequest() bool { return os.Getenv(settingsVariable) != "" }

// Receive returns nil if no request has started this process.
func Receive() (*Received, error) {
	name := os.Getenv(settingsVariable)
	if name == "" {
		return nil, nil
	}
	r := &Received{dir: filepath.Dir(name)}
	data, err := textfile.Read(name)
	if err == nil {
		err = json.Unmarshal(data, &r.Settings)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the recovery settings: %w", err)
	}
	return r, nil
}

// Save writes a key to a file that lasts as long as the request, and returns its path. It returns "" for a nil key.
func (r *Received) Save(name string, key []byte) (string, error) {
	if key == nil {
		return "", nil
	}
	file := filepath.Join(r.dir, name)
	return file, os.WriteFile(file, key, 0o600)
}

package remote

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/textfile"
)

// settingsVariable is the environment variable that holds the path of a JSON file with the request's [Settings].
const settingsVariable = "ETCDHA_SENT_SETTINGS"

// Settings holds the configuration of the etcdha command that the user has typed. It is sent with a [Request], and the
// etcdha commands on the remote host use it instead of that host's configuration. It contains the keys and certificates
// themselves, not their paths, because the files may exist only on the user's host.
type Settings struct {
	Backups Backups
	Login   *Login // if nil, the commands use their host's etcd credentials
}

// Backups has the stores and the keys of a cluster.
type Backups struct {
	Cluster    string  // NAME or NAME/LINEAGE; may be "" if the stores have only one cluster
	Stores     []Store // if several stores hold the same backup, the first store is used
	Identities [][]byte
	VerifyKeys [][]byte
	Recipients []byte // one recipient per line
	SignKey    []byte
	CacheDir   string // a directory on the remote host for fetched snapshots, or ""

	AllowsPlain bool // the user has chosen unencrypted backups

	// AcceptsUnsigned turns off the check of signatures, even if the identities name verify keys.
	AcceptsUnsigned bool
}

// A Store is the location of backups, with the credentials to access it. If it has no credentials, the credentials in the
// [Environment] are used.
type Store struct {
	URL         string
	IsDirectory bool
	Secrets     map[string]string // keyed by the names in [storage.Credentials]
	SecretFiles map[string][]byte // the contents of the secrets that are files
}

// A Login holds the configured etcd credentials. If it has no certificates, the host's certificates are used.
type Login struct {
	User, Password     string
	CACert, Cert, Key  []byte
	InsecureSkipVerify bool
}

// WithUser returns a copy of l with the given user and password. l may be nil. If user is empty, WithUser returns l itself.
func (l *Login) WithUser(user, password string) *Login {
	if user == "" {
		return l
	}

	var login Login
	if l != nil {
		login = *l
	}
	login.User = user
	login.Password = password
	return &login
}

// Received holds the settings that this process has received with a request.
type Received struct {
	Settings
	dir string // the request's temporary directory
}

// IsRequest reports whether a request has started this process, as a step of another command.
func IsRequest() bool { return os.Getenv(settingsVariable) != "" }

// Receive returns the settings of the request that started this process. It returns nil if the process was not started by a
// request.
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

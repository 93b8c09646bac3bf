package config

import (
	"cmp"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Store is the configuration of a directory or bucket that holds backups.
type Store struct {
	Name string
	URL  string // same syntax as the --store flag

	// Credentials has the non-empty credentials, by the names in [storage.Credentials]. Without any, the store takes its
	// credentials from the environment.
	Credentials map[string]Secret

	// Keep is the store's own retention policy, or the zero value if it has none. See [Cluster.KeepIn].
	Keep retention.Policy
}

// Secrets returns the credentials in plain text, for [storage.OpenOptions].
func (s Store) Secrets() map[string]string {
	all := make(map[string]string)
	for name, secret := range s.Credentials {
		all[name] = secret.Reveal()
	}
	return all
}

// storeSecrets returns the secrets that the storage backends define.
func storeSecrets() []storage.Secret {
	var all []storage.Secret
	for _, kind := range kinds.All {
		all = append(all, kind.Credentials.Secrets...)
	}
	return all
}

// secretStoreKeys returns a regular expression that matches the store settings that must not be written in plain text.
func secretStoreKeys() string {
	var names []string
	for _, secret := range storeSecrets() {
		if !secret.Public && !secret.File {
			names = append(names, strings.ToLower(secret.Name))
		}
	}
	return strings.Join(names, "|")
}

const storeShape = "a store"

// shape returns the keys of a store, and the variables into which its credentials are read, by name.
func (s *Store) shape() (*shape, map[string]*string) {
	address := text("url", &s.URL, asWritten)
	address.example = "s3://backups/etcd?region=eu-central-1"

	keys := []key{address, s.keepKey()}
	secrets := make(map[string]*string)
	for _, s := range storeSecrets() {
		secrets[s.Name] = new(string)
		if s.File {
			keys = append(keys, file(s.Name, secrets[s.Name]))
		} else {
			keys = append(keys, secret(storeShape, s.Name, secrets[s.Name])...)
		}
	}
	return &shape{storeShape, keys}, secrets
}

func (r *reader) storesByName(from section) []Store {
	e, ok := from.entry("stores")
	if !ok {
		return nil
	}

	var all []Store
	m := r.mapping(nil, e.path, e)
	for _, name := range m.order {
		e := m.entries[name]
		r.checkName(value{path: e.path, line: e.line, text: name})

		store := &Store{Name: name, Credentials: make(map[string]Secret)}
		s, secrets := store.shape()
		r.fill(s, section{r.mapping(s, e.path, e)})
		for name, secret := range secrets {
			if *secret != "" {
				store.Credentials[name] = Secret(*secret)
			}
		}

		r.checkStore(store, func(name string) value { return r.valueOf(secrets[name]) })
		all = append(all, *store)
	}
	return all
}

func (r *reader) checkName(v value) {
	if storage.CheckElement(v.text) != nil {
		r.reject(v, "invalid name", "use at most 255 characters (A-Z a-z 0-9 . _ -), and do not begin with a dot")
	}
}

// checkStore validates the URL and the credentials of a store. secretValue returns the configured value of the named secret.
func (r *reader) checkStore(store *Store, secretValue func(name string) value) {
	if address := r.valueOf(&store.URL); address.checkable() {
		r.checkURL(store, address)
	}

	// The backend is unknown if the URL is an unresolved variable, which could expand to any URL.
	own, _, known := kinds.Find(store.URL)
	isUnresolved := own.Name == "" && strings.Contains(store.URL, Placeholder)
	known = known && store.URL != "" && !isUnresolved

	for _, kind := range kinds.All {
		var given []storage.Secret
		for _, s := range kind.Credentials.Secrets {
			if secretValue(s.Name).given() {
				given = append(given, s)
			}
		}
		lacking := slices.IndexFunc(given, func(s storage.Secret) bool { return s.Needs != "" && !secretValue(s.Needs).given() })

		switch {
		case len(given) == 0:
		case known && store.IsDirectory():
			r.reject(secretValue(given[0].Name), "a directory store does not use access keys", "remove the key")
		case known && own.Scheme != kind.Scheme:
			r.reject(secretValue(given[0].Name), "this setting applies to "+kind.Name+", but the store is on "+own.Name, "remove the key")
		case lacking >= 0:
			r.reject(secretValue(given[lacking].Name), given[lacking].Needs+" is missing", kind.Credentials.Rule)
		case len(given) > 1 && kind.Credentials.Alternatives:
			r.reject(secretValue(given[1].Name), "cannot be used together with "+given[0].Name, kind.Credentials.Rule)
		}
	}
}

// checkURL validates the URL of a store. It also resolves relative paths in the URL against the directory of the configuration.
func (r *reader) checkURL(store *Store, address value) {
	if err := kinds.CheckPlace(address.text, r.inDir("")); err != nil {
		r.reject(address, err.Error(), fail.Hint(err).Text)
		return
	}

	kind, u, ok := kinds.Find(address.text)
	if !ok {
		r.reject(address, "must be a directory or a store URL",
			"use a directory path, or a URL such as s3://backups/etcd?region=eu-central-1")
		return
	}

	switch _, _, err := kind.Parse(u); {
	case err != nil:
		r.reject(address, err.Error(), cmp.Or(fail.Hint(err).Text, "write for example "+kind.Example))
	case !strings.Contains(address.text, "://"):
		store.URL = r.inDir(address.text)
		if strings.Contains(store.URL, ":") && !filepath.IsAbs(store.URL) {
			// Without "./", a new directory such as 12:30 would be mistaken for another tool's remote:path syntax.
			store.URL = "./" + store.URL
		}
	default:
		store.URL = r.withCAFile(address, u)
	}
}

// IsDirectory reports whether the store is a directory on this host.
func (s Store) IsDirectory() bool { return kinds.IsDirectory(s.URL) }

// CAFile returns the ca-file parameter of the store's URL, or "" if it is not set. The file holds the CA certificates
// that verify the storage server.
func (s Store) CAFile() string {
	_, u, ok := kinds.Find(s.URL)
	if !ok {
		return ""
	}
	return u.Query().Get("ca-file")
}

// Files returns the paths of the files that are read when the store is opened. The result contains "" for each unset file.
func (s Store) Files() []string {
	names := []string{s.CAFile()}
	for _, secret := range storeSecrets() {
		if secret.File {
			names = append(names, s.Credentials[secret.Name].Reveal())
		}
	}
	return names
}

// place returns a string that identifies the store's location, or "" if the location is unknown. See [storage.Kind].
func (s Store) place() string {
	kind, u, ok := kinds.Find(s.URL)
	if !ok || strings.Contains(s.URL, Placeholder) {
		return ""
	}

	_, place, err := kind.Parse(u)
	if err != nil {
		return ""
	}
	return place
}

// withCAFile returns the store URL with its ca-file parameter resolved against the directory of the configuration. It
// also records the CA file as a reference.
func (r *reader) withCAFile(v value, u *url.URL) string {
	query := u.Query()
	name := query.Get("ca-file")
	if name == "" {
		return v.text
	}

	file := r.inDir(name)
	r.recordReference(PlainFile, file, v.line)
	if file == name {
		return v.text
	}

	query.Set("ca-file", file)
	u.RawQuery = query.Encode()
	return u.String()
}

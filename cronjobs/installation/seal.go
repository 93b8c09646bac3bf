package installation

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// recoveryMark is the YAML comment that marks the recovery key in older configurations. init wrote it before the
// recoveryRecipient setting existed.
const recoveryMark = "# the recovery key, which is kept elsewhere"

// Seal reads the configuration and secrets of a cluster, and encrypts them to the recovery key only. The recovery key
// must be one of the backup's recipients. Seal returns nil if no recovery key is configured.
func Seal(ctx context.Context, file string, c config.Cluster, recipients *seal.Recipients) ([]byte, error) {
	return sealWith(ctx, readRegular, file, c, recipients)
}

// sealWith is [Seal] with the function that reads the configuration.
func sealWith(
	ctx context.Context, read func(string) ([]byte, error), file string, c config.Cluster, recipients *seal.Recipients,
) ([]byte, error) {
	content, err := read(file)
	recovery := cmp.Or(c.Encryption.RecoveryRecipient, markedRecipient(string(content), c))
	if recovery == "" || recipients == nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	to := new(seal.Recipients)
	if err := to.Add(recovery); err != nil {
		return nil, err
	}
	if !slices.Contains(recipients.Fingerprints(), to.Fingerprints()[0]) {
		return nil, errors.New("the key in recoveryRecipient must also be listed as one of the recipients")
	}
	if err := checkOwnKeys(file, content, c, recovery); err != nil {
		return nil, err
	}

	in, err := pack(content, filepath.Dir(file), c)
	if err != nil {
		return nil, err
	}

	// If the configuration has changed meanwhile, the secrets may be meant for another recovery key.
	if again, err := read(file); err != nil || !bytes.Equal(again, content) {
		return nil, cmp.Or(err, fmt.Errorf("%s has changed while its secrets were read", file))
	}

	if c.Encryption.RecoveryRecipient == "" {
		set(get(in.cluster(), "encryption"), "recoveryRecipient", scalar(recovery))
	}

	in.Secrets[configName], err = in.encode()
	if err != nil {
		return nil, err
	}
	return snapshot.SealInstallation(ctx, in.Secrets, to)
}

// markedRecipient finds the recovery key in an older configuration: it returns the public key that is followed by the
// recoveryMark comment in content. It returns "" unless exactly one key has that comment. Several keys can have it if a user
// copied the line to add another site's key.
func markedRecipient(content string, c config.Cluster) string {
	var marked []string
	for _, recipient := range c.Encryption.Recipients {
		if strings.Contains(content, recipient+"  "+recoveryMark) {
			marked = append(marked, recipient)
		}
	}

	if len(marked) != 1 {
		return ""
	}
	return marked[0]
}

// checkOwnKeys returns an error if c shares a private key with a cluster that has a different recovery key. The holder
// of c's recovery key could otherwise decrypt or sign the other cluster's backups.
//
// It also returns an error if the configuration has become invalid since the daemon read it.
func checkOwnKeys(file string, content []byte, c config.Cluster, recovery string) error {
	o := config.WithoutSecrets()
	o.ReadConfig = func(string) ([]byte, error) { return content, nil }
	o.LookupEnv = config.Options{}.OrPlaceholders().LookupEnv
	f, err := config.Read(file, o)
	if err != nil {
		return err
	}

	private := func(c config.Cluster) []string {
		return append([]string{c.Encryption.SignKeyFile}, c.Encryption.IdentityFiles...)
	}
	isOwn := func(name string) bool { return name != "" && slices.Contains(private(c), name) }

	for _, other := range f.Clusters {
		hasSameKey := cmp.Or(other.Encryption.RecoveryRecipient, markedRecipient(string(content), other)) == recovery
		switch {
		case hasSameKey:
		case other.Name == c.Name:
			return fmt.Errorf("the recovery key in %s has changed", file)
		case slices.ContainsFunc(private(other), isOwn):
			return fmt.Errorf("clusters %s and %s share a private key, so they must also have the same recoveryRecipient. "+
				"Otherwise, one cluster's recovery key could be used to decrypt or sign the other's backups", c.Name, other.Name)
		}
	}
	return nil
}

// pack builds a self-contained installation for c. It expands variables, resolves relative paths against dir, and reads
// the secret files.
func pack(content []byte, dir string, c config.Cluster) (*Installation, error) {
	in, err := parse(content)
	if err != nil {
		return nil, err
	}

	// An unset variable is an error only if it is still in use after the other clusters are removed.
	unset := in.expand()
	if err := in.reduce(c.Name); err != nil {
		return nil, err
	}
	walk(in.document, func(n *yaml.Node) { err = errors.Join(err, unset[n]) })

	dir, dirErr := filepath.Abs(dir)
	if err := cmp.Or(err, dirErr); err != nil {
		return nil, err
	}

	absolute := func(name string) string {
		if filepath.IsAbs(name) {
			return name
		}
		return filepath.Join(dir, name)
	}
	for _, n := range in.hostPaths() {
		setText(n, absolute(textOf(n)))
	}

	return in, in.collectSecrets(nil, func(name string) ([]byte, error) { return readRegular(absolute(name)) })
}

// hostPaths returns the YAML nodes that hold paths on the host: directory stores, and host files to include in backups.
func (in *Installation) hostPaths() (all []*yaml.Node) {
	for _, store := range values(get(in.root(), "stores")) {
		if url := get(store, "url"); !strings.Contains(textOf(url), "://") {
			all = append(all, url)
		}
	}

	for _, n := range items(get(in.cluster(), "files")) {
		if isPath(n) {
			all = append(all, n)
		}
	}
	return all
}

// isPath reports whether an item of the "files" setting is a path, as opposed to a preset such as "kubeadm".
func isPath(n *yaml.Node) bool { return !config.IsFilesWord(n.Value) }

var variable = regexp.MustCompile(`\$\$|\$\{\w+\}`)

// expand replaces each ${NAME} in the document with the value of the environment variable. It returns an error for each
// node that uses an unset or empty variable.
func (in *Installation) expand() map[*yaml.Node]error {
	unset := make(map[*yaml.Node]error)
	keyOf := make(map[*yaml.Node]string)

	walk(in.document, func(n *yaml.Node) {
		for _, key := range keys(n) {
			keyOf[get(n, key)] = key
		}

		if !strings.Contains(n.Value, "${") {
			return
		}
		setText(n, variable.ReplaceAllStringFunc(n.Value, func(found string) string {
			name := strings.Trim(found, "${}")
			if name == "" {
				return "$"
			}

			value := config.VariableValue(keyOf[n], os.Getenv(name))
			if value == "" {
				unset[n] = fmt.Errorf("the variable %s is not set", name)
			}
			return value
		}))
	})

	return unset
}

// readRegular reads a file, but only if it is a regular file. Reading a pipe that the daemon has already drained would block.
func readRegular(name string) ([]byte, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	return textfile.Read(name)
}

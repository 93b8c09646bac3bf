package hostservice

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// retiredName is the name of the file that lists deliberately removed recipients. The file is in the configuration directory.
const retiredName = "retired-recipients"

// A Bundle holds the configuration and secrets that all nodes share. One host sends it to another.
type Bundle struct {
	Files    map[string][]byte    // contents by path, relative to the configuration directory
	Modified map[string]time.Time // modification time of each file
	Clusters map[string]sentCluster
	Program  string // the [ProgramPath] of the sending host

	// IsQuiet means that the receiving host sends no test event to the webhooks, because nobody expects one.
	IsQuiet bool
}

// sentCluster describes a cluster as seen by the host that sends a [Bundle].
type sentCluster struct {
	ID         uint64 // 0 if unknown
	Stores     []string
	Recipients []string
}

// Pack builds a Bundle from the configuration and the files that it refers to. Files outside the configuration
// directory are skipped.
func (s *Installer) Pack(ctx context.Context, f *config.File) (*Bundle, error) {
	in := &Bundle{Files: map[string][]byte{}, Modified: map[string]time.Time{}, Clusters: map[string]sentCluster{}}
	in.Program = ProgramPath()
	dir := filepath.Dir(f.Path)

	refs := slices.Clone(f.References())
	for _, name := range []string{f.Path, filepath.Join(dir, retiredName), environmentFile} {
		refs = append(refs, config.Reference{Kind: config.PlainFile, Name: name})
	}

	for _, ref := range refs {
		name, isInside := strings.CutPrefix(filepath.Clean(ref.Name), dir+"/")
		if !isInside && ref.Kind == config.SecretFile {
			s.warn("hosts", "%s is outside %s, so it will not be copied to the other hosts", ref.Name, dir)
		}
		if !isInside || isDir(ref.Name) {
			continue
		}

		if err := refuseRecoveryKey(f, ref.Name); err != nil {
			return nil, err
		}
		if content, err := textfile.Read(ref.Name); err == nil {
			in.Files[name] = content
			in.Modified[name] = modTime(ref.Name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}

	for _, c := range f.Clusters {
		sent := sentCluster{ID: s.Settings.ClusterID(ctx, c), Recipients: recipientsOf(c)}
		for _, store := range slices.Concat(c.Stores, []config.Store{c.Foreign.Store}) {
			sent.Stores = append(sent.Stores, store.URL)
		}
		in.Clusters[c.Name] = sent
	}

	return in, nil
}

func refuseRecoveryKey(f *config.File, name string) error {
	keys := publicKeys(name)
	if slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return slices.Contains(keys, c.Encryption.RecoveryRecipient) }) {
		return fail.WithHint(fail.Unsafef("%s contains the recovery key, which must not be copied to the nodes", name),
			"give the nodes a separate key; see docs/keys.md")
	}
	return nil
}

// publicKeys returns the public keys that correspond to the private keys in the named files.
func publicKeys(names ...string) []string {
	var identities seal.Identities
	for _, name := range names {
		_ = identities.AddFile(name, nil) // files without a private key are ignored
	}
	return identities.Recipients()
}

func recipientsOf(c config.Cluster) []string {
	all := slices.Clone(c.Encryption.Recipients)
	for _, name := range c.Encryption.RecipientsFiles {
		content, _ := textfile.Read(name) // if the file is unreadable, this host takes no backups anyway
		all = append(all, textfile.Entries(content)...)
	}
	return all
}

// hasCluster reports whether the bundle is for the same cluster as this host's current configuration. runningID is the ID of
// the running cluster, or 0 if unknown. If either side's ID is unknown, the clusters match if they have the same name and
// share a store.
func (in *Bundle) hasCluster(configured config.Cluster, runningID uint64, samePlace func(a, b string) bool) bool {
	sent, ok := in.Clusters[configured.Name]
	if runningID != 0 && sent.ID != 0 {
		return runningID == sent.ID
	}

	isSent := func(store config.Store) bool {
		return store.URL != "" && slices.ContainsFunc(sent.Stores, func(url string) bool { return samePlace(url, store.URL) })
	}
	oldStores := slices.Concat(configured.Stores, []config.Store{configured.Foreign.Store})
	return ok && slices.ContainsFunc(oldStores, isSent)
}

// JoinCommand is the command that copies a host's configuration and secrets to another host.
const JoinCommand advice.Command = "etcdha init --hosts HOST"

var reverseJoinHint = advice.Hintf("if the remote host has the correct files, copy them to this host: on the remote host, run %s",
	JoinCommand)

// checkRecipients checks how a configuration from another host would change the recipients (the public keys that backups are
// encrypted to). It returns an error if a retired key would come back, or if a current key would be dropped. Dropping a key is
// allowed only if the other host lists it as retired, or if it is a node key, whose private half is stored on this host.
func (in *Bundle) checkRecipients(old config.Cluster, dir string) error {
	sent := in.Clusters[old.Name].Recipients

	retired, err := textfile.Read(filepath.Join(dir, retiredName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, recipient := range textfile.Entries(retired) {
		if slices.Contains(sent, recipient) {
			return fail.WithHint(fail.Unsafef("this host's configuration would bring back a retired key on the remote host. "+
				"This host still encrypts backups to %s, but %s/%s on the remote host lists that key as no longer in use",
				recipient, dir, retiredName), "%s", reverseJoinHint)
		}
	}

	nodeKeys := slices.DeleteFunc(publicKeys(old.Encryption.IdentityFiles...), func(recipient string) bool {
		return recipient == old.Encryption.RecoveryRecipient
	})
	accounted := slices.Concat(sent, textfile.Entries(in.Files[retiredName]), nodeKeys)
	for _, recipient := range recipientsOf(old) {
		if !slices.Contains(accounted, recipient) {
			return fail.WithHint(fail.Unsafef(
				"new backups on the remote host would no longer be encrypted to %s, so the private key for that public key could not decrypt them",
				recipient),
				"%s\nif you removed that key on purpose, mark it as no longer in use. On this host, run: %s",
				reverseJoinHint, advice.Commandf("echo %s >>%s/%s", text.Quote(recipient), dir, retiredName))
		}
	}

	return nil
}

var privateKeys = regexp.MustCompile(`AGE-SECRET-KEY-[A-Z0-9-]+`)

// mergeKeys returns the new content of a file, followed by any private keys that only the old content has. Existing
// backups may still need the old keys. mergeKeys returns an error if an old key would be lost.
func mergeKeys(name string, old, sent []byte, isIdentity bool) ([]byte, error) {
	if bytes.Equal(old, sent) || len(old) == 0 {
		return sent, nil
	}

	keys := privateKeys.FindAll(old, -1)
	hasKey := isIdentity || len(keys) > 0
	canMerge := len(keys) > 0 && privateKeys.Match(sent)
	if hasKey && !canMerge {
		return nil, fail.WithHint(fail.Unsafef("%s contains a different private key, which would be overwritten", name),
			"put the new key in a separate file")
	}

	for _, key := range keys {
		if !bytes.Contains(sent, key) {
			sent = slices.Concat(bytes.TrimSpace(sent), []byte("\n"), key, []byte("\n"))
		}
	}
	return sent, nil
}

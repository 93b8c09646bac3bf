package option

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

// This file applies [snapshot.Catalog.CheckPlain] to a command line.

// SkippedHint is the hint for a store that was skipped because it takes no unencrypted backup.
const SkippedHint = "pass a public key with --encrypt-to, or set encryption.recipients in the configuration; none chooses plain text"

// CheckBuckets refuses an unencrypted backup in a bucket without opening any store. It does nothing if [Store.SkipsIfPlain] is set.
func CheckBuckets(c *cmdline.Call, o *Store, sealing seal.Options) error {
	if o.SkipsIfPlain {
		return nil
	}

	for _, url := range o.URLs.Value() {
		if err := checkBucket(url, sealing); err != nil {
			return o.AdviseEncryption(c, err)
		}
	}
	return nil
}

func checkBucket(url string, sealing seal.Options) error {
	if _, _, isKnown := kinds.Find(url); !isKnown {
		return nil // opening the store reports the mistyped URL
	}
	if err := snapshot.CheckPlainURL(url, sealing); err != nil {
		return fmt.Errorf("store %s: %w", source.Place(url), err)
	}
	return nil
}

// AdviseEncryption is like the function of that name, but points to the configuration file if the stores are configured. If only one
// command encrypted, a directory would then refuse the daemon's backups.
func (o *Store) AdviseEncryption(c *cmdline.Call, err error) error {
	if o.Settings.Cluster == nil || !errors.Is(err, snapshot.ErrUnencrypted) {
		return AdviseEncryption(c, err)
	}
	return fail.ReplaceHint(err, "%s\nto store only this backup in plain text:\n  %s", fail.Hint(err), plainLine(c))
}

// AdviseEncryption gives a [snapshot.ErrUnencrypted] a hint with this command line for each choice. It returns other errors as
// they are.
func AdviseEncryption(c *cmdline.Call, err error) error {
	if !errors.Is(err, snapshot.ErrUnencrypted) {
		return err
	}

	const public = snapshot.KeyFile + ".pub"
	var hint advice.Hint
	line := advice.Commandf("%s --recipients-file %s", RetypeWithout(c), public)
	switch {
	case !errors.Is(err, snapshot.ErrPlainBucket):
		hint = advice.Prose("to encrypt, add --encrypt-to for each public key of the other backups")
	case len(readable([]string{public})) > 0:
		hint = advice.Hintf("to encrypt to the key in this directory:\n  %s", line)
	default:
		hint = advice.Hintf("if you have a public key, add --encrypt-to KEY. "+
			"Otherwise create one, and keep the file %s outside the cluster:\n  %s",
			snapshot.KeyFile, advice.Commandf("%s && %s", snapshot.NewKeyCommand, line))
	}
	return fail.ReplaceHint(err, "%s\nto store the Secrets in plain text:\n  %s", hint, plainLine(c))
}

func plainLine(c *cmdline.Call) advice.Command {
	return advice.Commandf("%s --encrypt-to %s", RetypeWithout(c), seal.NoRecipients)
}

// AllowsPlainCopies reports whether the user has chosen, other than by a flag, that a store takes copies of unencrypted backups.
func (o *Store) AllowsPlainCopies(url string) bool {
	if o.remoteAllowsPlain || os.Getenv(encryptToVariable) == seal.NoRecipients {
		return true
	}

	cluster := o.Settings.Cluster
	isTarget := func(store config.Store) bool { return o.matches(url, store) }
	return cluster != nil && cluster.Encryption.AllowsPlain && slices.ContainsFunc(cluster.Stores, isTarget)
}

package option

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
)

// NoVerifyKey is the value of --verify-key that turns off the check of signatures.
const NoVerifyKey = "none"

var unsignedChangesHint = advice.Prose("to read changes from before the cluster began to sign, add --verify-key " + NoVerifyKey)

// AcceptsUnsigned reports whether the user has turned off the check of signatures.
func (o *Store) AcceptsUnsigned() bool {
	return slices.Equal(o.VerifyKeys.Value(), []string{NoVerifyKey})
}

// verifiesOnlyFile reports whether the command line has a verify key, but the user has given no store that it could be meant for.
func (o *Store) verifiesOnlyFile(c *cmdline.Call) bool {
	hasStore := len(o.URLs.Value()) > 0 && !o.areConfigured
	return c.IsTyped("verify-key") && !o.AcceptsUnsigned() && !hasStore
}

// VerifyKeyFiles returns the files in --verify-key, or in the configuration.
func (o *Store) VerifyKeyFiles() []string {
	if o.AcceptsUnsigned() {
		return nil
	}
	return o.VerifyKeys.Value()
}

// Signers returns the public keys of which one must have signed each backup, or nil if signatures are not checked. They come
// from the first of these that has any: --verify-key, the identity files, and the configuration. ofIdentities returns the
// keys that the identity files name.
func (o *Store) Signers(ofIdentities func() ([]ed25519.PublicKey, error)) ([]ed25519.PublicKey, error) {
	files := o.VerifyKeyFiles()
	if isGiven := len(o.VerifyKeys.Value()) > 0 && !o.hasConfiguredSigners; !isGiven {
		named, err := ofIdentities()
		if err != nil || len(named) > 0 {
			return named, fail.As(fail.ErrUsage, err)
		}
	}

	var all []ed25519.PublicKey
	err := checkKnown("verify-key", files...)
	if err == nil {
		all, err = keys.Verify(files)
	}
	if err != nil && o.hasConfiguredSigners {
		return nil, fail.ReplaceHint(fmt.Errorf("%s requires signatures, but they cannot be checked: %w", o.Settings.File, err),
			"copy the key from another node, or add --identity with the recovery key's file, or --verify-key FILE\n"+
				"to accept backups that may be forged, add --verify-key "+NoVerifyKey)
	}
	return all, err
}

// signKeyDepth is how many of the newest signed backups are searched for the signing key.
const signKeyDepth = 10

// savedSignKey returns the signing key from the installation in a recent backup, or nil. Only the recovery key opens an
// installation. A host that has only that key can therefore still save backups that the same key accepts.
func savedSignKey(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) ed25519.PrivateKey {
	if catalog.Identities == nil {
		return nil
	}

	// Errors are ignored, because the save itself reports a store that fails.
	key, _ := callStore(ctx, c.Log, catalog.Store.String(), answerTimeout, func(ctx context.Context) (ed25519.PrivateKey, error) {
		listed, err := catalog.Index(ctx)
		listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool { return !l.Signed })
		slices.SortFunc(listed, func(a, b snapshot.Listing) int { return strings.Compare(b.ID, a.ID) }) // an id begins with its time

		for _, l := range listed[:min(len(listed), signKeyDepth)] {
			if b, err := catalog.Read(ctx, l); err == nil {
				if key := installation.SignKey(b, catalog.Identities); key != nil {
					return key, nil
				}
			}
		}
		return nil, err
	})
	return key
}

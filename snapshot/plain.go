package snapshot

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// This file decides which stores take unencrypted backups, copies and captured changes.

// ErrUnencrypted means that a store takes no unencrypted data, because [seal.Options.AllowsPlain] is not set. It is an [ErrUsage].
var ErrUnencrypted = errors.New("refusing to store every Secret of the cluster unencrypted")

// ErrPlainBucket is the [ErrUnencrypted] of a bucket.
var ErrPlainBucket = fmt.Errorf("%w in a bucket", ErrUnencrypted)

// KeyFile is the private key that [NewKeyCommand] creates. The public key is in the same path with the suffix ".pub".
const KeyFile = "etcdha-key"

// NewKeyCommand creates a key for backups. It uses ssh-keygen, because few hosts have age-keygen.
const NewKeyCommand advice.Command = "ssh-keygen -q -t ed25519 -N '' -f " + KeyFile

const plainHint = "to store the Secrets in plain text, give " + seal.NoRecipients + " in place of a public key"

// CheckPlainURL is the part of [Catalog.CheckPlain] that needs no access to the store. It refuses unencrypted data for every store
// that is not a directory.
func CheckPlainURL(rawURL string, o seal.Options) error {
	u, err := storage.ParseURL(rawURL)
	isBucket := err == nil && u.Scheme != "file" // a malformed URL fails when the store is opened
	if !isBucket || o.IsChosen() {
		return nil
	}

	return fail.WithHint(fail.As(fail.ErrUsage, ErrPlainBucket),
		"add a public key to encryption.recipients in the configuration\n"+
			"to create a key, run this line, and keep the file %s outside the cluster:\n  %s\n%s",
		KeyFile, advice.Commandf("%s && cat %s.pub", NewKeyCommand, KeyFile), plainHint)
}

// CheckPlain returns [ErrUnencrypted] if data that is sealed with o would be stored unencrypted by accident. A bucket takes
// unencrypted data only if o allows it. So does a directory in which the cluster's newest backup is encrypted.
func (c *Catalog) CheckPlain(ctx context.Context, o seal.Options) error {
	if err := CheckPlainURL(c.Store.String(), o); err != nil || o.IsChosen() {
		return err
	}

	everything := *c
	everything.Lineage = ""
	listed, err := everything.Index(ctx)
	if err != nil {
		return err
	}
	return c.checkPlainAfter(listed, o)
}

// checkPlainAfter applies the rule for a directory to the given backups. It reads no manifest, so a damaged backup counts too.
// It skips a backup that has lost its data, whose name would have shown the encryption.
func (c *Catalog) checkPlainAfter(listed []Listing, o seal.Options) error {
	listed = slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool { return l.data().Key == "" })
	if o.IsChosen() || len(listed) == 0 {
		return nil
	}

	newest := c.lastStored(listed)
	if !newest.isEncrypted() {
		return nil
	}
	return fail.WithHint(fail.Usagef("%w beside the encrypted backup %s", ErrUnencrypted, newest.ID),
		"add the public keys of that backup to encryption.recipients in the configuration\n%s", plainHint)
}

// lastStored is like [Catalog.LastListed], but orders the backups of one second, whose ids do not show their order, by the time at
// which they were stored.
func (c *Catalog) lastStored(listed []Listing) Listing {
	newest := c.LastListed(listed)
	for _, l := range listed {
		if l.began().Equal(newest.began()) && l.data().Modified.After(newest.data().Modified) {
			newest = l
		}
	}
	return newest
}

// data returns the object that holds the backup's db, or the zero value if that object is missing.
func (l Listing) data() storage.Object {
	i := slices.IndexFunc(l.objects, func(o storage.Object) bool { return strings.HasPrefix(path.Base(o.Key), dataStem) })
	if i < 0 {
		return storage.Object{}
	}
	return l.objects[i]
}

func (l Listing) isEncrypted() bool {
	return strings.HasSuffix(l.data().Key, seal.Format{Encrypted: true}.Suffix())
}

package snapshot

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/storage"
)

// runbookName is the object name of the recovery guide in a backup's directory. The guide is not encrypted, because the
// keys may be lost in a disaster.
const runbookName = "runbook.md"

// AddRunbook stores a recovery guide with a backup. The guide must not contain secrets, and is removed together with
// the backup. An existing runbook is not replaced.
func (c *Catalog) AddRunbook(ctx context.Context, b *Backup, markdown []byte) error {
	err := c.Store.Put(ctx, path.Join(b.prefix, runbookName), bytes.NewReader(markdown))
	if err != nil && !errors.Is(err, storage.ErrExist) {
		return fmt.Errorf("save the runbook of backup %s: %w", b.ID, err)
	}
	return nil
}

// The signature of a runbook is a comment in its last line, and covers the text before it.
const runbookSignatureStart, runbookSignatureEnd = "\n<!-- signature: ", " -->\n"

// SignRunbook returns a recovery guide with its signature. Without a key, it returns the guide unchanged.
func SignRunbook(markdown []byte, key ed25519.PrivateKey) []byte {
	if key == nil {
		return markdown
	}
	return fmt.Appendf(nil, "%s%s%x%s", markdown, runbookSignatureStart, ed25519.Sign(key, markdown), runbookSignatureEnd)
}

// checkRunbook returns a stored guide without its signature, which it checks if the catalog has verify keys.
func (c *Catalog) checkRunbook(stored []byte) ([]byte, error) {
	markdown, rest, _ := bytes.Cut(stored, []byte(runbookSignatureStart))
	signature, _ := hex.DecodeString(strings.TrimSuffix(string(rest), runbookSignatureEnd)) // an invalid signature fails below
	if len(c.VerifyKeys) > 0 && checkSignature(c.VerifyKeys, markdown, signature) != nil {
		return nil, ErrUnsignedRunbook
	}
	return markdown, nil
}

// ErrUnsignedRunbook means that the newest stored recovery guide lacks a required signature.
var ErrUnsignedRunbook = errors.New("the newest runbook in the store is not signed by any of the given keys")

// Runbook returns the newest recovery guide that is stored with a backup, or [storage.ErrNotExist]. It skips backups that
// are wrongly dated in the future. It also skips backups that seem to have lost data, because following their guides would
// restore a cluster without its data.
func (c *Catalog) Runbook(ctx context.Context) ([]byte, error) {
	all, err := c.allEntries(ctx)
	if err != nil {
		return nil, err
	}

	_, misdated := c.splitMisdated(listingsOf(all), "")
	all = slices.DeleteFunc(all, func(e *entry) bool {
		return slices.ContainsFunc(misdated, func(l Listing) bool { return l.ID == e.id() })
	})
	slices.SortFunc(all, func(a, b *entry) int { return strings.Compare(b.id(), a.id()) })

	for _, e := range all {
		key := path.Join(e.prefix, runbookName)
		if !slices.ContainsFunc(e.objects, func(o storage.Object) bool { return o.Key == key }) || c.isSuspicious(ctx, e) {
			continue
		}

		r, err := c.Store.Open(ctx, key)
		if err != nil {
			return nil, err
		}
		defer r.Close()

		stored, err := io.ReadAll(io.LimitReader(r, maxSmallObject))
		if err != nil {
			return nil, err
		}
		return c.checkRunbook(stored)
	}

	return nil, fmt.Errorf("runbook of %s: %w", c.Cluster, storage.ErrNotExist)
}

// isSuspicious reports whether an entry is a suspicious backup.
func (c *Catalog) isSuspicious(ctx context.Context, e *entry) bool {
	listed := listingsOf([]*entry{e})
	if len(listed) == 0 {
		return false
	}
	b, err := c.Read(ctx, listed[0])
	return err == nil && !b.Trusted()
}

package snapshot

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"path"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
)

// ErrOtherSigner means that a cluster's backups are already signed with another key.
var ErrOtherSigner = errors.New("is signed with another key")

// SignExisting signs the backups that have no signature, and returns their number. It is for a cluster that begins to sign.
// It skips damaged backups, and can be repeated after an interruption.
//
// If another key has signed a backup, the unsigned ones may be forged. SignExisting then signs nothing, and returns
// [ErrOtherSigner].
func (c *Catalog) SignExisting(ctx context.Context, key ed25519.PrivateKey) (int, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return 0, err
	}

	public := []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}
	err = c.eachManifest(ctx, listed, true, func(ctx context.Context, l Listing, manifest []byte) error {
		signature, err := c.readSmall(ctx, path.Join(l.backup.prefix, signatureName))
		if err == nil && checkSignature(public, manifest, signature) != nil {
			return fmt.Errorf("backup %s in %s %w", l.ID, c.Store, ErrOtherSigner)
		}
		return err
	})
	if err != nil {
		return 0, err
	}

	var signed atomic.Int64
	err = c.eachManifest(ctx, listed, false, func(ctx context.Context, l Listing, manifest []byte) error {
		if err := c.putAndCheck(ctx, path.Join(l.backup.prefix, signatureName), ed25519.Sign(key, manifest)); err != nil {
			return fmt.Errorf("sign backup %s: %w", l.ID, err)
		}
		signed.Add(1)
		return nil
	})
	return int(signed.Load()), err
}

// parallelWrites is how many backups are signed at the same time. A store slows down only its reads if the server is busy.
const parallelWrites = 16

// eachManifest calls do, in parallel, with the intact manifests of either the signed or the unsigned backups.
func (c *Catalog) eachManifest(ctx context.Context, listed []Listing, signed bool, do func(context.Context, Listing, []byte) error) error {
	unchecked := *c
	unchecked.VerifyKeys = nil

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelWrites)
	for _, l := range listed {
		if l.Signed != signed {
			continue
		}

		group.Go(func() (err error) {
			defer fail.Catch(&err)

			_, manifest, err := unchecked.readManifest(ctx, l.backup.prefix)
			switch {
			case err == nil:
				return do(ctx, l, manifest)
			case (Problem{Err: err}).isStoreFailure():
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

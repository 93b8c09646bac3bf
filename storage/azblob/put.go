package azblob

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// properties is the blob metadata that a HEAD request returns.
type properties = blob.GetPropertiesResponse

// Put creates the blob with one Put Blob or Put Block List request, which fails if the key exists. Then it checks that
// the server did everything that was requested.
func (s *store) Put(ctx context.Context, key string, r io.Reader) error {
	if err := storage.CheckKey(key); err != nil {
		return err
	}

	if name := bucket.Name(s.prefix, key); strings.Contains(name+"/", "./") {
		s.dotWarning.Do(func() {
			s.log.Warn("Azure advises against directory names that end with a dot: rename the prefix or the cluster", "blob", name)
		})
	}

	if err := s.put(ctx, key, r); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return nil
}

func (s *store) put(ctx context.Context, key string, r io.Reader) error {
	if _, ok := r.(storage.Appended); ok {
		return s.putAppended(ctx, key, r)
	}

	// Check for an existing blob first, to avoid a useless upload.
	switch _, err := s.head(ctx, key); {
	case err == nil:
		return storage.ErrExist
	case !errors.Is(err, storage.ErrNotExist):
		return err
	}

	u, err := s.newUpload(ctx, key, r)
	if err != nil {
		return err
	}

	err = u.outcome(ctx, u.send(ctx))
	mayHaveLeftBlob := err != nil && u.commitSent
	if mayHaveLeftBlob && (!u.in.Lasting || ctx.Err() == nil) {
		clean, cancel := bucket.CleanUp(ctx)
		defer cancel()
		u.discard(clean)
	}
	return err
}

// putAppended implements Put for a [storage.Appended] reader. It reads the blob's properties only to confirm a lock, or
// after an error.
func (s *store) putAppended(ctx context.Context, key string, r io.Reader) error {
	u, err := s.newUpload(ctx, key, r)
	if err != nil {
		return err
	}

	sendErr := u.send(ctx)
	if sendErr == nil && u.lockMode == "" {
		return nil
	}
	return u.outcome(ctx, sendErr)
}

// head returns the properties of a blob, or [storage.ErrNotExist].
func (s *store) head(ctx context.Context, key string) (properties, error) {
	p, err := s.blob(key).GetProperties(ctx, nil)
	return p, storageError(ctx, err)
}

// outcome determines whether a Put succeeded by inspecting the stored blob. The upload's error alone is not reliable:
// if a successful response was lost, the retry fails because the blob already exists.
func (u *upload) outcome(ctx context.Context, sendErr error) error {
	switch {
	case u.in.Err != nil:
		return u.in.Err
	case sendErr != nil && (!u.commitSent || ctx.Err() != nil):
		return storageError(ctx, sendErr)
	}

	p, err := u.head(ctx, u.key)
	switch {
	case sendErr == nil && err != nil:
		return fmt.Errorf("cannot check the object after uploading it: %w", err)
	case err == nil && u.owns(p.Metadata):
		return u.confirm(ctx, p)
	case err == nil, isExist(sendErr):
		return storage.ErrExist
	}
	return storageError(ctx, sendErr)
}

// owns reports whether this upload created the blob with the given metadata. Metadata keys are compared
// case-insensitively, because their case changes in responses.
func (u *upload) owns(metadata map[string]*string) bool {
	for name, id := range metadata {
		if strings.EqualFold(name, idName) {
			return value(id) == u.in.ID
		}
	}
	return false
}

// confirm checks that a stored blob has the expected size, checksum, tier and lock. Servers silently ignore headers
// that they do not know.
func (u *upload) confirm(ctx context.Context, p properties) error {
	switch {
	case value(p.ContentLength) != u.in.Size:
		return fail.Verificationf("the server stored %d bytes instead of %d", value(p.ContentLength), u.in.Size)
	case u.usesChecksum() && len(p.ContentMD5) == 0:
		return bucket.Ignored("checksum=md5", "stored none")
	case u.usesChecksum() && !bytes.Equal(p.ContentMD5, u.sum()):
		return fail.Verificationf("the data stored on the server has MD5 %x instead of %x", p.ContentMD5, u.sum())
	case u.tier != "" && !strings.EqualFold(value(p.AccessTier), string(u.accessTier())):
		return bucket.Ignored("tier="+string(u.accessTier()), fmt.Sprintf("stored the blob in the tier %.20q", value(p.AccessTier)))
	case u.lockMode == "":
		return nil
	}
	return u.confirmLock(ctx, p)
}

// confirmLock checks that the blob has the requested immutability policy. Azure has two policy modes, Unlocked and Locked, and
// may leave a policy Unlocked if it was set during the upload. confirmLock therefore first changes the mode to Locked if
// necessary.
func (u *upload) confirmLock(ctx context.Context, p properties) (err error) {
	if u.lockMode == blob.ImmutabilityPolicySettingLocked && hasMode(p, blob.ImmutabilityPolicySettingUnlocked) {
		if _, err := u.blob(u.key).SetImmutabilityPolicy(ctx, u.lockUntil, &blob.SetImmutabilityPolicyOptions{Mode: &u.lockMode}); err != nil {
			return fmt.Errorf("lock the blob's immutability policy: %w", storageError(ctx, err))
		}
		p, err = u.head(ctx, u.key)
		if err != nil {
			return fmt.Errorf("cannot check the object after uploading it: %w", err)
		}
	}

	until := value(p.ImmutabilityPolicyExpiresOn)
	if hasMode(p, u.lockMode) && !until.Before(u.lockUntil) {
		return nil
	}

	actual := "did not lock the blob"
	if !until.IsZero() {
		actual = "made the blob " + policyOf(p)
	}
	return bucket.Ignored(fmt.Sprintf("lock-mode=%s until %s", u.lockMode, u.lockUntil.Format(time.RFC3339)), actual)
}

func hasMode(p properties, mode blob.ImmutabilityPolicySetting) bool {
	return strings.EqualFold(string(value(p.ImmutabilityPolicyMode)), string(mode))
}

// discard removes the blob of a failed Put, but only if the blob's metadata shows that this upload created it. It reads the
// metadata with GET instead of HEAD, because the Put may have failed precisely because HEAD requests fail. Errors are
// ignored, because Put is already failing.
func (u *upload) discard(ctx context.Context) {
	found, err := u.blob(u.key).DownloadStream(ctx, nil)
	if err != nil {
		return
	}
	_ = found.Body.Close()

	if u.owns(found.Metadata) {
		_, _ = u.blob(u.key).Delete(ctx, &blob.DeleteOptions{AccessConditions: ifMatch(found.ETag)})
	}
}

package azblob

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Lock describes a blob's immutability policy and legal hold. It returns "" if the blob is not locked. It uses the
// server's clock, because the server decides when a policy expires.
func (s *store) Lock(ctx context.Context, key string) (string, error) {
	if err := storage.CheckKey(key); err != nil {
		return "", err
	}

	p, err := s.head(ctx, key)
	if err != nil {
		return "", fmt.Errorf("cannot read the lock status of %s: %w", key, err)
	}

	now := s.now()
	if p.Date != nil {
		now = *p.Date
	}

	var locks []string
	if value(p.ImmutabilityPolicyExpiresOn).After(now) {
		locks = append(locks, policyOf(p))
	}
	if value(p.LegalHold) {
		locks = append(locks, "legal hold")
	}
	return strings.Join(locks, ", "), nil
}

// policyOf describes a blob's immutability policy. The blob must have a policy.
func policyOf(p properties) string {
	return fmt.Sprintf("immutable until %s (%.20s)",
		p.ImmutabilityPolicyExpiresOn.UTC().Format(time.RFC3339), strings.ToLower(string(value(p.ImmutabilityPolicyMode))))
}

// ExtendLock implements [storage.LockExtender].
func (s *store) ExtendLock(ctx context.Context, key string) error {
	if s.lockMode == "" {
		return nil
	}

	until := s.lockEnd()
	mode := s.lockMode
	p, err := s.head(ctx, key)
	if err != nil || !value(p.ImmutabilityPolicyExpiresOn).Before(until) {
		return err
	}

	if hasMode(p, blob.ImmutabilityPolicySettingLocked) {
		mode = blob.ImmutabilityPolicySettingLocked
	}
	if _, err := s.blob(key).SetImmutabilityPolicy(ctx, until, &blob.SetImmutabilityPolicyOptions{Mode: &mode}); err != nil {
		return storageError(ctx, err)
	}

	p, err = s.head(ctx, key)
	if err == nil && value(p.ImmutabilityPolicyExpiresOn).Before(until) {
		return bucket.Ignored("a lock until "+until.Format(time.RFC3339), "did not extend it")
	}
	return err
}

// lockEnd returns the expiry time of a lock that starts now.
func (s *store) lockEnd() time.Time { return s.now().UTC().Add(s.lockFor).Truncate(time.Second) }

package azblob

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Delete checks for a lock first: in an account with versions, a server may hide an immutable blob without an error. A
// policy of the whole container shows only when the server refuses.
func (s *store) Delete(ctx context.Context, key string) error {
	switch lock, err := s.Lock(ctx, key); {
	case errors.Is(err, storage.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("delete %s: %w", key, err)
	case lock != "":
		return fmt.Errorf("delete %s: %w: %s", key, storage.ErrLocked, lock)
	}
	return s.deleteOne(ctx, key)
}

// DeleteAll implements [storage.BatchDeleter]. It takes one request a blob, for which Azure does not charge.
func (s *store) DeleteAll(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := storage.CheckKey(key); err != nil {
			return err
		}
		if err := s.deleteOne(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func (s *store) deleteOne(ctx context.Context, key string) error {
	switch _, err := s.blob(key).Delete(ctx, nil); {
	case err == nil, code(err) == codeNotFound:
		return nil
	case code(err) == codeImmutable, code(err) == codeLegalHold:
		return fmt.Errorf("delete %s: %w: %s", key, storage.ErrLocked, code(err))
	default:
		return fmt.Errorf("delete %s: %w", key, failed(ctx, err))
	}
}

// Lock returns until when a blob is immutable, and whether it has a legal hold. It uses the server's clock, because the
// server decides when a policy ends.
func (s *store) Lock(ctx context.Context, key string) (string, error) {
	if err := storage.CheckKey(key); err != nil {
		return "", err
	}
	p, err := s.head(ctx, key)
	if err != nil {
		return "", fmt.Errorf("get the lock of %s: %w", key, err)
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

// policyOf describes the immutability policy of a blob that has one.
func policyOf(p properties) string {
	return fmt.Sprintf("immutable until %s (%.20s)", p.ImmutabilityPolicyExpiresOn.UTC().Format(time.RFC3339), strings.ToLower(string(value(p.ImmutabilityPolicyMode))))
}

package azblob

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Probe tests everything that the settings request, and reports what the server does by default.
func (s *store) Probe(ctx context.Context, prefix string) []storage.Finding {
	// Test the tier and the lock on separate copies of the store, so that each setting gets its own finding.
	plain := *s
	tiered := *s
	locked := *s

	plain.tier = ""
	plain.lockMode = ""
	plain.lockFor = 0
	tiered.lockMode = ""
	tiered.lockFor = 0
	locked.tier = ""

	return bucket.Probe(ctx, prefix, s.now, []bucket.Test{
		{Name: "checksums", Asked: s.usesChecksum(), Try: plain.probeChecksum},
		{Name: "conditional put", Asked: true, Try: plain.probeCondition},
		{Name: "blocks", Asked: true, Try: plain.probeBlocks},
		{Name: "access tier", Asked: s.tier != "", Try: tiered.probeTier},
		{Name: "immutability", Asked: s.lockMode != "", Try: locked.probeLock},
		bucket.ClockTest(s, s.now),
	})
}

// probeChecksum sends bytes with a wrong checksum. The server must refuse them.
func (s *store) probeChecksum(ctx context.Context, key string) (string, error) {
	if !s.usesChecksum() {
		return "", errors.New("checksums are turned off: this store has checksum=none")
	}

	// Use the SDK's default retry rules, which do not retry a checksum mismatch.
	once := policy.WithRetryOptions(ctx, policy.RetryOptions{MaxRetryDelay: s.retryWait})
	_, err := s.blob(key).Upload(once, newBody(ctx, []byte("changed on the way")), &blockblob.UploadOptions{
		AccessConditions: ifAbsent(), TransactionalValidation: blob.TransferValidationTypeMD5(make([]byte, md5.Size)),
	})
	if err == nil {
		return "", errors.New("the server accepted an upload with a wrong checksum")
	}

	// Check the HTTP status, because Azurite uses a different error code than Azure.
	if e, ok := errors.AsType[*azcore.ResponseError](err); ok && e.StatusCode == http.StatusBadRequest {
		return "a corrupted upload is refused: " + e.ErrorCode, nil
	}
	return "", storageError(ctx, err)
}

func (s *store) probeCondition(ctx context.Context, key string) (string, error) {
	if err := s.tryToReplace(ctx, key, (*upload).putWhole); err != nil {
		return "", err
	}
	return "a blob is created only if it does not exist yet", nil
}

func (s *store) probeBlocks(ctx context.Context, key string) (string, error) {
	if err := s.tryToReplace(ctx, key, (*upload).putBlocks); err != nil {
		return "", err
	}
	return "a multi-block upload never overwrites an existing blob", nil
}

// tryToReplace creates a blob and then tries to overwrite it with send. It returns nil if the server refuses and the
// blob is unchanged.
func (s *store) tryToReplace(ctx context.Context, key string, send func(*upload, context.Context, []byte) error) error {
	const first = "was there first"
	if err := s.Put(ctx, key, strings.NewReader(first)); err != nil {
		return err
	}

	u, err := s.newUpload(ctx, key, strings.NewReader("came later"))
	if err != nil {
		return err
	}
	content, _, err := u.in.First()
	if err != nil {
		return err
	}

	err = send(u, ctx, content)
	switch {
	case err == nil:
		return errors.New("the server ignores If-None-Match (conditional writes): backups could overwrite each other")
	case !isExist(err) && code(err) != codeImmutable && code(err) != codeLegalHold:
		return storageError(ctx, err)
	}

	r, err := s.Open(ctx, key)
	if err != nil {
		return err
	}
	defer r.Close()

	actual, err := io.ReadAll(io.LimitReader(r, int64(len(first))+1))
	if err == nil && string(actual) != first {
		err = errors.New("the server refused an upload, but the existing blob changed anyway")
	}
	return err
}

// probeTier uploads a test blob and reports its access tier. If a tier is configured, probeTier need not compare the two,
// because Put fails if the server did not apply that tier.
func (s *store) probeTier(ctx context.Context, key string) (string, error) {
	if err := s.Put(ctx, key, bytes.NewReader(make([]byte, bucket.MinColdSize))); err != nil {
		return "", err
	}

	switch p, err := s.head(ctx, key); {
	case err != nil:
		return "", err
	case s.tier != "":
		return string(s.tier) + ", as requested", nil
	case p.AccessTier == nil:
		return "", errors.New("no tier is set for this store, and the account has no default tier")
	default:
		return fmt.Sprintf("%.20s, by the account's default", *p.AccessTier), nil
	}
}

// probeLock uploads a test blob and reports its immutability policy. If a policy is configured, probeLock need not compare
// the two, because Put fails if the server did not apply that policy.
func (s *store) probeLock(ctx context.Context, key string) (string, error) {
	if err := s.Put(ctx, key, strings.NewReader(key)); err != nil {
		return "", err
	}

	switch lock, err := s.Lock(ctx, key); {
	case err != nil:
		return "", err
	case lock == "":
		return "", errors.New("lock-mode is not set for this store, and Azure sets no immutability policy on each new blob. " +
			"Backups are therefore not locked, unless the container has a container-wide policy, which etcdha cannot see")
	case s.lockMode == "":
		return lock + ", by the container's default", nil
	default:
		return lock + ": the test objects cannot be deleted until then", nil
	}
}

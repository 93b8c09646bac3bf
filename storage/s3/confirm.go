package s3

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// confirm checks that a stored object has the expected size, checksum, encryption and lock. Servers silently ignore
// headers that they do not know.
func (u *upload) confirm(ctx context.Context, object *s3.HeadObjectOutput) error {
	if err := u.confirmContent(object); err != nil {
		return err
	}
	if err := u.confirmEncryption(object); err != nil {
		return err
	}

	ignored := confirmLock(object, u.LockMode, u.lockUntil)
	if ignored == nil || u.multipartID == nil {
		return ignored
	}

	// Ceph 16 ignores the lock headers of a multipart upload, but can lock the object afterward.
	if err := u.setLock(ctx, u.key, object.VersionId, u.LockMode, u.lockUntil); err != nil {
		return fmt.Errorf("%w; locking the object after the upload also failed: %s", ignored, err.Error())
	}
	return nil
}

func (u *upload) confirmContent(object *s3.HeadObjectOutput) error {
	if size := aws.ToInt64(object.ContentLength); size != u.in.Size {
		return fail.Verificationf("the server stored %d bytes instead of %d", size, u.in.Size)
	}

	stored := aws.ToString(object.ChecksumCRC32)
	if stored == "" && u.needChecksum {
		return bucket.Ignored("checksum="+u.Checksum, "stored none")
	}
	if stored != "" && object.ChecksumType == types.ChecksumTypeFullObject && stored != u.sum() {
		return fail.Verificationf("the data stored on the server has CRC-32 %q instead of %q", stored, u.sum())
	}
	return nil
}

func (u *upload) confirmEncryption(object *s3.HeadObjectOutput) error {
	if u.SSE == "" {
		return nil
	}

	if object.ServerSideEncryption != u.SSE {
		return bucket.Ignored("sse="+string(u.SSE), "stored the object "+orNone("encrypted with %s", object.ServerSideEncryption, "unencrypted"))
	}
	if key := aws.ToString(object.SSEKMSKeyId); u.SSEKMSKeyID != "" && !sameKey(u.SSEKMSKeyID, key) {
		return bucket.Ignored("sse-kms-key-id", "encrypted it with "+orNone("key %s", key, "an unknown key"))
	}
	return nil
}

// sameKey reports whether the requested KMS key matches the ARN in the server's response. An alias always matches,
// because only the server can resolve it.
func sameKey(asked, key string) bool {
	_, id, isARN := strings.Cut(asked, ":key/")
	if !isARN {
		id = asked
	}

	alias := strings.HasPrefix(asked, "alias/") || strings.Contains(asked, ":alias/")
	endsWithID := !isARN && (strings.HasSuffix(key, "/"+id) || strings.HasSuffix(key, ":"+id))
	matches := alias || key == asked || endsWithID
	return key != "" && matches
}

func confirmLock(object *s3.HeadObjectOutput, mode types.ObjectLockMode, wanted time.Time) error {
	if mode == "" {
		return nil
	}

	until := aws.ToTime(object.ObjectLockRetainUntilDate)
	if string(object.ObjectLockMode) != string(mode) || until.Before(wanted) {
		actual := "did not lock the object"
		if object.ObjectLockMode != "" {
			actual = fmt.Sprintf("locked the object in %s mode until %s", object.ObjectLockMode, until.UTC().Format(time.RFC3339))
		}
		return bucket.Ignored(fmt.Sprintf("lock-mode=%s until %s", mode, wanted.Format(time.RFC3339)), actual)
	}
	return nil
}

func orNone[T ~string](format string, value T, none string) string {
	if value == "" {
		return none
	}
	return fmt.Sprintf(format, value)
}

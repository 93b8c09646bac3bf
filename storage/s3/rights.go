package s3

import (
	"errors"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// Permissions that are needed only to remove abandoned uploads. Many policies do not grant them.
const (
	rightToListUploads = "s3:ListBucketMultipartUploads"
	rightToListParts   = "s3:ListMultipartUploadParts"
	rightToAbort       = "s3:AbortMultipartUpload"
)

// missingRightError returns a [storage.ErrOptionalRight] that names the permission needed to remove abandoned uploads.
func missingRightError(right string) error {
	err := errors.New("cannot remove abandoned uploads: these credentials lack the right " + right)
	return fail.WithHint(fail.As(storage.ErrOptionalRight, err),
		"backups are not affected. Grant %s, %s and %s, or let a lifecycle rule abort incomplete uploads",
		rightToListUploads, rightToListParts, rightToAbort)
}

// warnOfRight logs a warning if err is a [storage.ErrOptionalRight]. It warns only once per store.
func (s *Store) warnOfRight(err error) {
	if errors.Is(err, storage.ErrOptionalRight) {
		s.rightWarning.Do(func() { s.log.Warn(err.Error(), "store", s.String(), "hint", fail.Hint(err)) })
	}
}

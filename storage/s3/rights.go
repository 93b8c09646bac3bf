package s3

import (
	"errors"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// The rights that only the removal of abandoned uploads needs. Many policies lack them.
const (
	rightToListUploads = "s3:ListBucketMultipartUploads"
	rightToListParts   = "s3:ListMultipartUploadParts"
	rightToAbort       = "s3:AbortMultipartUpload"
)

// cannotTidy returns the error for credentials that lack one of these rights. It is a [storage.ErrOptionalRight].
func cannotTidy(right string) error {
	err := errors.New("cannot remove abandoned uploads: these credentials lack the right " + right)
	return fail.WithHint(fail.As(storage.ErrOptionalRight, err),
		"backups are not affected. Grant %s, %s and %s, or let a lifecycle rule abort incomplete uploads",
		rightToListUploads, rightToListParts, rightToAbort)
}

// warnOfRight logs the first error of [cannotTidy] that a store meets. It ignores other errors.
func (s *Store) warnOfRight(err error) {
	if errors.Is(err, storage.ErrOptionalRight) {
		s.rightWarning.Do(func() { s.log.Warn(err.Error(), "store", s.String(), "hint", fail.Hint(err)) })
	}
}

package s3

import (
	"errors"
	"fmt"
)

// The rights that only the removal of abandoned uploads needs. Many policies lack them.
const (
	rightToListUploads = "s3:ListBucketMultipartUploads"
	rightToListParts   = "s3:ListMultipartUploadParts"
	rightToAbort       = "s3:AbortMultipartUpload"
)

// tidyError means that the credentials lack one of these rights.
type tidyError struct{ right string }

func (e tidyError) Error() string {
	return fmt.Sprintf("cannot remove abandoned uploads: these credentials lack the right %s", e.right)
}

// Is tells a caller of [storage.Leftover.Remove] that it may go on.
func (tidyError) Is(target error) bool { return target == errors.ErrUnsupported }

// cannotTidy returns the error for a missing right. The first one of a store is also a warning.
func (s *Store) cannotTidy(right string) error {
	err := tidyError{right}
	s.tidyWarning.Do(func() {
		s.log.Warn(err.Error(), "store", s.String(), "hint", fmt.Sprintf(
			"backups are not affected. Grant %s, %s and %s, or let a lifecycle rule abort incomplete uploads",
			rightToListUploads, rightToListParts, rightToAbort))
	})
	return err
}

func lacksRightToTidy(err error) bool {
	_, ok := errors.AsType[tidyError](err)
	return ok
}

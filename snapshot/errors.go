package snapshot

import "github.com/etcdha/etcdha/internal/fail"

// The kinds of failure, for [errors.Is]. They are the same in all packages of etcdha, whose comments call them
// fail.ErrUsage, fail.ErrVerification and fail.ErrUnsafe. An error may have none of them.
var (
	// ErrUsage means that an option or an argument is wrong or ambiguous.
	ErrUsage = fail.ErrUsage
	// ErrVerification means that the bytes, the structure or the content of a snapshot are wrong.
	ErrVerification = fail.ErrVerification
	// ErrUnsafe means that an operation was refused, because it could cost data or quorum.
	ErrUnsafe = fail.ErrUnsafe
)

// Hint returns what a person can do about an error of any package of etcdha, or "". The text may change between
// versions, and may name flags of the command line.
func Hint(err error) string { return fail.Hint(err) }

package snapshot

import "github.com/etcdha/etcdha/internal/fail"

// The kinds of failure, for use with [errors.Is]. All etcdha packages share these values, and their comments call them
// fail.ErrUsage, fail.ErrVerification and fail.ErrUnsafe. Not every error has a kind.
var (
	// ErrUsage means that an option or an argument is wrong or ambiguous.
	ErrUsage = fail.ErrUsage

	// ErrVerification means that the bytes, the structure or the content of a snapshot are wrong.
	ErrVerification = fail.ErrVerification

	// ErrUnsafe means that an operation was refused, because it could cost data or quorum.
	ErrUnsafe = fail.ErrUnsafe
)

// Hint returns advice on how to fix an error from any etcdha package, or "". The text may change between versions and
// may mention command-line flags.
func Hint(err error) string { return fail.Hint(err).Text }

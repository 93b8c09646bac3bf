// Package fail adds a kind and a hint to errors. The kind decides the exit code, and
// the hint says what to do about the error.
package fail

import (
	"errors"
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
)

// Kinds of failure. All other errors are ordinary failures.
var (
	// ErrUsage means that the command line is wrong or ambiguous.
	ErrUsage = errors.New("usage")
	// ErrVerification means that the bytes, structure, records or content of the data failed a check.
	ErrVerification = errors.New("verification failed")
	// ErrUnsafe means that an operation was refused because it could lose data or quorum.
	ErrUnsafe = errors.New("unsafe")
	// ErrUnavailable means that a store does not respond, or that the location is not a store. Package storage exports
	// this error to other programs.
	ErrUnavailable = errors.New("store unavailable")
	// ErrFindings means that a command has worked, and has found problems that a script must notice.
	ErrFindings = errors.New("findings")
)

// ErrPermanent marks a failure that a person must fix, such as a missing bucket or a rejected key. A job that runs once retries
// such a failure only briefly.
var ErrPermanent = errors.New("permanent failure")

// As marks an error with a kind, such as [ErrUsage], without changing the message. It returns nil for a nil error.
func As(kind, err error) error {
	if err == nil {
		return nil
	}
	return &marked{err: err, kind: kind}
}

// Usagef returns an [ErrUsage] with the given message.
func Usagef(format string, args ...any) error {
	return As(ErrUsage, fmt.Errorf(format, args...))
}

// Unsafef returns an [ErrUnsafe] with the given message.
func Unsafef(format string, args ...any) error {
	return As(ErrUnsafe, fmt.Errorf(format, args...))
}

// Verificationf returns an [ErrVerification] with the given message.
func Verificationf(format string, args ...any) error {
	return As(ErrVerification, fmt.Errorf(format, args...))
}

// WithHint adds a hint to an error, formatted by [advice.Hintf]. If the error already has a hint, that hint is kept, because the
// innermost hint is the most specific.
func WithHint(err error, format string, args ...any) error {
	if err == nil || !Hint(err).IsZero() {
		return err
	}
	return &hinted{err: err, hint: advice.Hintf(format, args...)}
}

// ReplaceHint replaces the hint of an error. The result has the same message and kind, but does not unwrap to the original error.
func ReplaceHint(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return WithHint(opaque{err}, format, args...)
}

// Hint returns the hint of err, or an empty hint.
func Hint(err error) advice.Hint {
	if h, ok := errors.AsType[*hinted](err); ok {
		return h.hint
	}
	return advice.Hint{}
}

type marked struct{ err, kind error }

func (m *marked) Error() string { return m.err.Error() }

func (m *marked) Unwrap() error { return m.err }

func (m *marked) Is(target error) bool { return target == m.kind }

// opaque hides the hint of an error.
type opaque struct{ err error }

// Error returns the message, with all lines after the first indented. If the error is later joined with others, the
// indentation shows which lines belong to it. Callers have no other way to tell, because they cannot unwrap an opaque
// error.
func (o opaque) Error() string { return strings.ReplaceAll(o.err.Error(), "\n", "\n  ") }

func (o opaque) Is(target error) bool { return errors.Is(o.err, target) }

type hinted struct {
	err  error
	hint advice.Hint
}

func (h *hinted) Error() string { return h.err.Error() }

func (h *hinted) Unwrap() error { return h.err }

// Package fail adds a kind and a hint to errors. The kind decides the exit code, and
// the hint says what to do about the error.
package fail

import (
	"errors"
	"fmt"
	"strings"
)

// Kinds of failure. All other errors are ordinary failures.
var (
	// ErrUsage: the command line is wrong or does not decide what is meant.
	ErrUsage = errors.New("usage")
	// ErrVerification: bytes, structure, records or content are wrong.
	ErrVerification = errors.New("verification failed")
	// ErrUnsafe: refused because it could cost data or quorum.
	ErrUnsafe = errors.New("unsafe")
	// ErrUnavailable: a store does not respond, or it is not a store. Package storage offers it to other programs.
	ErrUnavailable = errors.New("store unavailable")
	// ErrFindings: an audit has found what the caller wants to fail on.
	ErrFindings = errors.New("findings")
)

// ErrPermanent marks a failure that only a person can end, such as a missing bucket or a refused key. A job does not retry it.
// The mark is added to the kind of an error, and does not change the exit code.
var ErrPermanent = errors.New("permanent failure")

// As marks err as being of kind, without changing its message.
func As(kind, err error) error {
	if err == nil {
		return nil
	}
	return &marked{err: err, kind: kind}
}

// Usagef is an [ErrUsage] with the given message.
func Usagef(format string, args ...any) error {
	return As(ErrUsage, fmt.Errorf(format, args...))
}

// Unsafef is an [ErrUnsafe] with the given message.
func Unsafef(format string, args ...any) error {
	return As(ErrUnsafe, fmt.Errorf(format, args...))
}

// Verificationf is an [ErrVerification] with the given message.
func Verificationf(format string, args ...any) error {
	return As(ErrVerification, fmt.Errorf(format, args...))
}

// WithHint adds a hint to err. An existing hint stays, because the innermost
// one is the most specific.
func WithHint(err error, format string, args ...any) error {
	if err == nil || Hint(err) != "" {
		return err
	}
	return &hinted{err: err, hint: fmt.Sprintf(format, args...)}
}

// ReplaceHint gives err another hint. The result keeps the message and the kind of err, but does not unwrap to it.
func ReplaceHint(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return WithHint(opaque{err}, format, args...)
}

// Hint returns the hint of err, or "".
func Hint(err error) string {
	if h, ok := errors.AsType[*hinted](err); ok {
		return h.hint
	}
	return ""
}

type marked struct{ err, kind error }

func (m *marked) Error() string { return m.err.Error() }

func (m *marked) Unwrap() error { return m.err }

func (m *marked) Is(target error) bool { return target == m.kind }

// opaque hides the hint of an error.
type opaque struct{ err error }

// Error indents the other errors of a joined one: nobody can unwrap them.
func (o opaque) Error() string { return strings.ReplaceAll(o.err.Error(), "\n", "\n  ") }

func (o opaque) Is(target error) bool { return errors.Is(o.err, target) }

type hinted struct {
	err  error
	hint string
}

func (h *hinted) Error() string { return h.err.Error() }

func (h *hinted) Unwrap() error { return h.err }

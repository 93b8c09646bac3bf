package bucket

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Test is one self-test of a [storage.Prober]. Try receives a unique object key, and returns the text for
// [storage.Finding.Detail].
type Test struct {
	Name  string
	Asked bool
	Try   func(ctx context.Context, key string) (string, error)
}

// Optional wraps the error of a failed [Test] to say that the store lacks a feature that is not required.
type Optional struct{ Err error }

func (o Optional) Error() string { return o.Err.Error() }

func (o Optional) Unwrap() error { return o.Err }

// Probe runs the tests and returns their findings. Each test gets an object key below prefix.
func Probe(ctx context.Context, prefix string, now func() time.Time, tests []Test) []storage.Finding {
	var found []storage.Finding
	for _, t := range tests {
		start := now()
		detail, err := t.Try(ctx, path.Join(prefix, strings.ReplaceAll(t.Name, " ", "-")))
		_, isOptional := errors.AsType[Optional](err)
		found = append(found, storage.Finding{Name: t.Name, Asked: t.Asked && !isOptional, Detail: detail, Err: err, Took: now().Sub(start)})
	}
	return found
}

// maxSkew is the largest acceptable difference between this host's clock and the server's clock. Retention and locks
// depend on both clocks. The value is a third of the skew that servers tolerate.
const maxSkew = 5 * time.Minute

// ClockTest returns a test that compares the server's clock with this host's clock.
func ClockTest(server storage.Clock, now func() time.Time) Test {
	return Test{Name: "clock", Asked: true, Try: func(ctx context.Context, _ string) (string, error) {
		at, err := server.Now(ctx)
		if err != nil {
			return "", err
		}

		skew := now().Sub(at).Round(time.Second)
		if skew.Abs() > maxSkew {
			return "", fmt.Errorf("this host's clock and the server's clock are %v apart", skew.Abs())
		}
		return fmt.Sprintf("within %v of the server's clock", max(skew.Abs(), time.Second)), nil
	}}
}

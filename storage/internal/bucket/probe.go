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

// Test is one test of [storage.Prober]. Try gets a key of its own, and returns the detail of the finding.
type Test struct {
	Name  string
	Asked bool
	Try   func(ctx context.Context, key string) (string, error)
}

// Optional is the error of a test for a missing feature that a store does not need.
type Optional struct{ Err error }

func (o Optional) Error() string { return o.Err.Error() }

func (o Optional) Unwrap() error { return o.Err }

// Probe runs tests with keys below prefix.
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

// maxSkew is a third of what servers accept. Retention and locks depend on both clocks.
const maxSkew = 5 * time.Minute

// ClockTest compares the clock of a server with that of this host.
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

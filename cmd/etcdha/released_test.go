package main

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/storage"
)

// The exit codes, on which scripts depend, have not changed.
func TestReleasedExitCodes(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	failed := errors.New("failed")
	golden.Check(t, "testdata/released-exit-codes.txt", []string{
		fmt.Sprint("done ", exitCode(t.Context(), nil)),
		fmt.Sprint("failed ", exitCode(t.Context(), failed)),
		fmt.Sprint("usage ", exitCode(t.Context(), fail.As(fail.ErrUsage, failed))),
		fmt.Sprint("verification ", exitCode(t.Context(), fail.As(fail.ErrVerification, failed))),
		fmt.Sprint("unsafe ", exitCode(t.Context(), fail.As(fail.ErrUnsafe, failed))),
		fmt.Sprint("store ", exitCode(t.Context(), fmt.Errorf("%w: %w", storage.ErrUnavailable, failed))),
		fmt.Sprint("interrupted ", exitCode(interrupted, failed)),
	})
}

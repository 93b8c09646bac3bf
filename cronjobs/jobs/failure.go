package jobs

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage"
)

// asStoreError gives an error the kind [status.KindStore].
func asStoreError(err error) error {
	if err == nil {
		return nil
	}
	return &kindError{err, status.KindStore}
}

// kindError is an error that sets the Kind field of the run's record.
type kindError struct {
	error
	kind string
}

func (e *kindError) Unwrap() error { return e.error }

// Kind implements [cronjobs.KindError].
func (e *kindError) Kind() string { return e.kind }

// withStoreName adds the name of the store to an error.
func withStoreName(store string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("store %s: %w", store, err)
}

// noResponseError returns the error of a store that did not answer before ctx ended.
func noResponseError(ctx context.Context) error {
	return fmt.Errorf("%w: no answer in time: %w", storage.ErrUnavailable, ctx.Err())
}

// isUnreadable reports whether err means that an object is damaged or has a newer format, so that reading it again
// would not help.
func isUnreadable(err error) bool {
	return errors.Is(err, fail.ErrVerification) || errors.Is(err, snapshot.ErrNewerFormat)
}

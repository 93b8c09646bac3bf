package bucket

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/timer"
)

// cleanUpTime is how long a Put may keep working after its context is done.
const cleanUpTime = 10 * time.Second

// CleanUp returns a context for cleaning up after a failed Put. It has its own timeout, and stays valid even if ctx is done.
func CleanUp(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
}

// Lingering returns a context that is canceled some seconds after ctx. The delay lets the server respond to a request
// that was already sent. Cleaning up before the response arrives is unsafe, because the server might create the object
// afterward.
func Lingering(ctx context.Context) (context.Context, context.CancelFunc) {
	return timer.Lingering(context.WithValue(ctx, callerKey{}, ctx), cleanUpTime)
}

// callerKey is the context key under which [Lingering] stores the caller's original context.
type callerKey struct{}

// Late takes a context from [Lingering], and returns the error of the original context that was passed to Lingering. For
// any other context, it returns nil.
//
// Once Late returns an error, do not retry the request. The canceled Put is about to remove what it has uploaded, and the
// server could process the retry after that removal.
func Late(ctx context.Context) error {
	if caller, ok := ctx.Value(callerKey{}).(context.Context); ok {
		return caller.Err()
	}
	return nil
}

// Body returns a request body for use with a [Lingering] context. Each read first calls stopped, and fails if stopped
// returns an error. Otherwise, it counts as progress of ctx, because a part can take minutes on a slow link.
//
// After all content has been sent, net/http reads the body once more. This final read never fails in that way. A failure
// would make the client abandon the request, although the server still processes it.
func Body(ctx context.Context, content []byte, stopped func() error) io.ReadSeeker {
	return &body{ctx, bytes.NewReader(content), stopped}
}

type body struct {
	ctx     context.Context
	rest    *bytes.Reader // not embedded, because its WriteTo would bypass Read
	stopped func() error
}

func (b *body) Read(p []byte) (int, error) {
	if err := b.stopped(); err != nil && b.rest.Len() > 0 {
		return 0, err
	}

	progress.Note(b.ctx)
	return b.rest.Read(p)
}

func (b *body) Seek(offset int64, whence int) (int64, error) { return b.rest.Seek(offset, whence) }

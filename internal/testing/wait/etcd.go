package wait

import (
	"context"
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// requestLimit ends a request that a member never answers, and leaves time for several more.
const requestLimit = Patience / 6

// Etcd repeats a request while etcd has no leader or does not answer, as happens on a busy host. Any other error ends
// the test at once. A repeated write may be applied twice.
func Etcd[T any](t testing.TB, request func(context.Context) (T, error)) T {
	t.Helper()
	var response T
	Until(t, "a request to etcd", func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, requestLimit)
		defer cancel()

		response, err = request(ctx)
		if err != nil && !isTemporary(err) {
			return Final(err)
		}
		return err
	})
	return response
}

// isTemporary reports whether a request may succeed if it is repeated.
func isTemporary(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, rpctypes.ErrNotLeader) || errors.Is(err, rpctypes.ErrTooManyRequests) {
		return true
	}
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return known.Code() == codes.Unavailable
	}
	// etcd has no code for a proposal that raft drops while the leader changes, so that arrives as Unknown.
	s, fromGRPC := status.FromError(err)
	transient := s.Code() == codes.Unavailable || s.Code() == codes.DeadlineExceeded || s.Code() == codes.Unknown
	return fromGRPC && transient
}

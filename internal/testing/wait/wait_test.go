package wait

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A recorder is a test that notes its failure.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// play runs a test with a fake clock, and returns its failure and its duration.
func play(t *testing.T, test func(testing.TB)) (failure string, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		r, start, done := &recorder{TB: t}, time.Now(), make(chan struct{})
		go func() {
			defer close(done)
			test(r)
		}()
		<-done
		failure, took = r.failure, time.Since(start)
	})
	return failure, took
}

// The failure names the last state, although the last try hangs until the limit.
func TestAFailureSaysWhatWasLastSeen(t *testing.T) {
	failure, took := play(t, func(t testing.TB) {
		healthy := 0
		Until(t, "all members are healthy", func(ctx context.Context) error {
			if healthy == 2 {
				<-ctx.Done()
				return ctx.Err()
			}
			healthy++
			return That(healthy == 3, "%d of 3", healthy)
		})
	})
	if want := "all members are healthy: not within 3m0s; last seen: 2 of 3"; failure != want || took != Patience {
		t.Errorf("failed after %s with %q, want %q", took, failure, want)
	}
}

func TestEtcdRepeatsOnlyTemporaryErrors(t *testing.T) {
	for err, want := range map[error]string{
		rpctypes.ErrNoLeader:                                  "",
		rpctypes.ErrLeaderChanged:                             "",
		rpctypes.ErrTimeout:                                   "",
		fmt.Errorf("put: %w", context.DeadlineExceeded):       "",
		status.Error(codes.Unavailable, "connection refused"): "",
		status.Error(codes.Unknown, "raft proposal dropped"):  "",
		rpctypes.ErrNoSpace:                                   "a request to etcd: etcdserver: mvcc: database space exceeded",
		errors.New("no such member"):                          "a request to etcd: no such member",
	} {
		failure, _ := play(t, func(tb testing.TB) {
			tries := 0
			got := Etcd(tb, func(context.Context) (int, error) {
				if tries++; tries < 3 {
					return 0, err
				}
				return tries, nil
			})
			if got != 3 {
				t.Errorf("after %v, the response is that of try %d", err, got)
			}
		})
		if failure != want {
			t.Errorf("after %v, the test fails with %q, want %q", err, failure, want)
		}
	}
}

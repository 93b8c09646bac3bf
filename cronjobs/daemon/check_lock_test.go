package daemon

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/etcdclient"
)

// scriptedRegistry gives its answers one after the other.
type scriptedRegistry struct {
	election.Registry
	election.Lock
	answers []error
}

func (r *scriptedRegistry) next() (err error) {
	err, r.answers = r.answers[0], r.answers[1:]
	return err
}

func (r *scriptedRegistry) Attend(context.Context) (election.Lock, error) { return r, r.next() }
func (r *scriptedRegistry) Release(context.Context) error                 { return r.next() }

func TestCheckOfTheLockRepeatsOnlyTimeouts(t *testing.T) {
	slow := errors.Join(etcdclient.Explain("https://127.0.0.1:2379", status.Error(codes.DeadlineExceeded, "late")))
	for _, answers := range [][]error{{slow, slow, nil, slow, nil}, {slow, slow, slow}, {errors.New("denied")}} {
		r := &scriptedRegistry{answers: answers}
		if err := attendBriefly(t.Context(), r); !errors.Is(err, answers[len(answers)-1]) || len(r.answers) > 0 {
			t.Errorf("with the answers %v: %v, and %d are left", answers, err, len(r.answers))
		}
	}
}

package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/internal/timer"
)

const (
	// stragglerWait is how long [AskAll] waits for the other endpoints once it has enough replies. Healthy members reply within
	// that time, so their replies do not depend on chance.
	stragglerWait = 250 * time.Millisecond

	// cancelWait is how long a request may take to return after it was canceled. It may hang on a certificate file.
	cancelWait = time.Second
)

// ErrNotAwaited is the error of an endpoint that had not replied when the other replies were enough. Its member may be healthy.
var ErrNotAwaited = errors.New("no answer yet; the other members are enough")

// A Reply is the result of a request to one endpoint.
type Reply[T any] struct {
	Endpoint string
	Value    T
	Err      error
}

// A Request asks one endpoint. It sets its own timeout. It runs concurrently with the requests to the other endpoints.
type Request[T any] func(ctx context.Context, endpoint string) (T, error)

// AskAll sends a request to all endpoints together, and returns their replies in the order of the endpoints.
//
// If isEnough is nil, AskAll waits for every endpoint. Whatever judges quorum must do that, because a slow member is not a dead
// one. Otherwise AskAll calls isEnough after each reply. Once that returns true, the other endpoints get only a moment more.
// The replies that are still missing have the error [ErrNotAwaited].
func AskAll[T any](ctx context.Context, endpoints []string, request Request[T], isEnough func([]Reply[T]) bool) []Reply[T] {
	asking, cancel := context.WithCancel(ctx)
	defer cancel()

	type arrival struct {
		index int
		value T
		err   error
	}
	arrivals := make(chan arrival, len(endpoints))
	replies := make([]Reply[T], len(endpoints))
	for i, endpoint := range endpoints {
		replies[i] = Reply[T]{Endpoint: endpoint, Err: fmt.Errorf("%s: %w", endpoint, ErrNotAwaited)}
		go func() {
			value, err := timer.Start(func() (T, error) { return request(asking, endpoint) }).Wait(asking, cancelWait, nil)
			if errors.Is(err, timer.ErrAbandoned) {
				err = Explain(endpoint, asking.Err())
			}
			arrivals <- arrival{i, value, err}
		}()
	}

	hasEnough := false
	for range endpoints {
		a := <-arrivals
		isCutShort := a.err != nil && asking.Err() != nil && ctx.Err() == nil
		if !isCutShort {
			replies[a.index].Value, replies[a.index].Err = a.value, a.err
		}

		if !hasEnough && isEnough != nil && isEnough(replies) {
			hasEnough = true
			time.AfterFunc(stragglerWait, cancel)
		}
		if hasEnough && !expectsMore(ctx, replies) {
			cancel()
		}
	}
	return replies
}

// expectsMore reports whether a reply is missing from an endpoint that has not had its moment in this command.
func expectsMore[T any](ctx context.Context, replies []Reply[T]) bool {
	return slices.ContainsFunc(replies, func(r Reply[T]) bool { return r.IsMissing() && !isSilent(ctx, r.Endpoint) })
}

// isSilent reports whether the command has already waited in vain for a connection to an endpoint.
func isSilent(ctx context.Context, endpoint string) bool {
	return silence.Of(ctx).Members.Waited(hostOf(endpoint)) >= stragglerWait
}

// IsMissing reports whether the endpoint has neither answered nor failed.
func (r Reply[T]) IsMissing() bool { return errors.Is(r.Err, ErrNotAwaited) }

func (r Reply[T]) hasSucceeded() bool { return r.Err == nil }

// AskAny is [AskAll] for a read that any member can answer. It returns the [First] successful reply.
func AskAny[T any](ctx context.Context, endpoints []string, request Request[T]) Reply[T] {
	hasAnswer := func(replies []Reply[T]) bool { return slices.ContainsFunc(replies, Reply[T].hasSucceeded) }
	return First(AskAll(ctx, endpoints, request, hasAnswer))
}

// First returns the successful reply of the first endpoint that has one. If there is none, the reply has the joined errors.
func First[T any](replies []Reply[T]) Reply[T] {
	var errs []error
	for _, r := range replies {
		if r.Err == nil {
			return r
		}
		errs = append(errs, r.Err)
	}

	if len(errs) == 0 {
		return Reply[T]{Err: fail.Usagef("no endpoints")}
	}
	return Reply[T]{Err: errors.Join(errs...)}
}

// AreMissingAmong reports whether every missing reply is that of one of the advertised client URLs.
//
// With the URLs from a leader's member list, that shows that the missing replies would come from the leader's own followers.
// Any other endpoint may belong to another cluster, which may be the right one.
func AreMissingAmong[T any](replies []Reply[T], advertised []string) bool {
	for _, r := range replies {
		isSame := func(url string) bool { return hostOf(url) == hostOf(r.Endpoint) }
		if r.IsMissing() && !slices.ContainsFunc(advertised, isSame) {
			return false
		}
	}
	return true
}

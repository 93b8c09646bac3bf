package etcdclient

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// Endpoints are the endpoints of one cluster for requests that any member can answer. They may be used
// concurrently.
type Endpoints struct {
	mu  sync.Mutex
	all []string // the one that answered last comes first
}

// NewEndpoints returns endpoints that are asked in this order at first.
func NewEndpoints(endpoints []string) *Endpoints { return &Endpoints{all: slices.Clone(endpoints)} }

// FinalError ends [Endpoints.Try]: another endpoint would give the same answer.
type FinalError struct{ Err error }

func (e FinalError) Error() string { return e.Err.Error() }

func (e FinalError) Unwrap() error { return e.Err }

// Try calls request with one endpoint after the other, until one answers or ctx ends. It returns the error in
// a [FinalError], or the errors of all endpoints that it tried.
func (e *Endpoints) Try(ctx context.Context, request func(endpoint string) error) error {
	var errs []error
	for _, endpoint := range e.All() {
		err := request(endpoint)
		if err == nil {
			e.prefer(endpoint)
			return nil
		}
		if final, ok := errors.AsType[FinalError](err); ok {
			return final.Err
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// All returns the endpoints in the order in which they are asked.
func (e *Endpoints) All() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.all)
}

func (e *Endpoints) prefer(endpoint string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if i := slices.Index(e.all, endpoint); i > 0 {
		e.all = slices.Insert(slices.Delete(e.all, i, i+1), 0, endpoint)
	}
}

// Add puts the new ones among some endpoints first.
func (e *Endpoints) Add(endpoints []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	isKnown := func(endpoint string) bool { return slices.Contains(e.all, endpoint) }
	e.all = append(slices.DeleteFunc(slices.Clone(endpoints), isKnown), e.all...)
}

// Retain removes all endpoints except some, and except the endpoint that answered last.
func (e *Endpoints) Retain(endpoints []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	kept := slices.Concat(endpoints, e.all[:min(1, len(e.all))])
	e.all = slices.DeleteFunc(e.all, func(endpoint string) bool { return !slices.Contains(kept, endpoint) })
}

// Learn adds the client URLs that members advertise, as [Learn] does, in case no other endpoint answers.
func (e *Endpoints) Learn(advertised []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = Learn(e.all, advertised)
}

// Learn returns the known endpoints followed by the new ones among the client URLs that members advertise. A loopback
// address means another member on each host. It is added only if a known endpoint is a loopback address too, because
// then all members are on this host.
func Learn(known, advertised []string) []string {
	here := slices.ContainsFunc(known, OnLoopback)
	for _, endpoint := range advertised {
		if !slices.Contains(known, endpoint) && (here || !OnLoopback(endpoint)) {
			known = append(known, endpoint)
		}
	}
	return known
}

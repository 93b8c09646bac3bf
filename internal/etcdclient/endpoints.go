package etcdclient

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// Endpoints is a list of one cluster's endpoints, for writes and locks, which must reach only one member at a time. For other
// requests, use [AskAll] or [AskAny]. It is safe for concurrent use.
type Endpoints struct {
	mu  sync.Mutex
	all []string // the endpoint that answered most recently comes first
}

// NewEndpoints returns a list that initially tries the endpoints in the given order.
func NewEndpoints(endpoints []string) *Endpoints { return &Endpoints{all: slices.Clone(endpoints)} }

// FinalError wraps an error that every endpoint would return. It stops [Endpoints.Try] from trying further endpoints.
type FinalError struct{ Err error }

func (e FinalError) Error() string { return e.Err.Error() }

func (e FinalError) Unwrap() error { return e.Err }

// Try sends a request to one endpoint after another, until the request succeeds or the context ends. If the request
// returns a [FinalError], Try returns the wrapped error at once. If all attempts fail, Try returns their joined errors.
//
// The endpoints for which the command has already waited in vain come last.
func (e *Endpoints) Try(ctx context.Context, request func(endpoint string) error) error {
	var errs []error
	for _, endpoint := range silentLast(ctx, e.All()) {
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

func silentLast(ctx context.Context, endpoints []string) []string {
	var others, silent []string
	for _, endpoint := range endpoints {
		if isSilent(ctx, endpoint) {
			silent = append(silent, endpoint)
		} else {
			others = append(others, endpoint)
		}
	}
	return append(others, silent...)
}

// All returns the endpoints in the order in which they are tried.
func (e *Endpoints) All() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.all)
}

func (e *Endpoints) prefer(endpoint string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if i := slices.Index(e.all, endpoint); i > 0 {
		others := slices.Delete(e.all, i, i+1)
		e.all = slices.Insert(others, 0, endpoint)
	}
}

// Add inserts endpoints at the front of the list. It skips endpoints that are already in the list.
func (e *Endpoints) Add(endpoints []string) {
	e.mu.Lock()
	defer e.mu.Unlock()

	var added []string
	for _, endpoint := range endpoints {
		if !slices.Contains(e.all, endpoint) {
			added = append(added, endpoint)
		}
	}
	e.all = append(added, e.all...)
}

// Retain keeps only the given endpoints and the endpoint that answered most recently.
func (e *Endpoints) Retain(endpoints []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	kept := slices.Concat(endpoints, e.all[:min(1, len(e.all))])
	e.all = slices.DeleteFunc(e.all, func(endpoint string) bool { return !slices.Contains(kept, endpoint) })
}

// Learn appends the client URLs that members advertise, as fallbacks. The function [Learn] describes which URLs are skipped.
func (e *Endpoints) Learn(advertised []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = Learn(e.all, advertised)
}

// Learn appends the advertised client URLs to the known endpoints, without duplicates.
//
// It skips loopback URLs, because a loopback address reaches a different member on each host. If a known endpoint is a
// loopback URL too, all members are assumed to run on this host, and loopback URLs are appended.
func Learn(known, advertised []string) []string {
	allLocal := slices.ContainsFunc(known, OnLoopback)
	for _, endpoint := range advertised {
		if !slices.Contains(known, endpoint) && (allLocal || !OnLoopback(endpoint)) {
			known = append(known, endpoint)
		}
	}
	return known
}

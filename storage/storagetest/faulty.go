package storagetest

import (
	"context"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/etcdha/etcdha/storage"
)

// Op is a kind of operation that a [Faulty] store counts.
type Op string

// The operations of a store, and all of them together.
const (
	Any    Op = "any"
	Put    Op = "put"
	Open   Op = "open"
	List   Op = "list"
	Delete Op = "delete"
)

// Faulty is a store in which chosen operations fail; see [Faulty.On]. It passes all
// others to the store below. It is safe for concurrent use.
//
// To make each operation of a run fail in turn, do the run once without faults, and
// call Count for the number of operations.
type Faulty struct {
	below storage.Store

	mu     sync.Mutex
	counts map[Op]int
	plan   []planned
}

type planned struct {
	op    Op
	nth   int
	fault Fault
}

// NewFaulty returns a store that passes everything to s until On plans a fault.
func NewFaulty(s storage.Store) *Faulty {
	return &Faulty{below: s, counts: map[Op]int{}}
}

// On plans a fault for the nth operation of a kind, counted from 1, or for all if
// nth is 0. If several faults match an operation, the one planned first happens. On
// panics if the operation cannot have this fault.
func (f *Faulty) On(op Op, nth int, fault Fault) {
	if !fault.isFor(op) {
		panic(fmt.Sprintf("storagetest: %s cannot %s", op, fault.name))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.plan = append(f.plan, planned{op, nth, fault})
}

func (f Fault) isFor(op Op) bool {
	can := map[Op]bool{Put: f.put != nil, Open: f.open != nil, List: f.list != nil, Delete: f.remove != nil}
	canChange, canRead := can[Put] && can[Delete], can[Open] && can[List]
	can[Any] = canChange && canRead
	return can[op]
}

// Count returns how many operations of a kind there have been.
func (f *Faulty) Count(op Op) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts[op]
}

// next counts an operation and returns its fault.
func (f *Faulty) next(op Op) Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts[op]++
	f.counts[Any]++
	for _, p := range f.plan {
		isDue := p.nth == 0 || p.nth == f.counts[p.op]
		if (p.op == op || p.op == Any) && isDue {
			return p.fault
		}
	}
	return sound
}

// Put counts as one [Put].
func (f *Faulty) Put(ctx context.Context, key string, r io.Reader) error {
	return f.next(Put).put(ctx, f.below, key, r)
}

// Open counts as one [Open], however much is read.
func (f *Faulty) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	return f.next(Open).open(ctx, f.below, key)
}

// List counts as one [List], whether it is iterated or not.
func (f *Faulty) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return f.next(List).list(ctx, f.below, prefix)
}

// Delete counts as one [Delete].
func (f *Faulty) Delete(ctx context.Context, key string) error {
	return f.next(Delete).remove(ctx, f.below, key)
}

// String returns the URL of the store below.
func (f *Faulty) String() string { return f.below.String() }

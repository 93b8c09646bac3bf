package cronjobs

import (
	"context"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
)

// ballot is the election of a cluster. The test decides who is active.
type ballot struct {
	lock    chan struct{} // has room for one
	mu      sync.Mutex
	wanted  string
	lost    bool // the holder could not renew the lock any more
	changed chan struct{}
	since   time.Time // of why; a nil why means that all can take part
	why     error
}

func (w *world) ballot(cluster string) *ballot {
	b := &ballot{lock: make(chan struct{}, 1), changed: make(chan struct{})}
	w.ballots[cluster] = b
	return b
}

// give makes an instance the active one after the current one has stopped.
func (b *ballot) give(instance string) { b.want(instance, false) }

// lose makes an instance the active one when the lease of the current one is over. The context of the current one ends
// before that, but its work may not have stopped.
func (b *ballot) lose(instance string) { b.want(instance, true) }

func (b *ballot) want(instance string, lost bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.wanted, b.lost = instance, lost
	close(b.changed)
	b.changed = make(chan struct{})
}

func (b *ballot) look() (string, chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.wanted, b.changed
}

func (b *ballot) isLost() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lost
}

const (
	// leaseLeft is how long the lock of a killed instance stays.
	leaseLeft = election.DefaultLeaseDuration
	// termLeft is the time between the end of a term and the end of a lease that is not renewed.
	termLeft = election.DefaultLeaseDuration - election.DefaultRenewDeadline
)

type voter struct {
	*ballot
	node  *node
	taken func(string)
}

// fails makes the election return an error from now on; nil ends that.
func (b *ballot) fails(why error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.since, b.why = time.Now(), why
}

func (v *voter) Trouble() (since time.Time, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.since, v.why
}

func (v *voter) Active() string {
	wanted, _ := v.look()
	return wanted
}

func (v *voter) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	for ctx.Err() == nil {
		wanted, changed := v.look()
		if wanted != v.node.name {
			if wanted != "" {
				v.taken(wanted)
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		select {
		case v.lock <- struct{}{}:
			leave := sync.OnceFunc(func() { <-v.lock })
			v.term(ctx, lead, leave)
			leave()
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// term runs a term until another instance is wanted. The lock is released when lead has returned or, if the lock is lost, when
// the lease is over.
func (v *voter) term(ctx context.Context, lead func(context.Context, election.Term), leave func()) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	go func() {
		for ctx.Err() == nil {
			wanted, changed := v.look()
			if wanted != v.node.name {
				cancel()
				if v.isLost() {
					time.AfterFunc(termLeft, leave)
				}
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()

	lead(ctx, election.Term{MayAct: ctx.Err})
	if v.node.killed() {
		time.Sleep(leaseLeft)
	}
}

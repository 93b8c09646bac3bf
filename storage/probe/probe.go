// Package probe tests on a real store everything that backups need from it. Some
// servers report success for operations that they did not do.
//
// A run writes only below a prefix of its own, which no catalog reads, and
// removes the objects at the end as far as the store allows.
package probe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"path"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

const (
	// writers create one object at the same time: as many as an election could have.
	writers = 16

	// trips is the number of small objects that are put and read back in turn.
	trips = 5

	// bulk is the size of a large object in bytes, several parts of an upload.
	bulk = 32 << 20
)

// Options of a run.
type Options struct {
	Now    func() time.Time
	Random io.Reader               // for a unique prefix
	Found  func(f storage.Finding) // called for each finding as soon as it is known
}

// Run tests a store. It returns an error if the store does not respond. If the
// store lacks an ability, that is a finding and not an error.
func Run(ctx context.Context, s storage.Store, o Options) error {
	var name [8]byte
	if _, err := io.ReadFull(o.Random, name[:]); err != nil {
		return fmt.Errorf("read random bytes: %w", err)
	}
	p := &prober{Options: o, store: s, prefix: storage.ProbePrefix + fmt.Sprintf("%x", name)}
	err := p.run(ctx)
	if errors.Is(err, storage.ErrUnavailable) {
		return err
	}
	// Clean up even after an interrupt: nothing else removes these objects soon.
	return errors.Join(err, p.cleanUp(context.WithoutCancel(ctx)))
}

type prober struct {
	Options
	store  storage.Store
	prefix string
	stays  bool // the credentials do not allow to delete the objects

	unconditional bool // the store reported that conditional puts do not work
}

// step is one test. It returns an [optional] error for an ability that is not required.
type step struct {
	name string
	try  func(context.Context) (string, error)
}

// optional is the error of a missing ability that not everybody needs.
type optional struct{ error }

func (p *prober) run(ctx context.Context) error {
	for _, err := range p.store.List(ctx, p.prefix) {
		if err != nil {
			return err
		}
	}
	if own, ok := p.store.(storage.Prober); ok {
		for _, f := range own.Probe(ctx, path.Join(p.prefix, "own")) { // its findings explain later failures
			p.Found(f)
			p.unconditional = p.unconditional || f.Name == "conditional put" && f.Err != nil
		}
	}
	for _, step := range []step{
		{"round trip", p.roundTrip},
		{"create race", p.race},
		{"listing", p.listing},
		{"removal", p.removal},
		{"throughput", p.throughput}, // last, because the object is large, and earlier findings may skip it
	} {
		if err := p.take(ctx, step); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (p *prober) take(ctx context.Context, step step) error {
	start := p.Now()
	detail, err := step.try(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	f := storage.Finding{Name: step.name, Asked: true, Detail: detail, Err: err, Took: p.Now().Sub(start)}
	if reason, ok := errors.AsType[optional](err); ok {
		f.Asked, f.Err = false, reason.error
	} else if errors.Is(err, storage.ErrUnavailable) {
		return fmt.Errorf("%s: %w", step.name, err)
	}
	p.Found(f)
	return nil
}

// roundTrip puts small objects and reads them back.
func (p *prober) roundTrip(ctx context.Context) (string, error) {
	start := p.Now()
	for i := range trips {
		key := p.trip(i)
		if err := p.store.Put(ctx, key, bytes.NewReader([]byte(key))); err != nil {
			return "", err
		}
		if err := p.holds(ctx, key, []byte(key)); err != nil {
			return "", err
		}
	}
	each := p.Now().Sub(start) / trips
	return fmt.Sprintf("a small object was written and read back in %v", each.Round(time.Millisecond)), nil
}

// trip returns the key of the ith object of the round trip. The content is the same text.
func (p *prober) trip(i int) string { return path.Join(p.prefix, fmt.Sprintf("trip-%d", i)) }

func (p *prober) holds(ctx context.Context, key string, want []byte) error {
	r, err := p.store.Open(ctx, key)
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(io.LimitReader(r, int64(len(want))+1))
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("%s was read back with different content (%d bytes)", key, len(got))
	}
	return err
}

// race lets many writers create one object. Exactly one must succeed, and the
// object must have its content.
func (p *prober) race(ctx context.Context) (string, error) {
	if p.unconditional { // the writers would replace each other's object, and any result would be chance
		return "", optional{errors.New("skipped, because this check needs conditional writes")}
	}
	key := path.Join(p.prefix, "race")
	errs := make([]error, writers)
	var racing sync.WaitGroup
	start := make(chan struct{})
	for i := range writers {
		racing.Go(func() {
			defer fail.Catch(&errs[i])
			<-start
			errs[i] = p.store.Put(ctx, key, bytes.NewReader(content(i)))
		})
	}
	close(start)
	racing.Wait()
	winner := -1
	for i, err := range errs {
		switch {
		case err == nil && winner >= 0:
			return "", errors.New("two writers created the same object: backups could overwrite each other")
		case err == nil:
			winner = i
		case !errors.Is(err, storage.ErrExist):
			return "", err
		}
	}
	if winner < 0 {
		return "", errors.New("several writers tried to create one test object, and all of them failed")
	}
	return fmt.Sprintf("exactly one of %d concurrent writers succeeded, as expected", writers), p.holds(ctx, key, content(winner))
}

func content(i int) []byte { return fmt.Appendf(nil, "writer %d", i) }

// listing puts objects and checks that each is listed at once.
func (p *prober) listing(ctx context.Context) (string, error) {
	for i := range trips {
		key := path.Join(p.prefix, fmt.Sprintf("list-%d", i))
		if err := p.store.Put(ctx, key, bytes.NewReader(content(i))); err != nil {
			return "", err
		}
		listed := false
		for o, err := range p.store.List(ctx, p.prefix+"/list-") {
			if err != nil {
				return "", err
			}
			listed = listed || o.Key == key && o.Size == int64(len(content(i)))
		}
		if !listed {
			return "", fmt.Errorf("%s is not listed after it was written", key)
		}
	}
	return "an object is listed as soon as it exists", nil
}

// throughput measures a large object of incompressible bytes in both directions.
func (p *prober) throughput(ctx context.Context) (string, error) {
	if err := p.unlocked(ctx); err != nil {
		return "", err
	}
	data := make([]byte, bulk)
	_, _ = mathrand.NewChaCha8([32]byte{1}).Read(data) // never fails
	key := path.Join(p.prefix, "bulk")
	start := p.Now()
	if err := p.store.Put(ctx, key, sized{bytes.NewReader(data)}); err != nil {
		return "", err
	}
	put := p.Now()
	if err := p.holds(ctx, key, data); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s up, %s down", rate(put.Sub(start)), rate(p.Now().Sub(put))), nil
}

// unlocked returns an error if the store locks objects: a large useless object
// would stay there.
func (p *prober) unlocked(ctx context.Context) error {
	locker, ok := p.store.(storage.Locker)
	if !ok {
		return nil
	}
	switch lock, err := locker.Lock(ctx, p.trip(1)); {
	case errors.Is(err, storage.ErrNotExist): // the round trip says why
		return nil
	case err != nil:
		return err
	case lock != "":
		return optional{fmt.Errorf("skipped, because objects are locked (%s), so %d MiB of test data would stay in the store",
			lock, bulk>>20)}
	}
	return nil
}

type sized struct{ *bytes.Reader }

func (s sized) MaxSize() int64 { return s.Size() }

func rate(took time.Duration) string {
	return fmt.Sprintf("%.0f MiB/s", bulk/(1<<20)/max(took.Seconds(), 1e-3))
}

// removal tests what prune needs. A writer need not have the right to delete.
func (p *prober) removal(ctx context.Context) (string, error) {
	key := p.trip(0)
	err := p.store.Delete(ctx, key)
	if errors.Is(err, storage.ErrLocked) {
		if denied := p.deleteUnlocked(ctx); errors.Is(denied, storage.ErrUnavailable) {
			return "", p.refused(ctx, key, denied)
		}
		return fmt.Sprintf("refused, as expected: %v", err), nil
	}
	if errors.Is(err, storage.ErrUnavailable) {
		return "", p.refused(ctx, key, err)
	}
	if err != nil {
		return "", err
	}
	if r, err := p.store.Open(ctx, key); !errors.Is(err, storage.ErrNotExist) {
		if err == nil {
			r.Close()
			return "", fmt.Errorf("%s was deleted but can still be opened", key)
		}
		return "", fmt.Errorf("cannot confirm that %s is gone after deleting it: %w", key, err)
	}
	return "a deleted object can no longer be read", nil
}

// deleteUnlocked tries the right to delete, of which a lock says nothing. A batch reaches the server even for a missing key. The own
// tests of other stores may have left objects without a lock.
func (p *prober) deleteUnlocked(ctx context.Context) error {
	if batch, ok := p.store.(storage.BatchDeleter); ok {
		return batch.DeleteAll(ctx, []string{path.Join(p.prefix, "missing")})
	}
	return p.deleteBelow(ctx, path.Join(p.prefix, "own"))
}

// refused tells missing rights from a store that no longer responds: with missing
// rights, the object can still be read.
func (p *prober) refused(ctx context.Context, key string, why error) error {
	if p.holds(ctx, key, []byte(key)) != nil {
		return why
	}
	p.stays = true
	return optional{fmt.Errorf("these credentials cannot delete objects, which is fine if they are only used to save backups: %w", why)}
}

func (p *prober) cleanUp(ctx context.Context) error {
	if p.stays {
		return nil
	}
	if err := p.deleteBelow(ctx, p.prefix); err != nil {
		return fmt.Errorf("cannot remove the test objects under %s: %w", p.prefix, err)
	}
	return nil
}

// deleteBelow deletes the objects of a directory that are not locked.
func (p *prober) deleteBelow(ctx context.Context, dir string) error {
	for o, err := range p.store.List(ctx, dir+"/") {
		if err == nil {
			err = p.store.Delete(ctx, o.Key)
		}
		if err != nil && !errors.Is(err, storage.ErrLocked) {
			return err
		}
	}
	return nil
}

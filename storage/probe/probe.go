// Package probe tests whether a real store supports everything that backups need. Some servers report success for
// operations that they did not perform.
//
// Each run writes only below a unique prefix, which backup catalogs ignore. It removes its objects at the end if the
// store allows it.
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
	// writers is the number of goroutines that race to create the same object. That many instances of etcdha could compete in a
	// leader election.
	writers = 16

	// smallObjects is the number of objects with which the round trip and the listing are each tested.
	smallObjects = 5

	// bulkSize is the size in bytes of the largest object that measures throughput. It is uploaded in several parts.
	bulkSize = 32 << 20

	// growth is the factor between the sizes of two successive objects that measure throughput.
	growth = 8

	// transferTime is the longest that the next of these objects may be expected to take.
	transferTime = 20 * time.Second
)

// Options configures [Run].
type Options struct {
	Now    func() time.Time
	Random io.Reader               // used to generate a unique key prefix
	Found  func(f storage.Finding) // called for each finding as soon as it is known
}

// Run tests a store. It returns an error if the store does not respond. A missing feature is reported as a finding, not
// as an error.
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
	store        storage.Store
	prefix       string
	cannotDelete bool // the credentials are not allowed to delete objects

	unconditional bool // the store reported that conditional puts do not work
}

// step is one test of the store. It returns an [optionalError] if a feature is missing but not required.
type step struct {
	name string
	try  func(context.Context) (string, error)
}

// optionalError reports a missing feature that not every user needs.
type optionalError struct{ error }

func (p *prober) run(ctx context.Context) error {
	// Fail early if the store cannot be listed.
	for _, err := range p.store.List(ctx, p.prefix) {
		if err != nil {
			return err
		}
	}

	// Run the store's self-tests first, because their findings explain later failures.
	if own, ok := p.store.(storage.Prober); ok {
		for _, f := range own.Probe(ctx, path.Join(p.prefix, "own")) {
			p.Found(f)
			p.unconditional = p.unconditional || f.Name == "conditional put" && f.Err != nil
		}
	}

	for _, step := range []step{
		{"round trip", p.checkRoundTrip},
		{"create race", p.checkRace},
		{"listing", p.checkListing},
		{"removal", p.checkRemoval},
		// The throughput test writes a large object. It comes last, because the results of the earlier tests decide whether
		// it is skipped.
		{"throughput", p.measureThroughput},
	} {
		if err := p.runStep(ctx, step); err != nil {
			return err
		}
	}

	return ctx.Err()
}

func (p *prober) runStep(ctx context.Context, step step) error {
	start := p.Now()
	detail, err := step.try(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	f := storage.Finding{Name: step.name, Asked: true, Detail: detail, Err: err, Took: p.Now().Sub(start)}
	if reason, ok := errors.AsType[optionalError](err); ok {
		f.Asked = false
		f.Err = reason.error
	} else if errors.Is(err, storage.ErrUnavailable) {
		return fmt.Errorf("%s: %w", step.name, err)
	}

	p.Found(f)
	return nil
}

// checkRoundTrip puts small objects and reads them back. It times the first one, which has the store to itself.
func (p *prober) checkRoundTrip(ctx context.Context) (string, error) {
	start := p.Now()
	if err := p.putAndRead(ctx, p.roundTripKey(0)); err != nil {
		return "", err
	}
	took := p.Now().Sub(start)

	if err := fail.Together(smallObjects-1, func(i int) error { return p.putAndRead(ctx, p.roundTripKey(1+i)) }); err != nil {
		return "", err
	}
	return fmt.Sprintf("a small object was written and read back in %v", took.Round(time.Millisecond)), nil
}

func (p *prober) putAndRead(ctx context.Context, key string) error {
	if err := p.store.Put(ctx, key, bytes.NewReader([]byte(key))); err != nil {
		return err
	}
	return p.checkContent(ctx, key, []byte(key))
}

// roundTripKey returns the key of the i-th object of the round-trip test. The key is also the object's content.
func (p *prober) roundTripKey(i int) string { return path.Join(p.prefix, fmt.Sprintf("trip-%d", i)) }

func (p *prober) checkContent(ctx context.Context, key string, want []byte) error {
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

// checkRace lets many writers create the same object concurrently. Exactly one writer must succeed, and the object must
// have that writer's content.
func (p *prober) checkRace(ctx context.Context) (string, error) {
	// Without conditional writes, the writers would overwrite each other, and the result would be random.
	if p.unconditional {
		return "", optionalError{errors.New("skipped, because this check needs conditional writes")}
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

	return fmt.Sprintf("exactly one of %d concurrent writers succeeded, as expected", writers), p.checkContent(ctx, key, content(winner))
}

func content(i int) []byte { return fmt.Appendf(nil, "writer %d", i) }

// checkListing writes objects and checks that each object is listed immediately.
func (p *prober) checkListing(ctx context.Context) (string, error) {
	if err := fail.Together(smallObjects, func(i int) error { return p.putAndList(ctx, i) }); err != nil {
		return "", err
	}
	return "an object is listed as soon as it exists", nil
}

func (p *prober) putAndList(ctx context.Context, i int) error {
	key := path.Join(p.prefix, fmt.Sprintf("list-%d", i))
	if err := p.store.Put(ctx, key, bytes.NewReader(content(i))); err != nil {
		return err
	}

	listed := false
	for o, err := range p.store.List(ctx, p.prefix+"/list-") {
		if err != nil {
			return err
		}
		listed = listed || o.Key == key && o.Size == int64(len(content(i)))
	}
	if !listed {
		return fmt.Errorf("%s is not listed after it was written", key)
	}
	return nil
}

// measureThroughput measures the upload and download speed with incompressible objects. They grow for as long as the store
// is fast enough.
func (p *prober) measureThroughput(ctx context.Context) (string, error) {
	if err := p.requireUnlocked(ctx); err != nil {
		return "", err
	}

	data := make([]byte, bulkSize)
	_, _ = mathrand.NewChaCha8([32]byte{1}).Read(data) // never fails

	for size := bulkSize / (growth * growth); ; size *= growth {
		key := path.Join(p.prefix, fmt.Sprint("bulk-", size))

		start := p.Now()
		if err := p.store.Put(ctx, key, sized{bytes.NewReader(data[:size])}); err != nil {
			return "", err
		}

		put := p.Now()
		if err := p.checkContent(ctx, key, data[:size]); err != nil {
			return "", err
		}

		end := p.Now()
		if size == bulkSize || end.Sub(start)*growth > transferTime {
			return fmt.Sprintf("%s up, %s down", rate(size, put.Sub(start)), rate(size, end.Sub(put))), nil
		}
	}
}

// requireUnlocked returns an error if the store locks objects. A large test object could not be deleted from such a store.
func (p *prober) requireUnlocked(ctx context.Context) error {
	locker, ok := p.store.(storage.Locker)
	if !ok {
		return nil
	}

	switch lock, err := locker.Lock(ctx, p.roundTripKey(1)); {
	case errors.Is(err, storage.ErrNotExist): // the round-trip test has already reported this failure
		return nil
	case err != nil:
		return err
	case lock != "":
		return optionalError{fmt.Errorf("skipped, because objects are locked (%s), so %d MiB of test data would stay in the store",
			lock, bulkSize>>20)}
	}
	return nil
}

type sized struct{ *bytes.Reader }

func (s sized) MaxSize() int64 { return s.Size() }

func rate(size int, took time.Duration) string {
	kib := float64(size>>10) / max(took.Seconds(), 1e-3)
	if kib < 1<<10 {
		return fmt.Sprintf("%.0f KiB/s", kib)
	}
	return fmt.Sprintf("%.0f MiB/s", kib/(1<<10))
}

// checkRemoval tests whether objects can be deleted, which pruning requires. A missing permission is not fatal, because
// saving backups does not need it.
func (p *prober) checkRemoval(ctx context.Context) (string, error) {
	key := p.roundTripKey(0)
	err := p.store.Delete(ctx, key)
	if errors.Is(err, storage.ErrLocked) {
		if denied := p.deleteUnlocked(ctx); errors.Is(denied, storage.ErrUnavailable) {
			return "", p.explainDeleteError(ctx, key, denied)
		}
		return fmt.Sprintf("refused, as expected: %v", err), nil
	}
	if errors.Is(err, storage.ErrUnavailable) {
		return "", p.explainDeleteError(ctx, key, err)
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

// deleteUnlocked tests whether the credentials may delete objects in a store that locks objects. A locked object is useless for
// this test, because deleting it fails with or without the permission.
//
// If the store supports batch deletion, deleteUnlocked sends a batch request for an object that does not exist. The request
// still reaches the server, which checks the permission.
//
// In other stores, deleteUnlocked deletes the objects that the store's self-tests have written, because some of them may be
// unlocked.
func (p *prober) deleteUnlocked(ctx context.Context) error {
	if batch, ok := p.store.(storage.BatchDeleter); ok {
		return batch.DeleteAll(ctx, []string{path.Join(p.prefix, "missing")})
	}
	return p.deleteBelow(ctx, path.Join(p.prefix, "own"))
}

// explainDeleteError distinguishes a missing permission from a store that no longer responds. If the object can still
// be read, only the permission is missing.
func (p *prober) explainDeleteError(ctx context.Context, key string, deleteErr error) error {
	if p.checkContent(ctx, key, []byte(key)) != nil {
		return deleteErr
	}
	p.cannotDelete = true
	return optionalError{fmt.Errorf("these credentials cannot delete objects, which is fine if they are only used to save backups: %w",
		deleteErr)}
}

func (p *prober) cleanUp(ctx context.Context) error {
	if p.cannotDelete {
		return nil
	}

	if err := p.deleteBelow(ctx, p.prefix); err != nil {
		return fmt.Errorf("cannot remove the test objects under %s: %w", p.prefix, err)
	}
	return nil
}

// deleteBelow deletes all unlocked objects below dir.
func (p *prober) deleteBelow(ctx context.Context, dir string) error {
	var keys []string
	for o, err := range p.store.List(ctx, dir+"/") {
		if err != nil {
			return err
		}
		keys = append(keys, o.Key)
	}

	return fail.Together(len(keys), func(i int) error {
		if err := p.store.Delete(ctx, keys[i]); !errors.Is(err, storage.ErrLocked) {
			return err
		}
		return nil
	})
}

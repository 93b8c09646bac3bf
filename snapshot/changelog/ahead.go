package changelog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/seal"
)

// maxAhead is the size in bytes up to which an object is fetched before its turn.
const maxAhead = 1 << 20

// readAhead yields objects in order. It fetches the next small ones meanwhile, which hides the round trips of a remote store.
// If a fetch fails, the object has no content, and its reader tries again.
func (l *Log) readAhead(ctx context.Context, objects []*object) iter.Seq[*object] {
	return func(yield func(*object) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		fetches := make([]fail.Group, len(objects))
		next := 1
		for i, o := range objects {
			for ; next < min(len(objects), i+parallelReads); next++ {
				if later := objects[next]; later.Size <= maxAhead {
					fetches[next].Go(func() { l.fetch(ctx, later) })
				}
			}
			fetches[i].Wait()
			if !yield(o) {
				return
			}
			o.content = nil
		}
	}
}

func (l *Log) fetch(ctx context.Context, o *object) {
	r, err := l.Store.Open(ctx, o.key)
	if err != nil {
		return
	}
	defer r.Close()
	if content, err := io.ReadAll(io.LimitReader(r, maxAhead+1)); err == nil {
		o.content = content
	}
}

const (
	// batchSize is how many plain bytes one goroutine opens at least. Most segments are too small to be worth their own.
	batchSize = 1 << 20
	// batchesAhead keeps some processors busy, and limits the memory.
	batchesAhead = 3
)

// batch is some segments that are opened together.
type batch struct {
	sealed []sealedSegment
	size   int64

	opening fail.Group
	opened  []*Segment
	err     error // of the segment after those
}

type sealedSegment struct {
	*Header
	key  string // of its object
	body []byte
}

// openAll calls each for the segments of a walk, in order. It opens the next ones on other processors meanwhile: the key
// exchange of age takes longer than everything else that is done with a small segment.
func (l *Log) openAll(ctx context.Context, from Position, each func(*Segment) error, walk func(context.Context, visitor) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan *batch, batchesAhead)
	var walkErr error
	go func() {
		defer close(batches)
		defer fail.Catch(&walkErr)
		walkErr = l.sendBatches(ctx, from, walk, batches)
	}()
	for b := range batches {
		b.opening.Wait()
		for _, s := range b.opened {
			if err := each(s); err != nil {
				return err
			}
		}
		if b.err != nil {
			return b.err
		}
	}
	return walkErr
}

// sendBatches collects the segments of a walk, and starts to open each batch that it sends.
func (l *Log) sendBatches(ctx context.Context, from Position, walk func(context.Context, visitor) error, batches chan<- *batch) error {
	next := new(batch)
	send := func() error {
		b := next
		next = new(batch)
		b.opening.Go(func() { l.openBatch(b, from.revision) })
		select {
		case batches <- b:
			return ctx.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	err := walk(ctx, func(in *object, h *Header, sealed io.Reader) error {
		if h.Last < from.revision {
			return nil
		}
		body := bytes.NewBuffer(make([]byte, 0, min(h.Stored.Size, batchSize)+bytes.MinRead))
		if _, err := body.ReadFrom(sealed); err != nil {
			return err
		}
		next.sealed, next.size = append(next.sealed, sealedSegment{h, in.key, body.Bytes()}), next.size+max(h.Size, h.Stored.Size)
		if next.size < batchSize {
			return nil
		}
		return send()
	})
	return cmp.Or(send(), err) // the segments before an error are good
}

// openBatch stops at the first error. The reader has the revision base.
func (l *Log) openBatch(b *batch, base int64) {
	defer func() { b.sealed = nil }()
	for _, sealed := range b.sealed {
		var s *Segment
		err := l.checkSignature(sealed.Header)
		otherKeys := err != nil
		if err == nil {
			s, err = l.open(sealed.Header, bytes.NewReader(sealed.body))
			otherKeys = errors.Is(err, seal.ErrNoIdentity)
		}
		switch {
		case err == nil:
			b.opened = append(b.opened, s)
		case otherKeys && sealed.Last == base:
		default:
			b.err = l.inObject(sealed.key, err)
			return
		}
	}
}

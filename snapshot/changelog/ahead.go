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

// maxAhead is the size in bytes of the largest object that is prefetched.
const maxAhead = 1 << 20

// readAhead yields the objects in order, and prefetches upcoming small objects to hide the latency of a remote store.
// If a prefetch fails, the object's content stays nil, and the caller reads the object from the store.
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
	// batchSize is the minimum number of plaintext bytes that one goroutine decrypts and decompresses. Most segments
	// are too small to be worth a goroutine each.
	batchSize = 1 << 20

	// batchesAhead is how many batches may wait for the reader. The value keeps several processors busy, but limits memory use.
	batchesAhead = 3
)

// batch is a group of segments that one goroutine decrypts and decompresses.
type batch struct {
	sealed []sealedSegment
	size   int64

	opening fail.Group
	opened  []*Segment
	err     error // error of the first segment that could not be opened
}

type sealedSegment struct {
	*Header
	key  string // key of the store object that holds the segment
	body []byte
}

// openAll opens the segments that walk visits, and passes them to the callback in order. It opens upcoming segments in
// parallel, because age's key exchange takes longer than all other work on a small segment.
func (l *Log) openAll(
	ctx context.Context, from Position, each func(*Segment) error, walk func(context.Context, visitor) error,
) (err error) {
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

// sendBatches groups the segments that walk visits into batches. It starts opening each batch in the background, and
// sends the batch to the channel.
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
		next.sealed = append(next.sealed, sealedSegment{h, in.key, body.Bytes()})
		next.size += max(h.Size, h.Stored.Size)

		if next.size < batchSize {
			return nil
		}
		return send()
	})

	// Send the last batch even if the walk failed: the segments before the error are valid.
	return cmp.Or(send(), err)
}

// openBatch verifies, decrypts and decompresses the segments of b, and stops at the first error. base is the revision that
// the reader already has. The reader does not need a segment that ends exactly at base. So if the available keys cannot
// verify or decrypt such a segment, openBatch skips it without an error.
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

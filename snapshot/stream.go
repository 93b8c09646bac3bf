package snapshot

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// writeSize is the size of the write buffer, equal to two stream messages. With such a small buffer, the data is still in the CPU
// cache when it is hashed and written. This takes a fifth less time than with a 1 MiB buffer.
const writeSize = 64 << 10

// DefaultStallTimeout is how long a stream may make no progress. A member sends pages as
// fast as its disk reads them, so a minute without data is not just a slow disk.
const DefaultStallTimeout = time.Minute

// ErrStalled means that a member sent no snapshot data for the duration of the stall timeout. Empty messages are not data.
var ErrStalled = errors.New("the snapshot stream has stalled")

// streamSummary holds the digest and size of a complete snapshot stream.
type streamSummary struct {
	digest [sha256.Size]byte // the SHA-256 of the db, equal to the trailer
	size   int64             // in bytes, including the trailer
}

// receive writes the member's snapshot stream to w, unchanged, and compares its SHA-256 with the trailer. gRPC receives
// further messages in the background while w is being written.
func receive(ctx context.Context, m *Member, w io.Writer, stall time.Duration, progress func(done, total int64)) (*streamSummary, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(stall, func() { cancel(ErrStalled) })
	defer watchdog.Stop()

	stream, err := m.maintenance().Snapshot(ctx, &pb.SnapshotRequest{}, decodeInPlace)
	if err != nil {
		return nil, streamError(ctx, m, err)
	}

	sum := newStreamHasher()
	out := &streamSummary{}
	writer := bufio.NewWriterSize(io.MultiWriter(sum, w), writeSize)
	var announced int64 // the total size according to the first message
	for {
		blob := new(blob)
		err := stream.RecvMsg(blob)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, streamError(ctx, m, err)
		}
		n := blob.size()
		if n == 0 {
			continue
		}

		watchdog.Stop() // a slow local disk is not a stalled stream
		if err := blob.writeTo(writer); err != nil {
			return nil, err
		}
		watchdog.Reset(stall)

		if out.size == 0 {
			announced = n + blob.remaining + sha256.Size
		}
		out.size += n
		if out.size > announced {
			return nil, fail.Verificationf("the stream is longer than the %d bytes that the member announced", announced)
		}
		progress(out.size, out.size+blob.remaining)
	}

	if err := writer.Flush(); err != nil {
		return nil, err
	}
	out.digest = sum.digest()
	return out, sum.check(out.size)
}

// streamError returns the error for a failed stream. If ctx is done, the context's cause takes precedence over etcd's error.
func streamError(ctx context.Context, m *Member, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	} else {
		err = etcdclient.Explain(m.Endpoint, err)
	}
	return fmt.Errorf("snapshot of %s: %w", m, err)
}

// check compares the digest that the member sent with the computed digest.
func (t *streamHasher) check(size int64) error {
	computed := t.digest()
	if size%dbPageMultiple != sha256.Size {
		return fail.Verificationf("the stream was cut off after %d bytes, without a digest", size)
	}
	if !bytes.Equal(t.last, computed[:]) {
		return fail.Verificationf("SHA-256 of the stream is %x, but the member sent %x", computed, t.last)
	}
	return nil
}

// dbPageMultiple is a divisor of every db page size, and therefore of every db size. If dividing the size of a snapshot
// stream by this value leaves the remainder [dbfile.DigestSize], the stream ends with a SHA-256 trailer.
const dbPageMultiple = 512

// streamHasher computes the SHA-256 of a snapshot stream, excluding the last 32 bytes, which are the digest trailer.
type streamHasher struct {
	sum  hash.Hash
	last []byte
}

func newStreamHasher() *streamHasher { return &streamHasher{sum: sha256.New()} }

func (t *streamHasher) Write(p []byte) (int, error) {
	// The last 32 bytes seen so far may turn out to be the trailer. Count the bytes before them, which can be hashed now.
	before := max(0, len(t.last)+len(p)-sha256.Size)
	old := min(before, len(t.last))
	_, _ = t.sum.Write(t.last[:old]) // a hash never fails
	_, _ = t.sum.Write(p[:before-old])
	t.last = append(t.last[:copy(t.last, t.last[old:])], p[before-old:]...)
	return len(p), nil
}

func (t *streamHasher) digest() [sha256.Size]byte { return [sha256.Size]byte(t.sum.Sum(nil)) }

package snapshot

import (
	"context"
	"crypto/sha256"
	"io"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// A db keeps its free pages until it is defragmented, and they still hold old values. A backup stores zeros in their place, which
// compress to almost nothing. The result is still a snapshot, with a digest trailer of its own:
//
//	spool -> pages and records -> the free pages are known, and the spool returns zeros for them
//	    -> at the same time: the uploads, the new SHA-256, and the usual checks
//	    -> compare both checks -> new trailer -> the uploads end

// minFreeShare is the share of free pages from which they are stored as zeros. Finding them delays the uploads, and a stream needs a
// second SHA-256.
const minFreeShare = 0.1

// zeroesFreePages reports whether the save stores zeros in place of the free pages. File and Out get etcd's own bytes. So does an
// emergency backup, because a salvage can find lost records in its free pages.
func (s *save) zeroesFreePages() bool {
	if s.File != "" || s.Out != nil || s.Emergency {
		return false
	}

	if s.Seal.Format().Compression == seal.None { // zeros would save no space
		return false
	}

	size := s.Member.Status.DbSize
	inUse := s.Member.Status.DbSizeInUse // 0 if the member does not report it
	return inUse > 0 && float64(size-inUse) >= minFreeShare*float64(size)
}

// uploadZeroed is like [save.upload] for a spool that already holds the whole db. The uploads and the callback read the db with zeros in
// its free pages. The callback must call [save.verify].
//
// s.checksum must cover the whole spool. uploadZeroed replaces it by the checksum of the stored snapshot.
func (s *save) uploadZeroed(ctx context.Context, verify func(context.Context) error) (*sync.WaitGroup, error) {
	original, err := verifyContent(ctx, s.spool, s.received.size, s.Now)
	if err != nil {
		return nil, err
	}
	if err := original.Checks.Err(); err != nil {
		return nil, err
	}

	// A copy of the db file has no trailer yet.
	trailer := s.received.digest[:s.spool.Size()-original.Report.TotalSize]
	if err := s.spool.zeroFreePages(original.Report); err != nil {
		return nil, err
	}

	return s.upload(ctx, func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() (err error) {
			defer fail.Catch(&err)
			return s.digestZeroed(ctx, original.Report, slices.Clone(trailer))
		})
		group.Go(func() (err error) {
			defer fail.Catch(&err)
			return verify(ctx)
		})
		if err := group.Wait(); err != nil {
			return err
		}

		// A zeroed page inside a large value passes all other checks.
		if before, after := original.Report, s.verified.Report; before.Hash != after.Hash || before.HashKV != after.HashKV {
			return fail.WithHint(fail.Verificationf("the db has different records after its free pages were filled with zeros"),
				"%s", changedSpoolHint)
		}

		s.verified.Checks.noteZeroed()
		_, err := io.MultiWriter(s.checksum, s.spool).Write(s.received.digest[:])
		return err
	})
}

// digestZeroed computes the SHA-256 and the checksum of the db with zeros in its free pages.
//
// A new digest would cover up a change of the spool after it was filled, or after it was checked. The same pass therefore compares the
// original bytes, followed by the spool's removed trailer, with the original checksum.
func (s *save) digestZeroed(ctx context.Context, pages *dbfile.Report, trailer []byte) error {
	const chunkSize = 256 << 10 // fits into the CPU cache

	want := s.checksum.Sum64()
	original := xxhash.New()
	digest := sha256.New()
	zeroed := io.MultiWriter(digest, s.startChecksum())
	buffer := make([]byte, chunkSize)

	for off := int64(0); off < pages.TotalSize; off += chunkSize {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		chunk := buffer[:min(chunkSize, pages.TotalSize-off)]
		if _, err := s.spool.f.ReadAt(chunk, off); err != nil {
			return err
		}

		_, _ = original.Write(chunk) // writing to a hash never fails
		pages.ZeroFreePages(chunk, off)
		_, _ = zeroed.Write(chunk)
	}

	_, _ = original.Write(trailer)
	if original.Sum64() != want {
		return fail.WithHint(fail.Verificationf("the temporary file differs from the snapshot that was taken"), "%s", changedSpoolHint)
	}

	digest.Sum(s.received.digest[:0])
	return nil
}

// noteZeroed adds to the check of the structure that the free pages are stored as zeros.
func (c Checks) noteZeroed() {
	for i := range c {
		if c[i].Name == RungStructure {
			c[i].Detail += " and stored as zeros"
		}
	}
}

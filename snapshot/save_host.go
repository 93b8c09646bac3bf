package snapshot

import (
	"context"
	"fmt"
	"sync"
)

// take fills the spool with a verified snapshot, and returns a WaitGroup for the uploads that read from the spool. It
// copies the db file if the member is on this host. If the copy fails or cannot be verified, it falls back to
// streaming.
func (s *save) take(ctx context.Context) (*sync.WaitGroup, error) {
	if s.Member.file != "" {
		return s.upload(ctx, s.readFile)
	}
	from := s.Member.onHost
	if from == nil {
		return s.takeStream(ctx)
	}

	s.Log.Info("copying the db file from this host", "member", s.Member.String(), "file", from.DB)
	uploads, err := s.takeCopy(ctx)
	if err == nil || from.required || ctx.Err() != nil {
		return uploads, err
	}
	if s.hasNoDestination() {
		return nil, s.storeErrors()
	}

	s.Log.Warn("stopped copying the db file, so the snapshot will be requested from the member over the etcd API instead",
		"member", s.Member.String(), "reason", err)
	if err := s.spool.reset(); err != nil {
		return nil, err
	}
	if err := s.Member.reconnect(ctx); err != nil {
		return nil, err
	}
	return s.takeStream(ctx)
}

// takeStream receives the snapshot from the member. The uploads begin at once, unless they have to know the free pages.
func (s *save) takeStream(ctx context.Context) (*sync.WaitGroup, error) {
	if s.zeroesFreePages() && !s.UploadsAtOnce {
		if err := s.receive(ctx); err != nil {
			return nil, err
		}
		return s.uploadZeroed(ctx, s.verify)
	}

	return s.upload(ctx, func(ctx context.Context) error {
		if err := s.receive(ctx); err != nil {
			return err
		}
		return s.verify(ctx)
	})
}

// takeCopy copies the member's db file to the spool, and starts the uploads only when the copy is complete. Uploads that
// ran during the copying would slow it down. The copying must be fast, because writes to etcd may be blocked until it ends.
func (s *save) takeCopy(ctx context.Context) (*sync.WaitGroup, error) {
	c := &hostCopy{checksum: s.startChecksum(), skipsDigest: s.zeroesFreePages()}
	defer c.stop()
	if err := c.fill(ctx, s.Member, s.spool, min(s.StallTimeout, copyStall), s.Progress); err != nil {
		return nil, err
	}
	s.received = &c.streamSummary

	// If the member has no leader, checkOwnsFiles cannot prove that the db file on this host is this member's file. To get
	// that proof, compare the HashKV of the copied file with the HashKV that the member reports. A member blocks writes
	// while it hashes, but that does no harm here: a member without a leader accepts no writes anyway.
	leaderless := s.Member.Status.Leader == 0
	if leaderless {
		s.LiveHash = LiveOn
	}

	verify := func(ctx context.Context) error {
		if err := s.verify(ctx); err != nil {
			return err
		}
		if leaderless && s.live.verdict != Match {
			return fmt.Errorf("cannot confirm that the db file copied from disk belongs to the member being backed up: %s", s.live.detail)
		}

		s.verified.Checks[0].Detail = "SHA-256 was computed from the copy of the db file" // the member has sent no trailer
		return c.compare(s.spool, s.verified)
	}
	if c.skipsDigest {
		if _, err := c.file.Digest(); err != nil { // waits for the checksum
			return nil, err
		}
		return s.uploadZeroed(ctx, verify)
	}

	return s.upload(ctx, func(ctx context.Context) error {
		// The SHA-256 of the copied db file may still be computed in the background. verify does not need that hash, so
		// it can already run.
		if err := verify(ctx); err != nil {
			return err
		}
		return s.spool.explain(c.appendTrailer())
	})
}

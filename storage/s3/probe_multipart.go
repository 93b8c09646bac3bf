package s3

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// probeMultipart tests whether the server enforces If-None-Match and checksums for multipart uploads. Some servers
// enforce them only for small objects, but a db is large.
func (s *Store) probeMultipart(ctx context.Context, key string) (string, error) {
	if err := s.probeReplace(ctx, key); err != nil {
		return "", err
	}

	detail := "a multipart upload never replaces an object"
	if s.Checksum == ChecksumNone || s.server.knownMissing().checksum {
		return detail, nil
	}

	sums, err := s.probePartsChecksum(ctx, key+"-checksum")
	if err != nil {
		return "", err
	}
	return detail + ", and " + sums, nil
}

// probeReplace checks that a multipart upload cannot overwrite an existing object.
func (s *Store) probeReplace(ctx context.Context, key string) error {
	const first, other = "was there first", "came later"
	if err := s.Put(ctx, key, strings.NewReader(first)); err != nil {
		return err
	}
	defer s.removeProbe(ctx, key)

	err := s.completeInParts(ctx, key, other, other)
	switch {
	case err == nil:
		return bucket.Optional{Err: errors.New("the server does not enforce conditional writes for multipart uploads, " +
			"so such an upload replaces an existing object: " + withoutCondition)}
	case code(err) != codeExists:
		return storageError(ctx, err)
	}

	r, err := s.Open(ctx, key)
	if err != nil {
		return err
	}
	defer r.Close()

	actual, err := io.ReadAll(io.LimitReader(r, int64(len(first))+1))
	if err == nil && string(actual) != first {
		err = errors.New("the server correctly refused to overwrite a test object with a multipart upload, but the object changed anyway")
	}
	return err
}

// probePartsChecksum checks that the server rejects a multipart upload with a wrong checksum.
func (s *Store) probePartsChecksum(ctx context.Context, key string) (string, error) {
	err := s.completeInParts(ctx, key, "changed on the way", "what it was")
	if err == nil {
		s.removeProbe(ctx, key)
	}

	if err == nil && s.server.knownMissing().wholeSum {
		return "each part has a checksum", nil
	}
	if err == nil {
		err = errors.New("in the multipart test, the server accepts an upload that does not match its checksum, " +
			"so it may store a corrupted upload without an error")
		if !s.needChecksum {
			err = bucket.Optional{Err: err}
		}
		return "", err
	}

	if !slices.Contains(badChecksumCodes, code(err)) {
		return "", storageError(ctx, err)
	}
	return "a corrupted upload is refused: " + code(err), nil
}

// completeInParts uploads the given text as a multipart upload with a single part. It computes the final checksum from a
// separate argument instead of the text, so that a test can send a wrong checksum. It aborts a failed upload, and returns the
// raw SDK error, because callers need the error code.
func (s *Store) completeInParts(ctx context.Context, key, text, summed string) error {
	u, err := s.newUpload(ctx, key, strings.NewReader(summed))
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, u.in); err != nil {
		return err
	}

	if err := u.putParts(ctx, []byte(text)); err != nil {
		clean, cancel := bucket.CleanUp(ctx)
		defer cancel()
		u.abort(clean) // probeAbort reports whether aborting works
		return err
	}
	return nil
}

// putInParts stores a small object with a multipart upload, and verifies it as [Store.Put] does.
func (s *Store) putInParts(ctx context.Context, key string) error {
	u, content, err := s.smallUpload(ctx, key, key)
	if err != nil {
		return err
	}
	return u.finish(ctx, u.putParts(ctx, content))
}

package s3

import (
	"context"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// putAppended is Put for a [storage.Appended]. The first one is checked like any object, and tests the server's conditional
// writes. If those work, later ones take one request.
func (s *Store) putAppended(ctx context.Context, key string, r io.Reader) error {
	exclusive := s.server.exclusive.Load()
	trusted := exclusive != nil && *exclusive && !s.server.known().condition
	if !trusted {
		if err := s.absent(ctx, key); err != nil {
			return err
		}
	}
	u, err := s.newUpload(ctx, key, r)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(u.in)
	if err != nil {
		return err
	}
	response, sent := u.putWhole(ctx, content)
	if trusted && sent == nil && u.confirmedBy(response) {
		return nil
	}
	if err := u.outcome(ctx, sent); err != nil || exclusive != nil {
		return err
	}
	// A server that ignores the condition replaces the object by the same bytes.
	if _, err := u.putWhole(ctx, content); err == nil || code(err) == codeExists {
		s.server.exclusive.Store(new(err != nil))
	}
	return nil
}

// confirmedBy reports whether the response to an upload shows everything that was requested. It never shows a lock.
func (u *upload) confirmedBy(response *s3.PutObjectOutput) bool {
	summed := !u.named || aws.ToString(response.ChecksumCRC32) == u.sum()
	encrypted := u.confirmEncryption(&s3.HeadObjectOutput{ServerSideEncryption: response.ServerSideEncryption, SSEKMSKeyId: response.SSEKMSKeyId}) == nil
	return response.ETag != nil && summed && encrypted && u.LockMode == ""
}

package s3

import (
	"context"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// putAppended implements Put for a [storage.Appended] reader. The first call checks the stored object as a normal Put does.
// It also tests whether the server refuses to overwrite an object when If-None-Match is set. If the server refuses, later
// calls need only one request.
func (s *Store) putAppended(ctx context.Context, key string, r io.Reader) error {
	exclusive := s.server.exclusive.Load()
	trusted := exclusive != nil && *exclusive && !s.server.knownMissing().condition
	if !trusted {
		if err := s.checkAbsent(ctx, key); err != nil {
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

	response, sendErr := u.putWhole(ctx, content)
	if trusted && sendErr == nil && u.confirmedBy(response) {
		return nil
	}

	if err := u.outcome(ctx, sendErr); err != nil || exclusive != nil {
		return err
	}

	// Upload the object again to test conditional writes. This is harmless, because an overwrite would store the same bytes.
	if _, err := u.putWhole(ctx, content); err == nil || code(err) == codeExists {
		s.server.exclusive.Store(new(err != nil))
	}
	return nil
}

// confirmedBy reports whether the PutObject response alone confirms all requested settings. It returns false if a lock
// was requested, because the response does not include locks.
func (u *upload) confirmedBy(response *s3.PutObjectOutput) bool {
	summed := !u.needChecksum || aws.ToString(response.ChecksumCRC32) == u.sum()
	encrypted := u.confirmEncryption(&s3.HeadObjectOutput{
		ServerSideEncryption: response.ServerSideEncryption,
		SSEKMSKeyId:          response.SSEKMSKeyId,
	}) == nil
	confirmed := response.ETag != nil && summed && encrypted
	return confirmed && u.LockMode == ""
}

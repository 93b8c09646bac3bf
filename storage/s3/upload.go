package s3

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"io"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// idName is the metadata key under which an object stores the ID of its upload.
const idName = "etcdha-upload"

// upload holds the state of one Put.
type upload struct {
	*Store
	key  string
	name string // full object name in the bucket
	in   *bucket.Upload
	crc  hash.Hash32 // checksum of the content read so far

	lockUntil time.Time // zero if no lock is requested

	multipartID    *string // multipart upload ID assigned by the server
	mayHaveOrphans bool    // a lost response may have left multipart uploads with unknown IDs
	commitSent     bool    // the request that creates the object was sent
}

func (s *Store) newUpload(ctx context.Context, key string, r io.Reader) (*upload, error) {
	u := &upload{Store: s, key: key, name: s.prefixed(key), crc: crc32.NewIEEE()}
	if s.LockFor > 0 {
		u.lockUntil = s.lockEnd()
	}

	var err error
	u.in, err = s.uploader.Begin(ctx, r, u.crc)
	return u, err
}

// send uploads the content and creates the object. The object may exist even if send fails; see [upload.outcome].
func (u *upload) send(ctx context.Context) error {
	content, whole, err := u.in.First()
	switch {
	case err != nil:
		return err
	case whole:
		_, err := u.putWhole(ctx, content)
		return err
	}
	return u.putParts(ctx, content)
}

// putParts creates the object with a multipart upload. It sends the given first part, and then the rest of u.in.
func (u *upload) putParts(ctx context.Context, first []byte) error {
	if err := u.begin(ctx); err != nil {
		return err
	}

	var parts []*types.CompletedPart
	err := u.in.SendParts(first, func(content []byte) func() error {
		sent := &types.CompletedPart{PartNumber: aws.Int32(int32(len(parts) + 1))}
		parts = append(parts, sent)
		return func() error { return u.sendPart(ctx, content, sent) }
	})
	if err != nil {
		return err
	}

	return u.complete(ctx, parts)
}

// abort aborts the multipart upload, and any orphaned uploads whose IDs were lost. Orphans are recognized by having no
// parts. An unknown upload with parts belongs to another process that writes the same object.
func (u *upload) abort(ctx context.Context) {
	if u.multipartID != nil {
		_ = u.abortUpload(ctx, u.name, u.multipartID) // if the abort fails, Leftovers finds the upload later
	}

	if !u.mayHaveOrphans {
		return
	}
	for found, err := range u.uploads(ctx, u.name) {
		if err != nil || aws.ToString(found.Key) != u.name {
			continue
		}

		parts, err := u.client.ListParts(ctx, &s3.ListPartsInput{
			Bucket:   &u.Bucket,
			Key:      found.Key,
			UploadId: found.UploadId,
			MaxParts: aws.Int32(1),
		})
		if err == nil && len(parts.Parts) == 0 {
			_ = u.abortUpload(ctx, *found.Key, found.UploadId)
		}
	}
}

// sum returns the CRC-32 of the content in the format of S3.
func (u *upload) sum() string { return formatSum(u.crc.Sum32()) }

// formatSum formats a CRC-32 as S3 does.
func formatSum(sum uint32) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

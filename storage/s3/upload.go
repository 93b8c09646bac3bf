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

// idName is the name of the upload's id in the metadata of an object.
const idName = "etcdha-upload"

// upload is one Put.
type upload struct {
	*Store
	key  string
	name string // of the object in the bucket
	in   *bucket.Upload
	crc  hash.Hash32 // of what was read from in

	lockUntil time.Time // zero if no lock is requested

	multipart *string // the server's id
	orphans   bool    // the server may have uploads whose id was lost with a response
	decided   bool    // the request that creates the object was sent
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

// send uploads the content and creates the object. After an error, the object may
// exist all the same; see outcome.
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

// putParts sends a first part and then the rest of u.in.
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

// abort aborts a failed upload, and the uploads whose id was lost. These have no parts: an upload
// with parts belongs to another process that puts the same object.
func (u *upload) abort(ctx context.Context) {
	if u.multipart != nil {
		_ = u.abortUpload(ctx, u.name, u.multipart) // Leftovers finds what stays
	}
	if !u.orphans {
		return
	}
	for found, err := range u.uploads(ctx, u.name) {
		if err != nil || aws.ToString(found.Key) != u.name {
			continue
		}
		parts, err := u.client.ListParts(ctx, &s3.ListPartsInput{Bucket: &u.Bucket, Key: found.Key, UploadId: found.UploadId, MaxParts: aws.Int32(1)})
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

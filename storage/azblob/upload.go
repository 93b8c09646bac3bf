package azblob

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// idName is the metadata key under which a blob stores the ID of its upload. Azure does not allow dashes in metadata keys.
const idName = "etcdha_upload"

// upload holds the state of one Put.
type upload struct {
	*store
	key        string
	in         *bucket.Upload
	md5        hash.Hash // checksum of the content read so far; nil with checksum=none
	lockUntil  time.Time // zero if no lock is requested
	commitSent bool      // the request that creates the blob was sent
}

func (s *store) newUpload(ctx context.Context, key string, r io.Reader) (u *upload, err error) {
	u = &upload{store: s, key: key}

	sum := io.Discard
	if s.usesChecksum() {
		u.md5 = md5.New()
		sum = u.md5
	}
	if s.lockFor > 0 {
		u.lockUntil = s.lockEnd()
	}

	u.in, err = s.uploader.Begin(ctx, r, sum)
	return u, err
}

// send uploads the content and creates the blob. The blob may exist even if send fails; see [upload.outcome].
func (u *upload) send(ctx context.Context) error {
	content, whole, err := u.in.First()
	if err != nil {
		return err
	}

	if whole {
		err := u.putWhole(ctx, content)
		if !isExist(err) {
			return err
		}
		if _, headErr := u.head(ctx, u.key); !errors.Is(headErr, storage.ErrNotExist) {
			return err
		}
		// The server reported a conflict, but the blob does not exist. This happens with the Azurite emulator, which mistakes
		// the leftover blocks of a failed Put for a blob. Retry as an upload in blocks, which does not have this problem.
	}

	return u.putBlocks(ctx, content)
}

// putWhole creates the blob with one request.
func (u *upload) putWhole(ctx context.Context, content []byte) error {
	u.commitSent = true
	lingering, cancel := bucket.Lingering(ctx)
	defer cancel()

	o := &blockblob.UploadOptions{
		AccessConditions: ifAbsent(), Metadata: u.metadata(), Tier: nilIfZero(u.accessTier()),
		ImmutabilityPolicyMode: nilIfZero(u.lockMode), ImmutabilityPolicyExpiryTime: nilIfZero(u.lockUntil),
	}
	if u.usesChecksum() {
		o.TransactionalValidation = blob.TransferValidationTypeMD5(u.sum())
	}

	_, err := u.blob(u.key).Upload(lingering, newBody(ctx, content), o)
	return err
}

// putBlocks creates the blob from blocks. It stages the given first block and the rest of u.in, and then commits the blocks.
func (u *upload) putBlocks(ctx context.Context, first []byte) error {
	var ids []string
	err := u.in.SendParts(first, func(content []byte) func() error {
		// Never change the length of the block ID. All writers of a blob share its staged blocks, whose IDs must have
		// equal length.
		id := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s-%06d", u.in.ID, len(ids)))
		ids = append(ids, id)
		return func() error { return u.stage(ctx, id, content) }
	})
	if err != nil {
		return err
	}

	return u.commit(ctx, ids)
}

// stage uploads one block. If ctx is canceled, stage need not wait for the server's response (see [bucket.Lingering]),
// because a block that reaches the server after the cancellation does not change any blob.
func (u *upload) stage(ctx context.Context, id string, content []byte) error {
	o := &blockblob.StageBlockOptions{}
	if u.usesChecksum() {
		sum := md5.Sum(content)
		o.TransactionalValidation = blob.TransferValidationTypeMD5(sum[:])
	}

	_, err := u.blob(u.key).StageBlock(ctx, id, newBody(ctx, content), o)
	return err
}

// commit creates the blob from the staged blocks. The server has already verified each block's checksum. It stores the
// MD5 of the whole blob for readers, but does not verify it.
func (u *upload) commit(ctx context.Context, ids []string) error {
	u.commitSent = true
	ctx, cancel := bucket.Lingering(ctx)
	defer cancel()

	o := &blockblob.CommitBlockListOptions{
		AccessConditions: ifAbsent(), Metadata: u.metadata(), Tier: nilIfZero(u.accessTier()),
		ImmutabilityPolicyMode: nilIfZero(u.lockMode), ImmutabilityPolicyExpiryTime: nilIfZero(u.lockUntil),
	}
	if u.usesChecksum() {
		o.HTTPHeaders = &blob.HTTPHeaders{BlobContentMD5: u.sum()}
	}

	_, err := u.blob(u.key).CommitBlockList(ctx, ids, o)
	return err
}

// accessTier returns the access tier for this blob. If a tier is configured but the blob does not suit cold storage, it
// explicitly returns Hot, because the account's default may be colder.
func (u *upload) accessTier() blob.AccessTier {
	if u.tier != "" && !u.in.SuitsColdStorage() {
		return blob.AccessTierHot
	}
	return u.tier
}

func (u *upload) sum() []byte { return u.md5.Sum(nil) }

func (u *upload) metadata() map[string]*string { return map[string]*string{idName: &u.in.ID} }

// newBody returns a request body whose reads fail once ctx is done. The request itself may be sent with a different
// context, which is canceled some seconds after ctx; see [bucket.Lingering].
func newBody(ctx context.Context, content []byte) io.ReadSeekCloser {
	return streaming.NopCloser(bucket.Body(ctx, content, func() error {
		if ctx.Err() != nil {
			return &canceledError{ctx.Err()}
		}
		return nil
	}))
}

func ifAbsent() *blob.AccessConditions {
	return &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfNoneMatch: new(azcore.ETagAny)}}
}

// ifMatch returns an access condition that requires the blob to have the given ETag. A nil etag matches any blob.
func ifMatch(etag *azcore.ETag) *blob.AccessConditions {
	return &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfMatch: etag}}
}

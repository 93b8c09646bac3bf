package bucket

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

const (
	// defaultPart is the default part size in bytes. It allows objects of up to 80 GB.
	defaultPart = 8 << 20

	// minPart is the smallest part that S3 accepts.
	minPart = 5 << 20

	// maxParts is the maximum number of parts in an S3 upload. Azure allows more.
	maxParts = 10_000

	// maxBuffers limits the memory for an upload's part buffers, in bytes. It covers one buffer per running request,
	// the buffer being filled, and the extra memory used while the first buffer grows.
	maxBuffers = 48 << 20

	// partSeconds is the longest time that sending one part should take under a rate limit. Proxies often limit a whole
	// request to one minute.
	partSeconds = 10
)

// planParts returns the part size and the number of part buffers for an upload. maxSize is the expected size of the object,
// or 0 if unknown. The parts are large enough for an object of twice that size, because a db can grow while it is streamed.
//
// Objects up to 40 GB get 5 buffers of 8 MiB. Larger objects get fewer, larger buffers, whose total size stays within the
// memory limit maxBuffers for objects up to 80 GB. Beyond that, the total can exceed the limit, because the number of
// buffers does not drop below 2.
//
// perSecond is the rate limit in bytes per second, or 0 for none. Parts that are sent concurrently share this rate. So
// under a low limit, parts are as small as possible and are sent one at a time.
func planParts(maxSize, perSecond int64) (size int64, buffers int) {
	needed := maxSize/(maxParts/2) + 1
	size = max(defaultPart, needed)
	inMemory := max(maxBuffers/size-1, 2)
	if perSecond == 0 {
		return size, int(inMemory)
	}

	inTime := perSecond / (size / partSeconds)
	if inTime == 0 {
		return max(minPart, needed), 1
	}
	return size, int(min(inMemory, inTime))
}

// Uploader begins the uploads of one store. It is safe for concurrent use.
type Uploader struct {
	Part int64 // overrides the part size in tests; 0 selects it automatically

	perSecond int64

	mu     sync.Mutex
	random io.Reader
}

// NewUploader returns an Uploader that generates upload IDs from random. perSecond is the rate limit that was passed to
// [Configure], and affects the part size.
func NewUploader(random io.Reader, perSecond int64) *Uploader {
	return &Uploader{random: random, perSecond: perSecond}
}

// Upload reads the content of one Put. Reads fail once the Put's context is done.
type Upload struct {
	// ID consists of 32 random hex digits. It is stored in the object's metadata to identify the Put that created the object.
	ID string

	Lasting bool  // see [storage.Lasting]
	Size    int64 // bytes read so far
	Err     error // why reading failed

	ctx      context.Context
	r        io.Reader
	part     int64 // part size in bytes
	buffers  int
	appended bool // see [storage.Appended]
}

// Begin starts an upload of r, the reader that was passed to Put. All bytes read from r are also written to sum.
func (u *Uploader) Begin(ctx context.Context, r io.Reader, sum io.Writer) (*Upload, error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	var id [16]byte
	if _, err := io.ReadFull(u.random, id[:]); err != nil {
		return nil, fmt.Errorf("random id: %w", err)
	}

	up := &Upload{ID: hex.EncodeToString(id[:]), ctx: ctx, r: io.TeeReader(r, sum)}

	var announced int64
	if sized, ok := r.(storage.Sized); ok {
		announced = sized.MaxSize()
	}
	_, up.Lasting = r.(storage.Lasting)
	_, up.appended = r.(storage.Appended)

	up.part, up.buffers = planParts(announced, u.perSecond)
	up.part = cmp.Or(u.Part, up.part)
	return up, nil
}

func (u *Upload) Read(p []byte) (int, error) {
	if u.Err == nil {
		u.Err = u.ctx.Err()
	}
	if u.Err != nil {
		return 0, u.Err
	}

	n, err := u.r.Read(p)
	u.Size += int64(n)
	if err != nil && err != io.EOF {
		u.Err = err
	}
	return n, err
}

// First reads the first part, and reports whether it holds the entire content.
func (u *Upload) First() (part []byte, whole bool, err error) {
	part, err = io.ReadAll(io.LimitReader(u, u.part)) // grow the buffer as needed, because most objects are small
	return part, int64(len(part)) < u.part, err
}

// MinColdSize is the minimum billable object size in bytes in the cold storage classes of S3 and Azure.
const MinColdSize = 128 << 10

// SuitsColdStorage reports whether the object should go into a cold storage class. Call it after [Upload.First].
//
// Cold classes bill for a minimum size and for at least 30 days. Three kinds of object do not suit them:
//   - small objects;
//   - [storage.Lasting] records, which are read often;
//   - [storage.Appended] log entries, which are soon merged and deleted.
func (u *Upload) SuitsColdStorage() bool { return u.Size >= MinColdSize && !u.appended && !u.Lasting }

// SendParts uploads the given first part and then the rest of the content. It calls next for each part in order, and
// runs the returned send functions concurrently.
//
// If a part fails, SendParts starts no new parts, but waits for the parts in flight. A part that the server is still
// storing could otherwise survive the abort of the upload.
func (u *Upload) SendParts(part []byte, next func(part []byte) (send func() error)) error {
	free := make(chan []byte, u.buffers)
	for range u.buffers - 1 {
		free <- nil // buffers are allocated on first use
	}

	// The group does not need the Put's context, because Read already checks for cancellation.
	requests, failed := errgroup.WithContext(context.Background())
	for ; len(part) > 0 && u.Err == nil && failed.Err() == nil; part = u.readPart(<-free) {
		content := part
		send := next(part)
		requests.Go(func() (err error) {
			defer func() { free <- content }()
			defer fail.Catch(&err)
			return send()
		})
	}

	return cmp.Or(requests.Wait(), u.Err)
}

// readPart reads the next part into buffer, which it grows if necessary. It returns an empty slice after the last part.
// Read errors are recorded in u.Err.
func (u *Upload) readPart(buffer []byte) []byte {
	buffer = slices.Grow(buffer[:0], int(u.part))[:u.part]
	n, _ := io.ReadFull(u, buffer)
	return buffer[:n]
}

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
	// defaultPart allows objects of 80 GB.
	defaultPart = 8 << 20

	// minPart is the smallest part that S3 accepts.
	minPart = 5 << 20

	// maxParts is the limit of S3. Azure allows more.
	maxParts = 10_000

	// maxBuffers limits the memory for parts: one buffer for each running request, one that
	// is being filled, and what the first one needs to grow.
	maxBuffers = 48 << 20

	// partSeconds is how long a rate limit should make a part take at most. Proxies limit the time of a whole request, often to a minute.
	partSeconds = 10
)

// parts returns the size of a part and the number of buffers. An object may become
// twice as large as maxSize, because a db can grow while it is streamed. Up to 40 GB
// there are 5 buffers of 8 MiB. Up to 80 GB the buffers fit into maxBuffers. Above
// that, even the fewest, 2, can be larger. maxSize 0 means that the size is not known.
//
// Parts that are sent at the same time share the rate limit perSecond, which is 0 for none. Under a low limit
// they are therefore sent one after the other, and are as small as possible.
func parts(maxSize, perSecond int64) (size int64, buffers int) {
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
	Part int64 // size of a part, for tests; 0 means what suits the size of the object

	perSecond int64

	mu     sync.Mutex
	random io.Reader
}

// NewUploader returns an Uploader that takes ids from random. Its parts suit the rate limit that was given to [Configure].
func NewUploader(random io.Reader, perSecond int64) *Uploader {
	return &Uploader{random: random, perSecond: perSecond}
}

// Upload is the content of one Put. Reading it fails once the context of the Put is done.
type Upload struct {
	ID      string // 32 random hex digits; in the metadata of an object, it shows which Put has created it
	Lasting bool   // see [storage.Lasting]
	Size    int64  // bytes read so far
	Err     error  // why reading failed

	ctx      context.Context
	r        io.Reader
	part     int64 // size of a part
	buffers  int
	appended bool // see [storage.Appended]
}

// Begin returns the upload of the reader that was given to Put. All bytes that are read are also written to sum.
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
	up.part, up.buffers = parts(announced, u.perSecond)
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

// First reads the first part, and reports whether that is the whole content.
func (u *Upload) First() (part []byte, whole bool, err error) {
	part, err = io.ReadAll(io.LimitReader(u, u.part)) // most objects are small
	return part, int64(len(part)) < u.part, err
}

// MinColdSize is the size in bytes that cold classes of S3 and cold tiers of Azure bill at least for an object.
const MinColdSize = 128 << 10

// SuitsColdStorage reports whether the object is worth a class that bills a minimum size, and 30 days or more. Appended and lasting
// objects are not: they are records, which are read often, and changes, which merges soon replace. Call it after [Upload.First].
func (u *Upload) SuitsColdStorage() bool { return u.Size >= MinColdSize && !u.appended && !u.Lasting }

// SendParts sends a first part and then the rest of the content. It calls next for each part in order, and runs some of
// the functions that next returns at the same time. After a part has failed, it sends no more, but waits for the others:
// a part that the server is still storing can survive the abort of its upload.
func (u *Upload) SendParts(part []byte, next func(part []byte) (send func() error)) error {
	free := make(chan []byte, u.buffers)
	for range u.buffers - 1 {
		free <- nil // until it is needed
	}
	requests, failed := errgroup.WithContext(context.Background()) // Read notices that the context of the Put is done
	for ; len(part) > 0 && u.Err == nil && failed.Err() == nil; part = u.readPart(<-free) {
		content, send := part, next(part)
		requests.Go(func() (err error) {
			defer func() { free <- content }()
			defer fail.Catch(&err)
			return send()
		})
	}
	return cmp.Or(requests.Wait(), u.Err)
}

// readPart reads the next part into a buffer, which may be too small. After the last part, it
// returns an empty one. An error is in u.Err.
func (u *Upload) readPart(buffer []byte) []byte {
	buffer = slices.Grow(buffer[:0], int(u.part))[:u.part]
	n, _ := io.ReadFull(u, buffer)
	return buffer[:n]
}

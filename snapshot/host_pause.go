package snapshot

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// A pausedSnapshot is a snapshot stream that the member cannot finish, because the client has stopped reading. The
// member serves the stream from a read transaction. While the transaction is open, bbolt does not overwrite its pages,
// so they can be copied from the db file.
//
// The transaction ends when the member has sent the last byte. While the stream is paused, the member can only fill the
// flow-control window and the buffers on both sides.
type pausedSnapshot struct {
	client *clientv3.Client
	stream grpc.ServerStreamingClient[pb.SnapshotResponse]
	blob   []byte // data that was received but not yet returned by Read
	left   uint64 // bytes of the db that the member has not sent
}

const (
	// window is the flow-control window of a paused snapshot, the smallest that gRPC allows. It is static, because gRPC
	// would otherwise grow it up to 16 MiB.
	window = 64 << 10

	// maxUnread is an upper bound on the bytes that a member can send on a paused stream. It covers the flow-control
	// window, the same amount in gRPC's queue, a few 32 KiB messages inside the member, and a margin.
	maxUnread = 1 << 20
)

// pauseSnapshot starts a snapshot stream on a new connection and does not read from it. The stream ends when ctx is done.
func (m *Member) pauseSnapshot(ctx context.Context) (*pausedSnapshot, error) {
	client, err := m.config.Dial(m.Endpoint,
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithContextDialer(dialGuarded(ctx, m.onHost.guard)))
	if err != nil {
		return nil, err
	}

	if err := m.checkOwnsFiles(ctx, client, m.onHost.Files); err != nil {
		return nil, errors.Join(err, client.Close())
	}

	stream, err := pb.NewMaintenanceClient(client.ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return nil, errors.Join(streamError(ctx, m, err), client.Close())
	}
	return &pausedSnapshot{client: client, stream: stream}, nil
}

// Read implements [io.Reader]. It receives a message only when the previous message is used up.
func (h *pausedSnapshot) Read(p []byte) (int, error) {
	for len(h.blob) == 0 {
		response, err := h.stream.Recv()
		if err != nil {
			return 0, err
		}
		h.blob = response.Blob
		h.left = response.RemainingBytes
	}

	n := copy(p, h.blob)
	h.blob = h.blob[n:]
	return n, nil
}

// unread returns the number of bytes of the db that were not read.
func (h *pausedSnapshot) unread() int64 { return int64(len(h.blob)) + int64(h.left) }

// release closes the connection, which ends the member's read transaction.
func (h *pausedSnapshot) release() { _ = h.client.Close() }

package snapshot

import (
	"encoding/binary"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of SnapshotResponse (api/etcdserverpb/rpc.proto of etcd).
const (
	fieldRemaining = 2
	fieldBlob      = 3
)

// decodeInPlace is a call option that decodes a snapshot stream into [blob] values without copying. The generated protobuf code
// would copy the data twice, and those copies take a third of the client's processor time.
var decodeInPlace = grpc.ForceCodecV2(blobCodec{encoding.GetCodecV2(proto.Name)})

// blob is a decoded SnapshotResponse whose data is still in gRPC's receive buffers.
type blob struct {
	buffers   mem.BufferSlice
	pieces    [][]byte // the snapshot data; points into buffers
	remaining int64    // bytes that the member still has to send
}

func (b *blob) size() int64 {
	var n int64
	for _, piece := range b.pieces {
		n += int64(len(piece))
	}
	return n
}

// writeTo writes the blob to w and returns its buffers to gRPC for reuse.
func (b *blob) writeTo(w io.Writer) error {
	defer b.buffers.Free()

	for _, piece := range b.pieces {
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// blobCodec extends the protobuf codec so that it can decode into a [blob].
type blobCodec struct{ encoding.CodecV2 }

// Name returns "", so that the request keeps gRPC's default content type. A proxy may expect the default.
func (blobCodec) Name() string { return "" }

func (c blobCodec) Unmarshal(data mem.BufferSlice, v any) error {
	b, ok := v.(*blob)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}

	r := data.Reader()
	defer r.Close()
	for r.Remaining() > 0 {
		if err := b.decodeField(r); err != nil {
			return fmt.Errorf("snapshot response: %w", err)
		}
	}

	data.Ref() // writeTo releases this reference
	b.buffers = data
	return nil
}

// decodeField decodes the next protobuf field. Every field of a SnapshotResponse is an integer or a byte string.
func (b *blob) decodeField(r *mem.Reader) error {
	tag, err := binary.ReadUvarint(r)
	if err != nil {
		return err
	}
	value, err := binary.ReadUvarint(r) // an integer's value, or a byte string's length
	if err != nil {
		return err
	}

	switch number, kind := protowire.DecodeTag(tag); {
	case kind == protowire.VarintType:
		if number == fieldRemaining {
			b.remaining = int64(value)
		}
		return nil
	case kind != protowire.BytesType:
		return fmt.Errorf("protobuf field %d has unexpected wire type %d", number, kind)
	case value > uint64(r.Remaining()):
		return io.ErrUnexpectedEOF
	case number == fieldBlob:
		b.pieces, err = r.Peek(int(value), nil)
	}

	if err == nil {
		_, err = r.Discard(int(value))
	}
	return err
}

package salvage

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"google.golang.org/protobuf/proto"
)

// A WAL file is a sequence of frames; see server/storage/wal/encoder.go in etcd. A frame consists of a word whose lower
// 56 bits hold the length, a record, and padding up to the next word. Each record's checksum continues from the
// previous record's checksum.
//
// This package decodes frames itself, because etcd's decoder cannot continue after damage.
const (
	wordSize   = 8
	sectorSize = 512
	maxRecord  = 128 << 20 // largest accepted record; etcd recommends requests of at most 10 MiB
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	zeroSector = make([]byte, sectorSize)
)

// A frame is the place of a record in a WAL file.
type frame struct {
	file   *os.File
	offset int64
	size   uint32 // length of the record in bytes
}

func (f frame) end() int64 { return f.offset + wordSize + (int64(f.size)+wordSize-1)/wordSize*wordSize }

func (f frame) read() (*walpb.Record, error) {
	data := make([]byte, f.size)
	if _, err := f.file.ReadAt(data, f.offset+wordSize); err != nil {
		return nil, err
	}
	record := new(walpb.Record)
	return record, unmarshalStrictly(data, record)
}

var errMalformed = errors.New("malformed record")

// unmarshalStrictly decodes a message and rejects unknown fields. This helps to detect damage in the length or type of
// a WAL record, which no checksum covers.
func unmarshalStrictly(data []byte, m proto.Message) error {
	if proto.Unmarshal(data, m) != nil || len(m.ProtoReflect().GetUnknown()) > 0 {
		return errMalformed
	}
	return nil
}

// scanWAL calls found for each record with a correct checksum. It returns the offset after which the file contains only zeros.
//
// After damage, it searches word by word for the next frame. The record in that frame cannot be verified, because its
// checksum continues from the damaged record. Its stored checksum still serves to verify the record after it.
func scanWAL(file *os.File, size int64, found func(frame, *walpb.Record)) (used int64, err error) {
	r := bufio.NewReaderSize(io.NewSectionReader(file, 0, size), 64<<10)
	var sum uint32

	// Limit the total number of bytes to read. In a damaged file, many words can look like the header of a long frame, and
	// each of these frames would be read.
	budget := 4 * size

	for offset := int64(0); offset < size && budget > 0; {
		head, err := r.Peek(int(min(sectorSize, size-offset)))
		if err != nil {
			return size, err
		}

		step := int64(min(wordSize, len(head)))
		if bytes.Equal(head, zeroSector) {
			step = sectorSize
		} else if !bytes.HasPrefix(zeroSector, head[:step]) {
			used = offset + step
		}

		if f := (frame{file, offset, recordSize(head)}); f.size > 0 && f.end() <= size {
			budget -= int64(f.size)
			if record, err := f.read(); err == nil {
				if offset == 0 || crc32.Update(sum, castagnoli, record.Data) == record.GetCrc() {
					found(f, record)
				}
				sum = record.GetCrc()
				used = f.end()
				step = f.end() - offset
			}
		}

		if _, err := r.Discard(int(step)); err != nil {
			return size, err
		}
		offset += step
	}

	return used, nil
}

// recordSize returns the record length from a frame header, or 0 if head is not the start of a valid frame.
func recordSize(head []byte) uint32 {
	const typeTag, crcTag, padded = 0x08, 0x10, 0x80
	if len(head) < 2*wordSize || head[wordSize] != typeTag || head[wordSize+2] != crcTag {
		return 0
	}

	size := binary.LittleEndian.Uint64(head) << 8 >> 8
	padding := byte(-size % wordSize)
	if padding > 0 {
		padding |= padded
	}
	if size > maxRecord || head[wordSize-1] != padding {
		return 0
	}
	return uint32(size)
}

// decoderError returns the error of etcd's own decoder for a WAL file, or nil.
func decoderError(file *os.File) error {
	decoder := wal.NewDecoder(fileutil.NewFileReader(file))
	for {
		var record walpb.Record
		err := decoder.Decode(&record)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case record.GetType() == wal.CrcType:
			decoder.UpdateCRC(record.GetCrc())
		}
	}
}

package changelog

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// Segment is the unit in which a log is written. It holds the changes of consecutive revisions.
type Segment struct {
	Header
	Notes
	Records []byte // encoded changes of the revisions First to Last; see [AppendRevision]
}

// Notes hold the cluster state that a watch does not deliver. They are sealed together with the records. All fields
// except TTL describe the state at the end of the segment.
type Notes struct {
	// TTL maps the id of each lease that the records use to its TTL in seconds. 0 means that the lease had ended before
	// it was looked up.
	TTL map[int64]int64 `json:"ttl,omitempty"`

	// Leases maps the id of every lease in the cluster to its TTL in seconds. It is nil if the leases have not changed,
	// or were not listed.
	Leases map[int64]int64 `json:"leases,omitzero"`

	// CompactRevision is the revision of the newest known compaction, or 0.
	CompactRevision int64 `json:"compactRevision,omitempty"`

	// HashKV is a hash of the data as reported by a live member, or nil.
	HashKV *Hash `json:"hashKV,omitempty"`
}

// Hash is a member's response to Maintenance.HashKV.
type Hash struct {
	Hash            uint32 `json:"hash"`
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
}

// Protobuf field numbers in [Segment.Records]. The records are in the same order as in etcd's key bucket.
const (
	fieldRevision = 1 // starts a new revision; holds the time of receipt in Unix microseconds
	fieldPut      = 2 // mvccpb.KeyValue
	fieldDelete   = 3 // mvccpb.KeyValue with only its key
)

// AppendRevision appends a revision to the records of a segment. The events must be encoded with [AppendEvent].
func AppendRevision(records []byte, received time.Time, events []byte) []byte {
	records = protowire.AppendTag(records, fieldRevision, protowire.VarintType)
	return append(protowire.AppendVarint(records, uint64(received.UnixMicro())), events...)
}

// AppendEvent encodes a watch event and appends it to the events of one revision. It uses the form in which etcd stores
// the event (server/storage/mvcc/kvstore_txn.go of etcd).
func AppendEvent(events []byte, e *mvccpb.Event) ([]byte, error) {
	field := protowire.Number(fieldPut)
	kv := e.GetKv()
	if e.Type == mvccpb.Event_DELETE {
		field = fieldDelete
		kv = &mvccpb.KeyValue{Key: kv.GetKey()}
	}
	events = protowire.AppendTag(events, field, protowire.BytesType)
	return proto.MarshalOptions{}.MarshalAppend(protowire.AppendVarint(events, uint64(proto.Size(kv))), kv)
}

// Check returns a checksum of the events of one revision. It is used to detect that a cluster's history has diverged
// from the log. The checksum is stored unencrypted, so it has only 16 bits: it must not let anyone confirm a guessed
// value.
func Check(events []byte) string {
	sum := sha256.Sum256(events)
	return hex.EncodeToString(sum[:2])
}

// Record is one change, in the form of an entry of etcd's key bucket.
type Record struct {
	Key      []byte // valid only during the callback of [Segment.ForEach]
	Value    []byte
	Revision int64
	Parsed   dbfile.Record
	Received time.Time
}

// ForEach calls fn for each record, in order. It returns a [fail.ErrVerification] if the records are malformed.
func (s *Segment) ForEach(fn func(Record) error) error {
	r := Record{Revision: s.First - 1}
	sub := uint64(0)
	for rest := s.Records; len(rest) > 0; {
		field, kind, length := protowire.ConsumeField(rest)
		if length < 0 {
			return s.malformed(protowire.ParseError(length))
		}
		value := rest[protowire.SizeTag(field):length]
		rest = rest[length:]

		switch {
		case field == fieldRevision && kind == protowire.VarintType:
			micros, _ := protowire.ConsumeVarint(value)
			r.Revision++
			r.Received = time.UnixMicro(int64(micros))
			sub = 0
			continue
		case field != fieldPut && field != fieldDelete, kind != protowire.BytesType, r.Revision < s.First, r.Revision > s.Last:
			return s.malformed(fmt.Errorf("unexpected field %d", field))
		}

		r.Key = appendKey(r.Key[:0], r.Revision, sub, field == fieldDelete)
		r.Value, _ = protowire.ConsumeBytes(value)
		parsed, err := dbfile.ParseRecord(r.Key, r.Value)
		if err != nil {
			return s.malformed(err)
		}
		r.Parsed = parsed
		sub++

		if err := fn(r); err != nil {
			return err
		}
	}

	if r.Revision != s.Last {
		return s.malformed(fmt.Errorf("it ends at revision %d instead of %d", r.Revision, s.Last))
	}
	return nil
}

// appendKey appends the bbolt key under which etcd stores a revision (server/storage/mvcc/revision.go of etcd).
func appendKey(key []byte, main int64, sub uint64, tombstone bool) []byte {
	key = append(binary.BigEndian.AppendUint64(key, uint64(main)), '_')
	key = binary.BigEndian.AppendUint64(key, sub)
	if tombstone {
		key = append(key, 't')
	}
	return key
}

func (s *Segment) malformed(err error) error {
	return fail.Verificationf("segment %d is malformed: %v", s.Number, err)
}

// body returns the segment's plaintext body and its size. The body consists of the notes as one line of JSON, followed
// by the records.
func (s *Segment) body() (io.Reader, int64, error) {
	notes, err := json.Marshal(s.Notes)
	notes = append(notes, '\n')
	return io.MultiReader(bytes.NewReader(notes), bytes.NewReader(s.Records)), int64(len(notes) + len(s.Records)), err
}

// open decrypts and decompresses a sealed body, and compares it with its header.
func (l *Log) open(h *Header, sealed io.Reader) (*Segment, error) {
	opened, err := seal.Open(sealed, seal.Format{Compression: h.Compression, Encrypted: h.Encrypted}, l.Identities)
	if err != nil {
		return nil, fail.As(fail.ErrVerification, err)
	}
	defer opened.Close()

	plain := make([]byte, h.Size)
	_, readErr := io.ReadFull(opened, plain)
	sum, err := opened.Sum()
	if err == nil {
		// A checksum error takes precedence over readErr, because damage can look like a missing decryption key.
		err = h.checkStored(sum)
	}

	s := &Segment{Header: *h}
	switch {
	case err != nil:
		return nil, err
	case errors.Is(readErr, seal.ErrDamaged), errors.Is(readErr, io.ErrUnexpectedEOF), errors.Is(readErr, io.EOF):
		return nil, s.malformed(readErr)
	case errors.Is(readErr, seal.ErrNoIdentity):
		return nil, fail.WithHint(readErr, "give an identity (private key) to decrypt the changes captured at %s",
			h.Since.UTC().Format(time.RFC3339))
	case readErr != nil:
		return nil, readErr
	}

	notes, records, _ := bytes.Cut(plain, []byte("\n"))
	if err := json.Unmarshal(notes, &s.Notes); err != nil {
		return nil, s.malformed(err)
	}
	s.Records = records
	return s, nil
}

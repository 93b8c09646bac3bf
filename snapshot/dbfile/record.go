package dbfile

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// Lengths in bytes of the keys in the key bucket. A key consists of the main revision, '_' and the sub revision. Both
// revisions are big-endian uint64s. A tombstone's key has the suffix 't' (server/storage/mvcc/revision.go of etcd).
const (
	revisionLen  = 17
	tombstoneLen = 18
)

// Record is one entry of the key bucket: the result of one put or delete.
type Record struct {
	Main, Sub int64 // main and sub revision
	Tombstone bool  // true for a delete, which sets only Key and the revision

	Key            []byte
	Value          []byte
	CreateRevision int64
	ModRevision    int64
	Version        int64
	Lease          int64
}

// IsBump reports whether r marks a revision bump. A restore that bumps the revision writes an empty record at the new revision.
func (r Record) IsBump() bool { return !r.Tombstone && len(r.Key) == 0 && r.isBare() }

// isBare reports whether only the key is set, as in a tombstone.
func (r Record) isBare() bool {
	noHistory := r.CreateRevision == 0 && r.ModRevision == 0 && r.Version == 0
	return len(r.Value) == 0 && noHistory && r.Lease == 0
}

// ParseRecord parses an entry of the key bucket. The record's Key and Value point into the value argument. It returns a
// [*CorruptError] if etcd could not have written the entry.
func ParseRecord(key, value []byte) (Record, error) {
	r, err := parseRevision(key)
	if err != nil {
		return r, err
	}
	if err := r.parseKeyValue(value); err != nil {
		return r, err
	}
	return r, r.check()
}

func parseRevision(key []byte) (Record, error) {
	var r Record
	if len(key) != revisionLen && len(key) != tombstoneLen {
		return r, corruptRecord("revision key has an invalid length: %d bytes", len(key))
	}

	r.Main = int64(binary.BigEndian.Uint64(key))
	r.Sub = int64(binary.BigEndian.Uint64(key[9:]))
	r.Tombstone = len(key) == tombstoneLen

	badMarks := key[8] != '_' || r.Tombstone && key[revisionLen] != 't'
	if badMarks || r.Main < 0 || r.Sub < 0 {
		return r, corruptRecord("%x is not a revision key", key)
	}
	return r, nil
}

func revisionKey(main int64) []byte {
	key := make([]byte, revisionLen)
	binary.BigEndian.PutUint64(key, uint64(main))
	key[8] = '_'
	return key
}

// Field numbers of mvccpb.KeyValue.
const (
	fieldKey            = 1
	fieldCreateRevision = 2
	fieldModRevision    = 3
	fieldVersion        = 4
	fieldValue          = 5
	fieldLease          = 6
)

func (r *Record) parseKeyValue(b []byte) error {
	err := parseFields(b, func(num protowire.Number, bytes []byte, varint int64) bool {
		switch num {
		case fieldKey:
			r.Key = bytes
		case fieldValue:
			r.Value = bytes
		case fieldCreateRevision:
			r.CreateRevision = varint
		case fieldModRevision:
			r.ModRevision = varint
		case fieldVersion:
			r.Version = varint
		case fieldLease:
			r.Lease = varint
		default:
			return false
		}

		isBytes := num == fieldKey || num == fieldValue
		return isBytes == (bytes != nil)
	})
	if err != nil {
		return corruptRecord("revision %d.%d is not a valid key-value pair: %v", r.Main, r.Sub, err)
	}

	return nil
}

// parseFields calls the callback for every field of a protobuf message, which must contain only integers and byte strings. For
// an integer, the callback's bytes argument is nil. parseFields returns an error if the message is malformed, or if the
// callback returns false.
func parseFields(b []byte, field func(num protowire.Number, bytes []byte, varint int64) bool) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return corruptRecord("malformed protobuf tag")
		}
		b = b[n:]

		var bytes []byte
		var varint uint64
		switch typ {
		case protowire.VarintType:
			varint, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			bytes, n = protowire.ConsumeBytes(b)
			if bytes == nil {
				bytes = []byte{}
			}
		default:
			return corruptRecord("protobuf field %d has unexpected wire type %d", num, typ)
		}
		if n < 0 {
			return corruptRecord("protobuf field %d is cut off or malformed", num)
		}

		if !field(num, bytes, int64(varint)) {
			return corruptRecord("unexpected protobuf field %d", num)
		}
		b = b[n:]
	}

	return nil
}

// check returns an error if etcd could not have written r.
func (r *Record) check() error {
	var what string
	switch {
	case r.IsBump():
		return nil
	case len(r.Key) == 0:
		what = "has no key"
	case r.Tombstone:
		if !r.isBare() {
			what = "is a tombstone with a value"
		}
	case r.ModRevision != r.Main:
		what = "carries another modification revision"
	case r.CreateRevision <= 0 || r.CreateRevision > r.ModRevision:
		what = "has an invalid creation revision"
	case r.Version <= 0:
		what = "has an impossible version"
	}

	if what == "" {
		return nil
	}
	return corruptRecord("record at revision %d.%d %s", r.Main, r.Sub, what)
}

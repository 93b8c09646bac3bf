package dbfile

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// Names of the bbolt buckets in an etcd db (server/storage/schema of etcd).
const (
	BucketKey            = "key"
	bucketMeta           = "meta"
	bucketLease          = "lease"
	bucketAlarm          = "alarm"
	bucketCluster        = "cluster"
	bucketMembers        = "members"
	bucketMembersRemoved = "members_removed"
	bucketAuth           = "auth"
)

// Content holds the cluster metadata that etcd stores outside of the key bucket.
type Content struct {
	// CompactRevision is the revision of the newest scheduled compaction, finished or not. Older revisions cannot be
	// read. It is 0 if the db was never compacted.
	CompactRevision int64

	// FinishedCompact is the revision of the newest finished compaction.
	FinishedCompact int64

	RaftTerm       uint64 // term of the last applied entry; 0 before etcd 3.5
	RaftIndex      uint64 // index of the last applied entry (etcd's consistent index)
	StorageVersion string // such as "3.6.0"; empty before etcd 3.6
	ClusterVersion string
	DowngradeTo    string // target version of a downgrade in progress; empty if there is none

	// Members lists the voters and learners. The list comes from the members bucket, and is corrected to match the raft
	// configuration.
	Members []Member

	// StaleMembers lists the outdated entries of the members bucket: removed members, and learners that were promoted.
	StaleMembers []Member

	Removed int // number of members that were ever removed from the cluster
	Leases  int
	Alarms  []Alarm

	AuthEnabled  bool
	AuthRevision uint64 // increases with each change to users or roles
}

// Alarm is an alarm that was active in the cluster.
type Alarm struct {
	MemberID uint64
	Type     etcdserverpb.AlarmType
}

// Lease is an entry of the lease bucket.
type Lease struct {
	ID  int64
	TTL int64 // granted time to live, in seconds

	// RemainingTTL is the time that the lease had left at its last checkpoint, in seconds. It is 0 if there was no checkpoint.
	RemainingTTL int64
}

// Content reads the cluster metadata from the db. It returns a [*CorruptError] if an entry is invalid.
func (f *File) Content(ctx context.Context) (*Content, error) {
	c, damaged := f.ReadableContent(ctx)
	for _, r := range c.readers() {
		if err := damaged[r.bucket]; err != nil && !errors.Is(err, ErrNoBucket) {
			return nil, err
		}
	}
	return c, nil
}

// ReadableContent is like [File.Content], but continues after a damaged or missing bucket. The returned map holds the
// error of each such bucket, by bucket name.
func (f *File) ReadableContent(ctx context.Context) (c *Content, damaged map[string]error) {
	c = new(Content)
	damaged = make(map[string]error)
	for _, r := range c.readers() {
		if err := f.ForEach(ctx, r.bucket, nil, r.entry); err != nil {
			damaged[r.bucket] = err
		}
	}

	c.CompactRevision = max(c.CompactRevision, c.FinishedCompact)
	return c, damaged
}

type bucketReader struct {
	bucket string
	entry  pairFunc
}

func (c *Content) readers() []bucketReader {
	return []bucketReader{
		{bucketMeta, c.addMeta},
		{bucketCluster, c.addCluster},
		{bucketMembers, c.addMember},
		{bucketMembersRemoved, func(_, _ []byte) error { c.Removed++; return nil }},
		{bucketMeta, c.correctMembers},
		{bucketLease, c.addLease},
		{bucketAlarm, c.addAlarm},
		{bucketAuth, c.addAuth},
	}
}

func (c *Content) addMeta(key, value []byte) error {
	switch string(key) {
	case "consistent_index":
		return readUint64(value, "consistent index", &c.RaftIndex)
	case "term":
		return readUint64(value, "raft term", &c.RaftTerm)
	case "storageVersion":
		c.StorageVersion = string(value)
	case "scheduledCompactRev", "finishedCompactRev":
		r, err := parseRevision(value)
		if err != nil {
			return err
		}

		if string(key) == "finishedCompactRev" {
			c.FinishedCompact = r.Main
		} else {
			c.CompactRevision = r.Main
		}
	}
	return nil
}

func readUint64(b []byte, what string, to *uint64) error {
	if len(b) != 8 {
		return corruptRecord("%s of %d bytes", what, len(b))
	}
	*to = binary.BigEndian.Uint64(b)
	return nil
}

func (c *Content) addCluster(key, value []byte) error {
	switch string(key) {
	case "clusterVersion":
		c.ClusterVersion = string(value)
	case "downgrade": // the value is etcd's server/etcdserver/version.DowngradeInfo
		var d struct {
			Target  string `json:"target-version"`
			Enabled bool   `json:"enabled"`
		}
		if err := json.Unmarshal(value, &d); err != nil {
			return corruptRecord("downgrade record %q is not readable: %v", abbreviate(value), err)
		}

		if d.Enabled {
			c.DowngradeTo = d.Target
		}
	}
	return nil
}

func (c *Content) addLease(key, value []byte) error {
	_, err := parseLease(key, value)
	c.Leases++
	return err
}

func (c *Content) addAlarm(key, _ []byte) error {
	var a Alarm
	err := parseFields(key, func(num protowire.Number, bytes []byte, varint int64) bool {
		switch num {
		case 1:
			a.MemberID = uint64(varint)
		case 2:
			a.Type = etcdserverpb.AlarmType(varint)
		default:
			return false
		}
		return bytes == nil
	})

	c.Alarms = append(c.Alarms, a)
	return err
}

func (c *Content) addAuth(key, value []byte) error {
	if string(key) == "authEnabled" {
		c.AuthEnabled = len(value) == 1 && value[0] == 1
	}
	if string(key) == "authRevision" && len(value) == 8 {
		c.AuthRevision = binary.BigEndian.Uint64(value)
	}
	return nil
}

// ForEachLease calls fn for every lease in the order of their ids.
func (f *File) ForEachLease(ctx context.Context, fn func(Lease) error) error {
	err := f.ForEach(ctx, bucketLease, nil, func(key, value []byte) error {
		l, err := parseLease(key, value)
		if err != nil {
			return err
		}
		return fn(l)
	})
	if errors.Is(err, ErrNoBucket) {
		return nil
	}
	return err
}

// parseLease decodes an entry of the lease bucket. The value is a leasepb.Lease, and the key must equal the lease's id.
func parseLease(key, value []byte) (Lease, error) {
	var l Lease
	err := parseFields(value, func(num protowire.Number, bytes []byte, varint int64) bool {
		switch num {
		case 1:
			l.ID = varint
		case 2:
			l.TTL = varint
		case 3:
			l.RemainingTTL = varint
		default:
			return false
		}
		return bytes == nil
	})
	if err != nil {
		return l, err
	}

	if len(key) != 8 || int64(binary.BigEndian.Uint64(key)) != l.ID {
		return l, corruptRecord("lease %x is stored under the wrong key %x", l.ID, abbreviate(key))
	}
	return l, nil
}

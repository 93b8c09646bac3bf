// Package replay applies the change log of a lineage to the db of a backup, without a running etcd.
//
// Records are written to the db file as etcd would have written them. A transaction can therefore have any size, and no
// lease expires during the replay. Leases and compactions are applied as the log recorded them. The db is then compared
// with the log's last HashKVs, which cover the whole state. Users, alarms and the cluster version keep their values
// from the backup.
//
// A [History] finds the [Moment] that a user asks for. [Follow] keeps a [Standby] up to date with the log.
package replay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// State describes a db to which changes were applied.
type State struct {
	Cluster  string `json:"cluster"`
	Lineage  string `json:"lineage"`
	Backup   string `json:"backup"` // id of the backup that the db was made from
	Version  string `json:"etcd"`   // etcd version of the member that the backup was taken from
	Base     int64  `json:"base"`   // the backup's revision
	Revision int64  `json:"revision"`

	Time     time.Time `json:"time"`              // when the cluster was at Revision
	Complete time.Time `json:"complete,omitzero"` // the db contains all of the cluster's writes before this time
	Hashes   int       `json:"hashes"`            // number of HashKVs from live members that matched the db
	Proven   int64     `json:"proven"`            // revision of the last matching HashKV; initially equal to Base

	// Store names the store that contains the log position Next. Older versions of etcdha left it empty.
	Store string `json:"store,omitempty"`

	Next     changelog.Position `json:"next"`               // position of the next segment to apply; zero before the first segment
	Mismatch string             `json:"mismatch,omitempty"` // how the db differed from the last HashKV; empty if it matched

	scheduled, finished int64         // revisions of the last scheduled and the last finished compaction
	interval            time.Duration // the capture's interval between segments
}

// reader passes log segments to a callback. It wraps [changelog.Log.Read] or [changelog.Log.Poll] with a fixed start position.
type reader func(ctx context.Context, each func(*changelog.Segment) error) error

// errReached stops a replay that has reached its target revision.
var errReached = errors.New("the revision is reached")

// commitSize is the number of record bytes after which a transaction is committed. An open transaction keeps its
// records in memory.
const commitSize = 4 << 20

// apply applies segments until the db reaches the given revision or the log ends. If the log is damaged, the db is left
// at the last revision before the damage.
func (d *db) apply(ctx context.Context, read reader, until int64) error {
	defer d.rollback()

	var applyErr error
	err := read(ctx, func(s *changelog.Segment) error {
		applyErr = d.applySegment(ctx, s, until)
		return applyErr
	})

	// A damaged or unreadable segment does not matter if the target revision has been reached.
	isLater := d.state.Revision == until && (errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity))
	switch {
	case errors.Is(applyErr, errReached), applyErr == nil && isLater:
		err = nil
	case applyErr != nil:
		return applyErr
	}

	return cmp.Or(d.commitAndCompact(ctx), err)
}

func (d *db) applySegment(ctx context.Context, s *changelog.Segment, until int64) error {
	if s.First > until && s.Last > until {
		return errReached
	}
	if s.First > d.state.Revision+1 {
		if err := d.commit(); err != nil {
			return err
		}
		return holeError(d.state.Revision+1, s.First-1)
	}

	if err := d.begin(); err != nil {
		return err
	}
	if err := d.putRecords(s, until); err != nil {
		return err
	}
	if err := d.applyNotes(s); err != nil {
		return err
	}

	d.state.Next = s.Next()
	if s.Last == d.state.Revision {
		d.state.Time = s.Until
		d.state.Complete = cmp.Or(s.CompleteAt(), d.state.Complete)
		d.state.interval = s.Interval
	}

	if s.HashKV != nil && d.isNearTarget(s.Until) {
		return d.checkHash(ctx, s.HashKV)
	}

	d.size += len(s.Records)
	if d.size >= commitSize || s.CompactRevision > 0 {
		return d.commitAndCompact(ctx)
	}
	return nil
}

// usualHashGap is the usual time between two HashKVs in the change log. The actual gap is longer for a large db.
const usualHashGap = 5 * time.Minute

// isNearTarget reports whether a HashKV that was recorded at the given time may be the last HashKV before the replay ends.
// The replay compares the db only with such HashKVs, because each comparison reads the whole db. isNearTarget also updates
// d.lastHashTime.
func (d *db) isNearTarget(at time.Time) bool {
	gap := max(at.Sub(cmp.Or(d.lastHashTime, at)), usualHashGap)
	d.lastHashTime = at
	return !at.Add(gap + gap/2).Before(d.target)
}

// holeError returns the error for a change log that lacks the revisions from first to last.
func holeError(first, last int64) error {
	return fail.Verificationf("the change log lacks revisions %d to %d", first, last)
}

// putRecords writes a segment's new records to the db, together with the leases that they use.
func (d *db) putRecords(s *changelog.Segment, until int64) error {
	keys := d.tx.Bucket(keyBucket)
	had := d.state.Revision
	keys.FillPercent = 1 // fill the pages completely, because records are only appended

	return s.ForEach(func(r changelog.Record) error {
		switch {
		case r.Revision > until:
			return errReached
		case r.Revision <= had:
			return d.compare(keys, r)
		}

		if ttl, ok := s.TTL[r.Parsed.Lease]; ok {
			delete(s.TTL, r.Parsed.Lease)
			if err := d.putLease(r.Parsed.Lease, ttl); err != nil {
				return err
			}
		}

		d.state.Revision = r.Revision
		d.state.Time = r.Received
		return keys.Put(r.Key, r.Value)
	})
}

// compare checks that a log record matches the backup's record of the same revision. They can differ if the cluster
// lost revisions and reused their numbers for other changes.
func (d *db) compare(keys *bolt.Bucket, r changelog.Record) error {
	if r.Revision <= d.state.scheduled || bytes.Equal(keys.Get(r.Key), r.Value) {
		return nil
	}
	return fail.WithHint(fail.Verificationf("the change log and backup %s disagree about what was written at revision %d: "+
		"the cluster probably went back to an earlier state and then reused that revision number", d.state.Backup, r.Revision),
		"to use the backup without the change log, specify its id")
}

// applyNotes applies the leases and the compaction that are recorded at the end of a segment.
func (d *db) applyNotes(s *changelog.Segment) error {
	if s.Last < d.state.Revision {
		return nil
	}

	if s.Leases != nil {
		if err := d.setLeases(s.Leases); err != nil {
			return err
		}
	}

	if s.CompactRevision > d.state.scheduled && s.CompactRevision <= s.Last {
		d.state.scheduled = s.CompactRevision
		return d.putRevision(scheduledKey, d.state.scheduled)
	}
	return nil
}

// checkHash compares the db with the HashKV of a live member.
func (d *db) checkHash(ctx context.Context, want *changelog.Hash) error {
	if err := d.commitAndCompact(ctx); err != nil {
		return err
	}
	file, err := d.read()
	if err != nil {
		return err
	}

	hash, err := file.HashKV(ctx, want.Revision, want.CompactRevision)
	switch {
	case errors.Is(err, dbfile.ErrNotComparable):
		return nil
	case err != nil:
		return err
	case hash == want.Hash:
		d.state.Mismatch = ""
		if want.Revision > d.state.Base {
			d.state.Hashes++
			d.state.Proven = want.Revision
		}
	default:
		d.state.Mismatch = fmt.Sprintf("HashKV at revision %d is %08x, but the cluster had %08x according to change log segment %d",
			want.Revision, hash, want.Hash, d.state.Next.Number-1)
	}

	// Commit an empty transaction, so that a standby stores its updated state.
	if err := d.begin(); err != nil {
		return err
	}
	if err := d.commit(); err != nil || d.lenient {
		return err
	}
	return d.state.check()
}

// check returns an error if the db did not match the cluster's last HashKV.
func (s *State) check() error {
	if s.Mismatch == "" {
		return nil
	}
	return fail.WithHint(fail.Verificationf("%s", s.Mismatch),
		"if you trust the change log and suspect that the etcd member was corrupt, use restore --skip-hash-check\n"+
			"otherwise, restore an earlier moment from the store: "+provenHint, s.Proven)
}

const provenHint = "the newest verifiable moment is --rev %d"

// Package replay applies the log of a lineage to the db of a backup, without a running etcd.
//
// Records go into the db file as etcd would have written them. A transaction can therefore have any size, and no lease
// expires meanwhile. Leases and compactions follow the notes of the log, and the db is compared with its last HashKVs,
// which cover the whole state. Users, alarms and the cluster version stay those of the backup.
//
// A [History] finds the [Moment] that a user means. [Follow] keeps a [Standby] at the end of the log.
//
// It is not offered to other programs: see docs/testing.md.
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
	Version  string `json:"etcd"`   // of the member that sent it
	Base     int64  `json:"base"`   // its revision
	Revision int64  `json:"revision"`

	Time     time.Time `json:"time"`              // at which the cluster was at Revision
	Complete time.Time `json:"complete,omitzero"` // the db has all that the cluster wrote before it
	Hashes   int       `json:"hashes"`            // HashKVs of live members that were compared
	Proven   int64     `json:"proven"`            // revision of the last of them, or Base

	Store    string             `json:"store,omitempty"`    // to whose log Next refers; earlier versions did not record it
	Next     changelog.Position `json:"next"`               // zero before the first segment
	Mismatch string             `json:"mismatch,omitempty"` // how the db differed from the last HashKV; "" if it did not

	scheduled, finished int64         // compactions
	interval            time.Duration // of the capture
}

// reader is [changelog.Log.Read] or [changelog.Log.Poll] with its position.
type reader func(ctx context.Context, each func(*changelog.Segment) error) error

// errReached ends a replay at its revision.
var errReached = errors.New("the revision is reached")

// commitSize is how many bytes of records are written in one transaction, which keeps them in memory.
const commitSize = 4 << 20

// apply applies segments up to the revision until, or to their end. After damage in the log, the db is at the revision
// before it.
func (d *db) apply(ctx context.Context, read reader, until int64) error {
	defer d.rollback()
	var applyErr error
	err := read(ctx, func(s *changelog.Segment) error {
		applyErr = d.applySegment(ctx, s, until)
		return applyErr
	})
	isLater := d.state.Revision == until && (errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity))
	switch {
	case errors.Is(applyErr, errReached), applyErr == nil && isLater:
		err = nil
	case applyErr != nil:
		return applyErr
	}
	return cmp.Or(d.settle(ctx), err)
}

func (d *db) applySegment(ctx context.Context, s *changelog.Segment, until int64) error {
	if s.First > until && s.Last > until {
		return errReached
	}
	if s.First > d.state.Revision+1 {
		if err := d.commit(); err != nil {
			return err
		}
		return hole(d.state.Revision+1, s.First-1)
	}
	if err := d.begin(); err != nil {
		return err
	}
	if err := d.putRecords(s, until); err != nil {
		return err
	}
	if err := d.note(s); err != nil {
		return err
	}
	d.state.Next = s.Next()
	if s.Last == d.state.Revision {
		d.state.Time, d.state.Complete, d.state.interval = s.Until, cmp.Or(s.CompleteAt(), d.state.Complete), s.Interval
	}
	if s.HashKV != nil && d.isNearTarget(s.Until) {
		return d.checkHash(ctx, s.HashKV)
	}
	if d.size += len(s.Records); d.size >= commitSize || s.CompactRevision > 0 {
		return d.settle(ctx)
	}
	return nil
}

// usualHashGap is the time between two HashKVs of a capture. It is longer for a large db.
const usualHashGap = 5 * time.Minute

// isNearTarget reports whether a HashKV of this time may be the last one of the replay. Each takes a pass over the db.
func (d *db) isNearTarget(at time.Time) bool {
	gap := max(at.Sub(cmp.Or(d.hashed, at)), usualHashGap)
	d.hashed = at
	return !at.Add(gap + gap/2).Before(d.target)
}

// hole returns the error of a log that does not continue a db.
func hole(first, last int64) error {
	return fail.Verificationf("the change log lacks revisions %d to %d", first, last)
}

// putRecords writes the records of a segment that the db does not have, and the leases that they name.
func (d *db) putRecords(s *changelog.Segment, until int64) error {
	keys, had := d.tx.Bucket(keyBucket), d.state.Revision
	keys.FillPercent = 1 // nothing is ever inserted between revisions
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
		d.state.Revision, d.state.Time = r.Revision, r.Received
		return keys.Put(r.Key, r.Value)
	})
}

// compare checks a record that the backup should have, too. A cluster that lost revisions has given their numbers to other changes.
func (d *db) compare(keys *bolt.Bucket, r changelog.Record) error {
	if r.Revision <= d.state.scheduled || bytes.Equal(keys.Get(r.Key), r.Value) {
		return nil
	}
	return fail.WithHint(fail.Verificationf("the change log and backup %s disagree about what was written at revision %d: "+
		"the cluster probably went back to an earlier state and then reused that revision number", d.state.Backup, r.Revision),
		"to use the backup without the change log, specify its id")
}

// note applies what is true at the end of a segment.
func (d *db) note(s *changelog.Segment) error {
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
	if err := d.settle(ctx); err != nil {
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
		if d.state.Mismatch = ""; want.Revision > d.state.Base {
			d.state.Hashes, d.state.Proven = d.state.Hashes+1, want.Revision
		}
	default:
		d.state.Mismatch = fmt.Sprintf("HashKV at revision %d is %08x, but the cluster had %08x according to change log segment %d",
			want.Revision, hash, want.Hash, d.state.Next.Number-1)
	}
	if err := d.begin(); err != nil {
		return err
	}
	if err := d.commit(); err != nil || d.lenient { // a standby stores its state
		return err
	}
	return d.state.check()
}

// check returns an error if the db differs from the cluster.
func (s *State) check() error {
	if s.Mismatch == "" {
		return nil
	}
	return fail.WithHint(fail.Verificationf("%s", s.Mismatch),
		"if you trust the change log and suspect that the etcd member was corrupt, use restore --skip-hash-check\n"+
			"otherwise, restore an earlier moment from the store: "+provenHint, s.Proven)
}

const provenHint = "the newest verifiable moment is --rev %d"

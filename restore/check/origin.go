package check

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file decides whether a cluster began with the data of a snapshot. It uses three facts:
//
//   - A record keeps its revision in a restore. Each record from before the restore must therefore be in the snapshot, and so
//     must each key that was created before the restore.
//   - A restore that raises the revision leaves a record without a key at the new revision. No compaction removes it.
//   - A restore starts a new raft log, and each later revision takes at least one entry of that log.

// An origin is what the db of a member shows of the data with which its cluster began.
type origin struct {
	// start is the revision at which the cluster began, if it was restored from the snapshot. It is the snapshot's revision,
	// unless the restore has raised that.
	start int64

	isCompacted bool   // the db has lost the history at start, so it lacks the records that were replaced since
	same        int64  // number of records from before start that the snapshot also has
	changed     int64  // number of the snapshot's keys of which the db has only a later record
	other       int64  // number of records and keys from before start that the snapshot lacks
	otherKey    string // the key of one of those
	hasOldID    bool   // a present or removed member has the id of a member in the snapshot
}

// readOrigin compares a snapshot of the live cluster with s.
func (s *Snapshot) readOrigin(ctx context.Context, live *snapshot.Verification) (*origin, error) {
	o := &origin{start: s.revision}
	err := live.DB.ForEachRecord(ctx, s.revision+1, func(r dbfile.Record) error {
		if r.IsBump() {
			o.start = r.Main
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	o.isCompacted = live.Report.CompactRevision > o.start
	err = live.DB.ForEachLiveAt(ctx, max(o.start, live.Report.CompactRevision), func(r dbfile.Record) error {
		switch {
		case r.CreateRevision > o.start || r.IsBump():
		case r.Main <= o.start && s.has(r):
			o.same++
		case r.Main > o.start && s.has(creationOf(r)):
			o.changed++
		default:
			o.other++
			o.otherKey = string(r.Key)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	ids, err := live.DB.RemovedMembers(ctx)
	ids = append(ids, idsOf(live.Report.Members)...)
	o.hasOldID = slices.ContainsFunc(ids, func(id uint64) bool { return slices.Contains(idsOf(s.members), id) })
	return o, err
}

var (
	unusedCause = advice.Prose("the likely cause: etcd does not use the restored directory, or has not restarted since the restore")

	// unusedHint is for a cluster that shows no sign of the restore.
	unusedHint = advice.Lines(unusedCause,
		advice.Prose("a restore that keeps the revisions and the token can look the same: docs/restore.md#what-the-check-proves"))

	otherDataHint = advice.Prose("either etcd does not use the restored directory, or another snapshot was restored\n" +
		"if you have restored captured changes or an earlier moment, add the revision that the restore printed: --rev N")
)

// idleEntries allows for the raft entries of a few elections, restarts and compactions. A raft log that has no further entries
// beside the writes since the snapshot's revision has begun at about that revision.
const idleEntries = 15

// compareOrigin checks that the cluster began with the data of the snapshot.
func (s *Snapshot) compareOrigin(cluster *Cluster, o *origin) snapshot.Check {
	check := snapshot.Check{Name: "origin", Verdict: snapshot.Mismatch, Hint: otherDataHint}
	missing := s.missingKeys(o)
	writes := cluster.Status.Header.Revision - o.start

	switch {
	case o.hasOldID && s.isContinuedBy(cluster):
		check.Detail = "this is the cluster that the snapshot was taken from, and it was not restored since"
		check.Hint = unusedHint
	case o.other > 0:
		check.Detail = fmt.Sprintf("the cluster began with %s that the snapshot lacks or has with other content, such as %q",
			english.Plural(int(o.other), "key", ""), o.otherKey)
	case writes > cluster.possibleWrites():
		check.Detail = "the cluster began with newer data than the snapshot: its raft log is too short for its revision"
	case missing == 0 && s.readErr != nil:
		check.Verdict = snapshot.NotComparable
		check.Detail = fmt.Sprintf("the cluster began with %s, as the backup; their content was not compared: %v",
			english.Plural(int(o.same), "key", ""), s.readErr)
	case missing == 0:
		check.Verdict = snapshot.Match
		check.Detail = fmt.Sprintf("the cluster began with the snapshot's %s", english.Plural(int(o.same), "key", ""))
	case s.mayHaveLeftOut(o):
		check.Verdict = snapshot.NotComparable
		check.Detail = fmt.Sprintf("%d of the snapshot's %d keys were found; objects were left out, as with --without", o.same, s.keys)
	case !o.isCompacted:
		check.Detail = fmt.Sprintf("the cluster began without %d of the snapshot's %d keys", missing, s.keys)
	case s.isBumpedFromOther(o):
		check.Detail = fmt.Sprintf("the cluster began at revision %d, which is not the snapshot's revision %d plus a bump", o.start, s.lastRecord)
	case o.same+o.changed == 0 && o.start == s.revision && cluster.possibleWrites()-writes > idleEntries:
		check.Detail = fmt.Sprintf("none of the snapshot's %d keys is in the cluster, and nothing else shows that it began with them", s.keys)
	default:
		check.Verdict = snapshot.NotComparable
		check.Detail = fmt.Sprintf(
			"%d of the snapshot's %d keys are unchanged; the others cannot be compared, because the cluster has compacted its history since",
			o.same, s.keys)
	}
	return check
}

// namedLimit is the highest number of objects that someone is assumed to name with --without, each in a flag of its own.
const namedLimit = 10

// mayHaveLeftOut reports whether the missing keys can be due to --without, which deletes objects in one further revision. The
// next snapshot after a deletion looks the same, so only a few objects and the webhooks may be missing.
func (s *Snapshot) mayHaveLeftOut(o *origin) bool {
	isFew := s.missingKeys(o) <= namedLimit+s.webhooks
	return s.Kubernetes && (o.start-s.lastRecord)%restore.BumpStep == 1 && isFew
}

// missingKeys returns how many keys of the snapshot were not found in the cluster.
func (s *Snapshot) missingKeys(o *origin) int64 {
	missing := max(0, s.keys-o.same)
	if s.readErr != nil && missing == 1 { // a manifest counts the record of an earlier bump as a key
		return 0
	}
	return missing
}

// leastClockBump is less than the bump that the clock gives to a cluster that was never restored, and more than people choose.
const leastClockBump = 1000 * restore.KubernetesBump

// isBumpedFromOther reports whether the restore has raised another revision than the snapshot's. It can tell that only of a bump
// that etcdha would choose.
func (s *Snapshot) isBumpedFromOther(o *origin) bool {
	const usual = restore.KubernetesBump
	raised := o.start - s.lastRecord
	multiple := (raised + usual/2) / usual * usual
	isNearMultiple := multiple > 0 && max(raised-multiple, multiple-raised) < bumpThreshold

	// A remainder of 1 is the deletion of --without; see mayHaveLeftOut.
	return (isNearMultiple || raised > leastClockBump) && raised%restore.BumpStep > 1
}

// isContinuedBy reports whether the cluster may still use the raft log that it had at the time of the snapshot.
//
// Elections and leases raise the raft index but not the revision, so the difference between the two grows over time. A restore
// resets the index and keeps the revision, which makes that difference smaller.
func (s *Snapshot) isContinuedBy(cluster *Cluster) bool {
	status := cluster.Status
	return status.RaftTerm >= s.raftTerm && int64(status.RaftIndex)-status.Header.Revision >= s.indexAhead
}

// possibleWrites returns the highest number of revisions that the cluster can have made since its raft log began. The first
// election takes one entry. Each member takes one to be added, and one to publish its client URLs.
func (c *Cluster) possibleWrites() int64 {
	return int64(c.Status.RaftIndex) - 1 - 2*int64(c.Members.State().Count().Able)
}

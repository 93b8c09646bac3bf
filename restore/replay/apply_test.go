package replay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// put writes a revision for each value, and returns their segment. The segment of revision N ends at second N.
func (m *member) put(values ...string) *changelog.Segment {
	first := m.KV.Rev() + 1
	for _, value := range values {
		m.Put("key", value)
	}

	s := m.segment(first, 0)
	s.Since, s.Until = second(int(s.Last)), second(int(s.Last))
	return s
}

// withHash adds the member's HashKV to a segment.
func (m *member) withHash(s *changelog.Segment) *changelog.Segment {
	hash, _, err := m.KV.HashStorage().HashByRev(s.Last)
	must.Do(err)
	s.HashKV = &changelog.Hash{Hash: hash.Hash, Revision: s.Last, CompactRevision: hash.CompactRevision}
	return s
}

func (m *member) withWrongHash(s *changelog.Segment) *changelog.Segment {
	m.withHash(s).HashKV.Hash++
	return s
}

// withCompaction compacts the member at the end of a segment, and notes that in the segment.
func (m *member) withCompaction(s *changelog.Segment) *changelog.Segment {
	m.Compact(s.Last)
	s.CompactRevision = s.Last
	return s
}

// stored returns what the replica has committed.
func (m *member) stored() *dbfile.Report {
	return must.Get(must.Get(m.replica.read()).Inspect(m.t.Context()))
}

// recordCommits returns a list that receives the replica's state at each commit.
func (m *member) recordCommits() *[]State {
	states := new([]State)
	m.replica.wrapCommit = func(_ *bolt.Tx, commit func() error) error {
		*states = append(*states, m.replica.state)
		return commit()
	}
	return states
}

func TestAReplayEndsWithinASegment(t *testing.T) {
	m := newMember(t)

	err := m.replica.apply(t.Context(), readerOf(m.put("3", "4", "5")), 4)

	expect.NoError(t, err)
	expect.Equal(t, "revision of the db", m.stored().Revision, 4)
	expect.Equal(t, "time", m.replica.state.Time.Unix(), 4)
}

// A segment without records shows that the cluster has stayed at the revision.
func TestAnEmptySegmentAtTheTargetIsApplied(t *testing.T) {
	m := newMember(t)
	written, idle := m.put("3"), m.put()
	idle.Until, idle.Leases = second(60), map[int64]int64{7: 30}

	err := m.replica.apply(t.Context(), readerOf(written, idle), 3)

	expect.NoError(t, err)
	expect.Equal(t, "time", m.replica.state.Time, second(60))
	expect.Equal(t, "complete until", m.replica.state.Complete, second(60))
	expect.Equal(t, "leases", m.stored().Leases, 1)
}

func TestNotesApplyOnlyToTheirOwnRevision(t *testing.T) {
	m := newMember(t)
	old := m.put("3")
	expect.NoError(t, m.replay(old, m.put("4")))

	old.Notes = changelog.Notes{Leases: map[int64]int64{7: 30}, CompactRevision: 3}
	expect.NoError(t, m.replay(old))

	expect.Equal(t, "time", m.replica.state.Time, second(4))
	expect.Equal(t, "leases", m.stored().Leases, 0)
	expect.Equal(t, "compaction", m.stored().CompactRevision, 0)
}

func TestOnlyANewCompactionWithinTheDBIsApplied(t *testing.T) {
	m := newMember(t)
	for _, step := range []struct{ noted, want int64 }{{3, 3}, {2, 3}, {0, 3}, {7, 3}, {6, 6}} {
		s := m.put("value")
		s.CompactRevision = step.noted

		expect.NoError(t, m.replay(s))

		what := fmt.Sprintf("after a compaction at %d is noted at revision %d", step.noted, s.Last)
		expect.Equal(t, "scheduled compaction "+what, m.replica.state.scheduled, step.want)
		expect.Equal(t, "finished compaction "+what, m.stored().FinishedCompact, step.want)
	}
}

func TestTheLogMustAgreeWithTheBackup(t *testing.T) {
	m, other := newMember(t), newMember(t)
	own, different := m.put("3"), other.put("another 3")
	expect.NoError(t, m.replay(own))
	expect.NoError(t, m.replay(own))

	// The db is at the target revision, which excuses only damage after it.
	err := m.replica.apply(t.Context(), readerOf(different), 3)
	expect.ErrorIs(t, err, fail.ErrVerification)
	expect.Contains(t, err, "disagree about what was written at revision 3")

	// A compaction has removed the record, so there is nothing to compare.
	expect.NoError(t, m.replay(m.withCompaction(m.put("4"))))
	expect.NoError(t, m.replay(own))
}

func TestAMalformedSegmentIsRolledBack(t *testing.T) {
	m := newMember(t)
	malformed := m.put("3", "4")
	malformed.Last++

	expect.ErrorIs(t, m.replay(malformed), fail.ErrVerification)

	expect.Equal(t, "revision of the state", m.replica.state.Revision, 2)
	expect.Equal(t, "revision of the db", m.stored().Revision, 2)
}

func TestSegmentsShareATransactionUntilItIsLarge(t *testing.T) {
	m := newMember(t)
	commits := m.recordCommits()

	expect.NoError(t, m.replay(m.put("3"), m.put("4"), m.put(strings.Repeat("5", commitSize)), m.put("6"), m.put("7")))

	var revisions []int64
	for _, state := range *commits {
		revisions = append(revisions, state.Revision)
	}
	expect.Equal(t, "revisions of the commits", revisions, []int64{5, 7})
}

// Later records can then reuse the space.
func TestACompactionRunsBeforeTheNextSegment(t *testing.T) {
	m := newMember(t)
	commits := m.recordCommits()

	expect.NoError(t, m.replay(m.withCompaction(m.put("3", "4")), m.put("5")))

	finished := (*commits)[slices.IndexFunc(*commits, func(s State) bool { return s.finished == 4 })]
	expect.Equal(t, "revision at the end of the compaction", finished.Revision, 4)
}

func TestTheDBIsComparedWithEachHashKV(t *testing.T) {
	type proof struct {
		hashes   int
		proven   int64
		mismatch bool
	}
	type log = []*changelog.Segment
	notComparable := func(m *member) log {
		s := m.withWrongHash(m.put("3"))
		s.HashKV.Revision++
		return log{s}
	}

	for _, test := range []struct {
		name    string
		lenient bool
		log     func(*member) log
		want    proof
		err     error
	}{
		{"two matches", false, func(m *member) log { return log{m.withHash(m.put("3")), m.withHash(m.put("4"))} }, proof{2, 4, false}, nil},
		{"a match of the backup proves no change", false, func(m *member) log { return log{m.withHash(m.put())} }, proof{}, nil},
		{"a hash of a later revision", false, notComparable, proof{}, nil},
		{
			"a mismatch", false, func(m *member) log {
				return log{m.withHash(m.put("3")), m.withWrongHash(m.put("4")), m.withHash(m.put("5"))}
			},
			proof{1, 3, true}, fail.ErrVerification,
		},
		{"a tolerated mismatch", true, func(m *member) log { return log{m.withWrongHash(m.put("3"))} }, proof{0, 0, true}, nil},
		{
			"a match after a mismatch", true, func(m *member) log { return log{m.withWrongHash(m.put("3")), m.withHash(m.put("4"))} },
			proof{1, 4, false}, nil,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := newMember(t)
			m.replica.lenient = test.lenient
			commits := m.recordCommits()

			expect.ErrorIs(t, m.replay(test.log(m)...), test.err)

			// A standby stores its state with each commit, so the last commit must have the result.
			last := (*commits)[len(*commits)-1]
			expect.Equal(t, "proof", proof{last.Hashes, last.Proven, last.Mismatch != ""}, test.want)
		})
	}
}

// Whichever commit fails, the replay reports the failure, its state describes the file, and a second replay completes the db.
func TestAReplayContinuesAfterAFailedCommit(t *testing.T) {
	errDisk := errors.New("the disk has failed")
	for failing := 1; ; failing++ {
		m := newMember(t)
		m.replica.lenient = true
		log := []*changelog.Segment{
			m.withCompaction(m.put("3", "4")), m.withHash(m.withCompaction(m.put("5", "6"))), m.put("7"),
		}
		afterHole := &changelog.Segment{Header: changelog.Header{First: 9, Last: 9}}

		commits := 0
		m.replica.wrapCommit = func(_ *bolt.Tx, commit func() error) error {
			commits++
			if commits == failing {
				return errDisk
			}
			return commit()
		}
		err := m.replay(append(log, afterHole)...)
		if commits < failing {
			expect.Contains(t, err, "lacks revisions 8 to 8")
			return
		}

		t.Logf("commit %d fails", failing)
		expect.ErrorIs(t, err, errDisk)
		expect.Equal(t, "revision of the state", m.replica.state.Revision, m.stored().Revision)
		expect.Equal(t, "finished compaction of the state", m.replica.state.finished, m.stored().FinishedCompact)

		expect.NoError(t, m.replay(log...))
		expect.Equal(t, "records", pairs(t, must.Get(m.replica.read())), pairs(t, m.file()))
	}
}

func TestAReplayFailsIfTheDBIsUnusable(t *testing.T) {
	closeWriter := func(d *db) error { return d.bolt.Close() }
	closeReader := func(d *db) error { return d.file.Close() }
	damageRecord := func(d *db) error {
		return d.bolt.Update(func(tx *bolt.Tx) error { return tx.Bucket(keyBucket).Put(revisionKey(1), []byte("damaged")) })
	}
	damageLease := func(d *db) error { // a bucket can be neither overwritten nor deleted like a value
		return d.bolt.Update(func(tx *bolt.Tx) error {
			_, err := tx.Bucket(leaseBucket).CreateBucket(revisionKey(7)[:8])
			return err
		})
	}
	withLease := func(_ *member, s *changelog.Segment) *changelog.Segment {
		s.Leases = map[int64]int64{7: 30}
		return s
	}

	for _, test := range []struct {
		name   string
		damage func(*db) error
		note   func(*member, *changelog.Segment) *changelog.Segment
		err    string
	}{
		{"no transaction can begin", closeWriter, (*member).withHash, "database not open"},
		{"a hash cannot read the file", closeReader, (*member).withHash, "file already closed"},
		{"a compaction cannot read the file", closeReader, (*member).withCompaction, "file already closed"},
		{"a hash finds a damaged record", damageRecord, (*member).withHash, "revision 1"},
		{"a compaction finds a damaged record", damageRecord, (*member).withCompaction, "revision 1"},
		{"a lease cannot be written", damageLease, withLease, "incompatible value"},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := newMember(t)
			expect.NoError(t, test.damage(m.replica))

			expect.Contains(t, m.replay(test.note(m, m.put("3"))), test.err)
		})
	}
}

func TestACanceledCompactionIsNotFinished(t *testing.T) {
	m := newMember(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	commits := 0
	m.replica.wrapCommit = func(_ *bolt.Tx, commit func() error) error {
		commits++
		if commits == 2 { // the first commit has the records, and the second removes the old ones
			cancel()
		}
		return commit()
	}

	err := m.replica.apply(ctx, readerOf(m.withCompaction(m.put("3", "4"))), math.MaxInt64)

	expect.ErrorIs(t, err, context.Canceled)
	expect.Equal(t, "finished compaction", m.stored().FinishedCompact, 0)
}

func TestOnlyAnIntactDBOfTheRightRevisionIsOpened(t *testing.T) {
	sound := dbtest.Unseal(newMember(t).Snapshot())
	for _, test := range []struct {
		name     string
		content  []byte // nil if there is no file
		revision int64
		want     error
	}{
		{"another revision", sound, 3, fail.ErrVerification},
		{"a truncated file", sound[:len(sound)/2], 2, fail.ErrVerification},
		{"no file", nil, 2, os.ErrNotExist},
	} {
		t.Run(test.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "db")
			if test.content != nil {
				expect.NoError(t, os.WriteFile(path, test.content, 0o600))
			}

			_, err := open(t.Context(), path, State{Revision: test.revision})

			expect.ErrorIs(t, err, test.want)
		})
	}
}

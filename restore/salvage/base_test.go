package salvage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// entriesOf returns entries of term 2 with the indexes first to last, without data.
func entriesOf(first, last uint64) (all entries) {
	for index := first; index <= last; index++ {
		all = append(all, entry{Position: Position{2, index}})
	}
	return all
}

// soundCheck returns the check of an intact db at revision 10 and entry 10, after the given changes.
func soundCheck(changes ...func(*check)) *check {
	c := &check{merge: &merge{tree: &tree{Content: &dbfile.Content{RaftTerm: 2, RaftIndex: 10}, file: new(dbFile)}}, revision: 10}
	c.ownCheck = new(check)
	for _, change := range changes {
		change(c)
	}
	return c
}

func loseUsers(c *check) { c.damaged = map[string]error{"authUsers": errors.New("damaged")} }

func TestABaseIsTheNewestExactState(t *testing.T) {
	loseRevision7 := func(c *check) { c.missing = ranges{{7, 7}} }
	const rewound, detached = "revision 4, entries 5-12", "revision 6, detached"

	for _, test := range []struct {
		name   string
		check  *check
		change func(*check, *history)
		want   string
	}{
		{"an intact db", soundCheck(), nil, "revision 10, entries 11-12"},
		{"a hole after the db", soundCheck(), func(_ *check, h *history) { h.entries = entriesOf(12, 12) }, "revision 10, entries "},
		{"a divergence within the db", soundCheck(), func(_ *check, h *history) { h.diverged = 10 }, "revision 10, entries 11-12"},
		{"a divergence after the db", soundCheck(), func(_ *check, h *history) { h.diverged = 11 }, "revision 10, entries "},
		{"a wrong index", soundCheck(), func(c *check, _ *history) { c.wrongIndex = true }, "revision 10, detached"},
		{"an end in doubt", soundCheck(), func(c *check, _ *history) { c.mayLackEnd = true }, "revision 9, entries 10-12"},
		{"unreadable users", soundCheck(loseUsers), nil, "none"},
		{"a lost beginning", soundCheck(), func(c *check, _ *history) { c.missing = ranges{{1, 3}} }, "none"},

		{"a lost revision", soundCheck(loseRevision7), nil, rewound},
		{"no anchor before it", soundCheck(loseRevision7), func(c *check, _ *history) { c.anchors = c.anchors[1:] }, detached},
		{"a compaction at the anchor", soundCheck(loseRevision7), func(c *check, _ *history) { c.CompactRevision = 4 }, rewound},
		{"a compaction after the anchor", soundCheck(loseRevision7), func(c *check, _ *history) { c.CompactRevision = 6 }, detached},
		{"a compaction at the lost revision", soundCheck(loseRevision7), func(c *check, _ *history) { c.CompactRevision = 7 }, "none"},
		{"a divergence at the anchor", soundCheck(loseRevision7), func(_ *check, h *history) { h.diverged = 4 }, rewound},
		{"a divergence after the anchor", soundCheck(loseRevision7), func(_ *check, h *history) { h.diverged = 5 }, detached},
		{"an alarm before the anchor", soundCheck(loseRevision7), func(_ *check, h *history) { h.ruleChanges = entriesOf(3, 3) }, rewound},
		{"an alarm after the anchor", soundCheck(loseRevision7), func(_ *check, h *history) { h.ruleChanges = entriesOf(9, 9) }, detached},
		{"an alarm after the db", soundCheck(loseRevision7), func(_ *check, h *history) { h.ruleChanges = entriesOf(11, 11) }, rewound},
		{"a hole within the db", soundCheck(loseRevision7), func(_ *check, h *history) { h.entries = entriesOf(1, 8) }, detached},
		{
			"a log that ends after the lost revision", soundCheck(loseRevision7),
			func(_ *check, h *history) { h.entries, h.last.Index = entriesOf(1, 8), 8 }, "revision 4, entries 5-8",
		},
		{
			"a log that recovers less than the db has", soundCheck(loseRevision7),
			func(_ *check, h *history) { h.entries, h.last.Index = entriesOf(1, 5), 5 }, detached,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.check.anchors = []anchor{{4, 4}, {9, 9}}
			h := &history{entries: entriesOf(1, 12), last: Position{2, 12}}
			if test.change != nil {
				test.change(test.check, h)
			}

			expect.Equal(t, "base", baseText(newBase(test.check, h)), test.want)
		})
	}
}

func baseText(b *base) string {
	switch {
	case b == nil:
		return "none"
	case b.detached && len(b.entries) == 0:
		return fmt.Sprintf("revision %d, detached", b.revision)
	}

	var applied ranges
	applied.add(int64(b.index+1), int64(b.end()))
	return fmt.Sprintf("revision %d, entries %s", b.revision, rangesText(applied))
}

func TestABaseIsIntactIfItNeedsNoRepair(t *testing.T) {
	for _, test := range []struct {
		name string
		base base
		want bool
	}{
		{"an empty db", base{}, true},
		{"an intact db", base{check: soundCheck(), index: 10}, true},
		{"an earlier state", base{check: soundCheck(), index: 9}, false},
		{"a lost page", base{check: soundCheck(func(c *check) { c.lostErr = errors.New("lost") }), index: 10}, false},
		{"an inconsistency", base{check: soundCheck(func(c *check) { c.err = errors.New("inconsistent") }), index: 10}, false},
		{"a borrowed record", base{check: soundCheck(func(c *check) { c.donors = map[*tree]int{{}: 1} }), index: 10}, false},
	} {
		expect.Equal(t, test.name, test.base.isIntact(), test.want)
	}
}

func TestBasesAreRankedByWhatTheyRecover(t *testing.T) {
	worstFirst := []*base{
		nil,
		{check: soundCheck(), revision: 3, index: 20, detached: true},
		{check: soundCheck(), revision: 10, index: 10},
		{check: soundCheck(), revision: 9, index: 9, entries: entriesOf(10, 12)},
		{check: soundCheck(), revision: 10, index: 10, entries: entriesOf(11, 12)},
		{check: soundCheck(), revision: 2, index: 2, entries: entriesOf(3, 13)},
		{check: soundCheck(), revision: 14, index: 1, detached: true},
	}

	for i, a := range worstFirst {
		for j, b := range worstFirst {
			expect.Equal(t, fmt.Sprintf("%q is better than %q", baseText(a), baseText(b)), a.isBetter(b), i > j)
		}
	}
}

func TestSourcesOfAPartialResultAreRanked(t *testing.T) {
	worstFirst := []*check{
		soundCheck(loseUsers, func(c *check) { c.CompactRevision, c.count = 9, 9 }),
		soundCheck(func(c *check) { c.file.isSnapshot, c.CompactRevision, c.count = true, 8, 8 }),
		soundCheck(func(c *check) { c.CompactRevision, c.count = 1, 7 }),
		soundCheck(func(c *check) { c.CompactRevision, c.count = 2, 5 }),
		soundCheck(func(c *check) { c.CompactRevision, c.count = 2, 6 }),
	}

	for i, a := range worstFirst {
		for j, b := range worstFirst {
			expect.Equal(t, fmt.Sprintf("source %d is fuller than source %d", i, j), a.isFuller(b), i > j)
		}
	}
}

func TestADBBelongsToTheClusterByItsIDsOrItsRecords(t *testing.T) {
	own, first, unknown := new(dbFile), new(dbFile), new(dbFile)
	p := &Plan{Members: []*Member{{dbs: []*dbFile{first}}, {dbs: []*dbFile{own}}, {dbs: []*dbFile{unknown}}}}
	p.Members[1].Cluster = 7

	in := func(f *dbFile) func(*check) { return func(c *check) { c.file = f } }
	relatedTo := func(f *dbFile) func(*check) { return func(c *check) { c.others = []*tree{{file: f}} } }
	inSnapshot := in(&dbFile{isSnapshot: true})
	fitsLog := func(c *check) { c.anchors = []anchor{{2, 2}} }
	isInconsistent := func(c *check) { c.err = errors.New("inconsistent") }

	for _, test := range []struct {
		name  string
		check *check
		want  bool
	}{
		{"a directory with ids", soundCheck(in(own)), true},
		{"the newest directory, without ids", soundCheck(in(first)), true},
		{"another directory without ids", soundCheck(in(unknown)), false},
		{"records from the log", soundCheck(in(unknown), fitsLog, isInconsistent), true},
		{"records of a member", soundCheck(in(unknown), relatedTo(own)), true},
		{"records of an unknown db", soundCheck(inSnapshot, relatedTo(unknown)), false},
		{"a snapshot with records from the log", soundCheck(inSnapshot, fitsLog), true},
		{"an inconsistent snapshot", soundCheck(inSnapshot, fitsLog, isInconsistent), false},
	} {
		expect.Equal(t, test.name, p.belongs(test.check), test.want)
	}
}

func TestTheLogContinuesASnapshotOnlyWithAKnownMember(t *testing.T) {
	for _, test := range []struct {
		name    string
		member  uint64
		anchors []anchor
		entries entries
		want    bool
	}{
		{"records from the log", 1, []anchor{{2, 2}}, nil, true},
		{"entries that follow", 1, nil, entriesOf(11, 12), true},
		{"no link to the log", 1, nil, nil, false},
		{"a member that the snapshot does not list", 2, nil, entriesOf(11, 12), false},
		{"a member without ids", 0, nil, entriesOf(11, 12), true},
	} {
		p := &Plan{Members: []*Member{{}}}
		p.Members[0].Member = test.member
		c := soundCheck()
		c.members.listed = map[uint64]dbfile.Member{1: {ID: 1}}
		c.anchors = test.anchors

		expect.Equal(t, test.name, p.sharesIndexes(&base{check: c, entries: test.entries}), test.want)
	}
}

func TestTheLogAloneIsTrustedOnlyIfTheDBsAgreeWithIt(t *testing.T) {
	for _, test := range []struct {
		name         string
		check        check
		isOwn        bool
		bootstrapped bool
		diverged     uint64
	}{
		{"puts from the log", check{newestPut: 5, logged: 4}, true, true, 0},
		{"no puts", check{}, true, true, 0},
		{"no put from the log", check{newestPut: 5}, true, false, 0},
		{"a divergence", check{newestPut: 5, logged: 4, diverged: 6}, true, false, 6},
		{"a snapshot", check{newestPut: 5, diverged: 6}, false, true, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := new(dbFile)
			f.trees = []*tree{{file: f, ownCheck: &test.check}}
			p := &Plan{history: &history{bootstrapped: true}, snapshots: []*dbFile{f}}
			if test.isOwn {
				p.Members, p.snapshots = []*Member{{dbs: p.snapshots}}, nil
			}

			p.markDivergence()

			expect.Equal(t, "the log goes back to an empty db", p.history.bootstrapped, test.bootstrapped)
			expect.Equal(t, "index of the divergence", p.history.diverged, test.diverged)
		})
	}
}

func TestTheLogOfARestoredClusterDoesNotReplaceTheDB(t *testing.T) {
	p := planFor(t, optionsFor(t, eightPuts, "restored lose:2"))

	expect.Equal(t, "verdict", p.Verdict, Partial)
}

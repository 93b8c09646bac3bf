package salvage

import (
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestEachEntryAddsAtMostOneRevision(t *testing.T) {
	first := anchor{revision: 10, index: 20}
	for next, want := range map[anchor]bool{{10, 20}: true, {12, 22}: true, {11, 22}: true, {13, 22}: false, {8, 19}: false} {
		expect.Equal(t, fmt.Sprintf("%+v can precede %+v", first, next), first.canPrecede(next), want)
	}
}

func TestARevisionIsAnchoredOnlyToTheEntryThatWroteIt(t *testing.T) {
	for _, test := range []struct {
		name   string
		script script
		disk   disk
		want   []anchor
	}{
		{"unique puts", "a=1 elect a=2 -a a=3?0", "", []anchor{{2, 2}, {3, 4}, {5, 6}}},
		{"a repeated put", "a=1 b=1 a=1", "", []anchor{{3, 3}}},
		{"a repeated creation", "a=1?0 a=1?0", "", nil},

		// The record is older than the WAL, which has a failed request with the same value.
		{"a condition that names a later revision", "a=1 a=1?9", "from:3", nil},
		{"a creation for a second version", "a=1 a=2 a=2?0", "from:4", nil},
		{"an entry after that of a later revision", "a=1 b=1 a=1?1", "from:3", []anchor{{3, 3}}},
		{"an entry that the db has not applied", "a=1 a=1?1", "db:2 from:3", nil},

		// A hole may hide the same put, so only a condition can identify the entry.
		{"a put before a hole", "a=1 b=1 c=1", "hole:3", []anchor{{4, 4}}},
		{"an update before a hole", "a=1 a=2?2 b=1 c=1", "hole:4", []anchor{{3, 3}, {5, 5}}},
		{"an update of another revision before a hole", "a=1 a=2 a=3 a=3?2 b=1 c=1", "from:5 hole:6 db:5 index:7", nil},
		{"creations before a hole", "a=1?0 b=1?0 c=1 d=1", "hole:4", []anchor{{2, 2}, {3, 3}, {5, 5}}},
		{"a creation after a revision bump", "bump:100 a=1?0 b=1 c=1", "restored hole:4", []anchor{{101, 3}, {103, 5}}},
		{"a second creation before a hole", "a=1 -a a=2?0 b=1 c=1", "hole:5", []anchor{{6, 6}}},
		{"creations in the wrong order", "a=1 b=1?0 a=1?0 elect elect elect", "from:3 hole:6", []anchor{{2, 4}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			expect.Equal(t, "anchors", test.disk.check(t, test.script).anchors, test.want)
		})
	}
}

func TestADBFitsTheLogThatWritesOrUpdatesItsRecords(t *testing.T) {
	for d, want := range map[disk]bool{"db:4 from:4 to:4": true, "db:4 from:5": true, "db:4 from:5 to:6": false} {
		expect.Equal(t, string(d), d.check(t, "a=1 b=1 c=1 a=2?2 b=2?3 -c?4").fitsLog(), want)
	}
}

func TestTheConsistentIndexIsCheckedAgainstTheLog(t *testing.T) {
	for _, test := range []struct {
		name    string
		script  script
		disk    disk
		isWrong bool
	}{
		{"the right index", "a=1 b=1 c=1", "db:3", false},
		{"records of later entries", "a=1 b=1 c=1", "index:3", true},
		{"records of later entries, and a deletion", "a=1 b=1 c=1 -a", "index:3", true},
		{"another term", "a=1 b=1 c=1", "term:3", true},
		{"an etcd that stores no term", "a=1 b=1 c=1", "term:0", false},

		// With a wrong index, the log cannot tell which records the db must have.
		{"records of later entries, and a damaged value", "a=1 b=1 c=1 d=1 e=1", "index:3 zero:3", true},
		{"another term, and a lost write", "a=1 b=1 c=1", "term:3 drop:4", true},

		// Later entries repeat the values of records that are older than the WAL.
		{"one repeated value", "a=1 a=1?1", "db:2 from:3", false},
		{"repeated values, but not the newest", "a=1 b=1 c=1 a=1?1 b=1?1", "db:4 from:5", false},
		{"the newest value is repeated twice", "a=1 b=1 c=1 a=1?1 b=1?1 c=1?1 c=1?1", "db:4 from:5", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := test.disk.check(t, test.script)

			expect.Equal(t, "the index is wrong", c.wrongIndex, test.isWrong)
			expect.Equal(t, "an error is reported", c.err != nil, test.isWrong)
			expect.Equal(t, "missing revisions", rangesText(c.missing), "")
			expect.Equal(t, "repaired values", len(c.patches), 0)
		})
	}
}

func TestValuesAreRepairedFromTheLog(t *testing.T) {
	var manyPuts script
	for i := range maxPatches + 2 {
		manyPuts += script(fmt.Sprintf(" k%d=%[1]d", i))
	}

	for _, test := range []struct {
		name              string
		script            script
		disk              disk
		repaired, missing string
		diverged          uint64
	}{
		{"a changed value", "a=1 b=2 c=3", "change:3", "3", "", 0},
		{"a changed key", "a=1 b=2 c=3", "rekey:3", "3", "", 0},
		{"the first value", "a=1 b=2", "zero:2", "2", "", 0},
		{"the last value", "a=1 b=2", "change:3", "3", "", 0},
		{"a value with a lease", "a=1 grant:7 b=2@7", "change:3", "3", "", 0},
		{"a value after a deletion", "a=1 -a b=2 c=3", "change:4", "4", "", 0},
		{"a value after a hole", "a=1 b=2 c=3 d=4 e=5", "hole:3 change:5", "5", "", 0},
		{"a value after a put that keeps its lease", "grant:7 a=1@7 a=2@same b=3 c=4", "change:5", "5", "", 0},

		{"two puts may be the original", "a=1 b=2 b=3 c=4", "change:3-4", "", "3-4", 0},
		{"no put has the size", "a=1 b=2 c=3", "cut:3", "", "3", 0},
		{"too many values differ", "a=x" + manyPuts, "change:3-99", "3-66", "67-68", 0},

		{"the put is in a hole", "a=1?0 b=2 c=3", "hole:3", "", "", 0},
		{"the put is older than the WAL", "a=1 b=2 c=3", "from:3", "", "", 0},
		{"the value comes from a restore", "a=1 b=2", "zero:2 restored", "", "", 0},

		{"the log may be wrong at a restart", "a=1 b=2 elect c=3", "change:3", "", "", 5},
		{"a value that looks damaged at a restart", "a=1 b=2 elect c=3", "zero:3", "3", "", 0},
		{"a snapshot at a restart", "a=1 b=2 elect c=3", "change:3 snapshot", "3", "", 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := test.disk.history(t, test.script)
			c := test.disk.trees(t, test.script, h)[0].ownCheck

			var repaired ranges
			written := test.script.stateAt(len(test.script.words())).records
			for r := range c.patched(t.Context(), h) {
				if _, ok := c.patches[string(r.RawKey)]; ok {
					repaired.add(r.Main, r.Main)
					_, want := disk("").stored(written[r.Main-2])
					expect.Equal(t, fmt.Sprint("record of revision ", r.Main), r.RawValue, want)
				}
			}

			expect.Equal(t, "repaired revisions", rangesText(repaired), test.repaired)
			expect.Equal(t, "missing revisions", rangesText(c.missing), test.missing)
			expect.Equal(t, "index of the divergence", c.diverged, test.diverged)
			expect.Equal(t, "an error is reported", c.err != nil, test.repaired+test.missing != "")
		})
	}
}

func TestTheSearchForAnOriginalKeepsTwoPuts(t *testing.T) {
	h := disk("").history(t, "a=1 a=2 a=3")

	similar, err := similarPuts(t.Context(), h.entries, dbfile.Record{Key: []byte("/a"), Value: []byte(valueOf("4"))})

	expect.NoError(t, err)
	expect.Equal(t, "number of puts", len(similar), 2)
}

func TestACheckFailsIfTheLogBecomesUnreadable(t *testing.T) {
	const s = "a=1 b=2 c=3"
	h := disk("").history(t, s)
	damaged := disk("change:3").trees(t, s, h)[0]
	must.Do(h.entries[0].file.Close())

	_, err := checkRecords(t.Context(), &merge{tree: damaged}, h)

	expect.Contains(t, err, "read entry 2")
}

func TestLostLastWritesAreNoticed(t *testing.T) {
	for _, test := range []struct {
		name    string
		script  script
		disk    disk
		missing string
	}{
		{"a put", "a=1 b=1 c=1", "drop:3-4", "3-end"},
		{"an update", "a=1 a=2?2", "drop:3", "3-end"},
		{"a creation of a key that was deleted", "a=1 -a b=1 a=2?0", "drop:5", "5-end"},
		{"a put with a lease", "grant:7 a=1 b=1@7", "drop:3", "3-end"},
		{"a deletion", "a=1 -a", "drop:3", "3-end"},
		{"a deletion of a range", "a=1 -a..c", "drop:3", "3-end"},
		{"a revocation", "grant:7 a=1@7 revoke:7", "drop:3", "3-end"},
		{"a put after a compaction", "a=1 compact:2 b=1", "drop:3", "3-end"},
		{"a put in a short WAL", "a=1 b=1 c=1", "to:3 drop:3-4", "3-end"},
		{"a put after an anchor in a short WAL", "a=1?0 b=1 c=1", "to:3 drop:3-4", "3-end"},
		{"an update after a lost page", eightPuts + " a=2", "lose:4 drop:10", "3-5 10-end"},
		{"a put of a later term, if the db has no term", "a=1 elect b=1 c=1", "to:4 drop:3-4 term:0", "3-end"},
		{"an earlier put, in a snapshot", "a=1 !b=1 c=1 d=1", "snapshot drop:4", "4-end"},

		// The log does not prove that these requests have left a record.
		{"repeated puts", "a=1 b=1 b=1", "", ""},
		{"a failed condition", "a=1 a=2?1 a=2?0 -a?1", "", ""},
		{"a deletion of an unknown key", "a=1 -b", "", ""},
		{"a deletion of an empty range", "b=1 -b..a", "", ""},
		{"a put with an unknown lease", "a=1 b=1@7", "", ""},
		{"a put that keeps the lease of an unknown key", "a=1 b=1@same", "", ""},
		{"a revocation that has deleted its keys", "grant:7 a=1@7 revoke:7", "", ""},
		{"a revocation of a lease that still exists", "grant:7 a=1@7 !revoke:7", "", ""},
		{"a put before the last anchor", "a=1 !b=1 c=1", "", ""},
		{"a put during an alarm", "a=1 !b=1 disarm", "", ""},
		{"a put before a hole", "a=1?0 !b=1 c=1 c=1", "hole:4", ""},
		{"a compacted put", "a=1 b=1 -b c=1 c=1 compact:6", "", ""},
		{"a put that was compacted after the end of the WAL", "a=1 b=1 -b c=1 compact:5", "to:4", ""},
		{"a put of a later term than the db's", "a=1 elect b=1 c=1", "to:4 drop:3-4 term:2", ""},
		{"a creation of a key on a lost page", eightPuts + " c=2?0", "lose:4", "3-5"},
		{"an update on the lost last page", eightPuts + " a=2", "lose:10", "7-end"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := test.disk.check(t, test.script)

			expect.Equal(t, "missing revisions", rangesText(c.missing), test.missing)
			expect.Equal(t, "an error is reported", c.err != nil, test.disk.has("drop") && test.missing != "")
			expect.Equal(t, "the end is in doubt", c.mayLackEnd, false)
		})
	}
}

func TestAWriteThatEtcdMayHaveRefusedIsNotMissing(t *testing.T) {
	for _, d := range []disk{"auth", "alarm"} {
		t.Run(string(d), func(t *testing.T) {
			c := d.check(t, "a=1 !b=1")

			expect.NoError(t, c.err)
			expect.Equal(t, "missing revisions", rangesText(c.missing), "")
			expect.Equal(t, "the end is in doubt", c.mayLackEnd, true)
		})
	}
}

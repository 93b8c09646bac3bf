package salvage

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// treesOf returns the trees of all disks, and the raft log of the first disk.
func treesOf(t *testing.T, s script, disks []disk) (all []*tree, _ *history) {
	h := disks[0].history(t, s)
	for _, d := range disks {
		all = append(all, d.trees(t, s, h)...)
	}
	return all, h
}

func TestADBIsRepairedFromOtherDBs(t *testing.T) {
	// merged lists the revisions of the first disk after the merge.
	type merged struct{ right, wrong, missing, borrowed, unconfirmed string }

	const s = eightPuts + " i=1 j=1" // the pages hold the revisions 2-3, 4-5, 6-7 and 8-11
	for _, test := range []struct {
		name  string
		disks []disk
		want  merged
	}{
		{"alone", []disk{"no-wal"}, merged{right: "2-11", unconfirmed: "2-11"}},
		{"an older db confirms its records", []disk{"no-wal", "db:6"}, merged{right: "2-11", unconfirmed: "7-11"}},
		{"a digest confirms all records", []disk{"no-wal snapshot"}, merged{right: "2-11"}},

		{"a lost page", []disk{"no-wal lose:4", ""}, merged{right: "2-11", borrowed: "4-5", unconfirmed: "4-5"}},
		{"a lost first page", []disk{"no-wal lose:2", "snapshot"}, merged{right: "2-11", borrowed: "2-3"}},
		{"a lost last page", []disk{"no-wal lose:8", "snapshot"}, merged{right: "2-11", missing: "12-end", borrowed: "8-11"}},
		{"different lost pages", []disk{"no-wal lose:4", "lose:8"}, merged{right: "2-11", borrowed: "4-5", unconfirmed: "4-5 8-11"}},
		{"both have lost the page", []disk{"no-wal lose:4", "lose:4"}, merged{right: "2-3 6-11", missing: "3-5"}},
		{
			"the other db ends within the page", []disk{"no-wal lose:4", "db:4 snapshot"},
			merged{right: "2-4 6-11", missing: "5", borrowed: "4", unconfirmed: "6-11"},
		},
		{"a newer db fills a page", []disk{"no-wal db:9 lose:4", "snapshot"}, merged{right: "2-9", borrowed: "4-5"}},
		{"a newer db does not fill the end", []disk{"no-wal db:9 lose:9", ""}, merged{right: "2-5", missing: "6-end"}},
		{"only lost pages are filled", []disk{"no-wal lose:4 drop:11", "snapshot"}, merged{right: "2-10", borrowed: "4-5"}},
		{"the same compaction", []disk{"no-wal lose:4 compacted:6", "compacted:6 snapshot"}, merged{right: "2-11", borrowed: "4-5"}},
		{"another compaction", []disk{"no-wal lose:4", "compacted:6"}, merged{right: "2-3 6-11", missing: "3-5"}},
		{"another cluster", []disk{"no-wal lose:4", "foreign"}, merged{right: "2-3 6-11", missing: "3-5", unconfirmed: "2-3 6-11"}},
		{
			"the previous commit fills, but does not confirm", []disk{"no-wal previous:10 lose:11"},
			merged{right: "2-10", missing: "11-end", borrowed: "8-10", unconfirmed: "2-10"},
		},
		{
			"the previous commit has lost the page too", []disk{"no-wal previous:10 lose:4"},
			merged{right: "2-3 6-11", missing: "3-5", unconfirmed: "2-3 6-11"},
		},

		{"two dbs outvote one", []disk{"no-wal change:4", "", ""}, merged{right: "2-11", borrowed: "4"}},
		{"one db does not outvote two", []disk{"no-wal", "change:4", ""}, merged{right: "2-11"}},
		{"a tie", []disk{"no-wal change:4", ""}, merged{right: "2-3 5-11", wrong: "4", missing: "4", unconfirmed: "4"}},
		{"a digest outweighs two dbs", []disk{"no-wal change:4", "change:4", "snapshot"}, merged{right: "2-11", borrowed: "4"}},
		{"the log outweighs two dbs", []disk{"from:4 change:4", "change:4", ""}, merged{right: "2-11", borrowed: "4"}},
		{"a tie with zeros in this db", []disk{"no-wal zero:4", ""}, merged{right: "2-11", borrowed: "4", unconfirmed: "4"}},
		{"a tie with zeros in the other db", []disk{"no-wal", "zero:4"}, merged{right: "2-11", unconfirmed: "4"}},
		{
			"the commits of a file share one vote", []disk{"no-wal", "change:4 previous:10 lose:11"},
			merged{right: "2-11", missing: "4", unconfirmed: "4 11"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			all, h := treesOf(t, s, test.disks)
			c, err := all[0].checkWith(t.Context(), all, h)
			expect.NoError(t, err)

			var right, wrong, borrowed, unconfirmed ranges
			written := s.stateAt(len(s.words())).records
			for r := range c.records(t.Context(), h) {
				if _, want := disk("").stored(written[r.Main-2]); bytes.Equal(r.RawValue, want) {
					right.add(r.Main, r.Main)
				} else {
					wrong.add(r.Main, r.Main)
				}
				if r.from != all[0] {
					borrowed.add(r.Main, r.Main)
				}
				if !r.confirmed {
					unconfirmed.add(r.Main, r.Main)
				}
			}

			got := merged{rangesText(right), rangesText(wrong), rangesText(c.missing), rangesText(borrowed), rangesText(unconfirmed)}
			expect.Equal(t, "revisions", got, test.want)
			for range c.patched(t.Context(), h) {
				break // an iterator that continues after this panics
			}
		})
	}
}

// A compaction hides that the oldest records are lost, unless another db still has them.
func TestALostBeginningIsNoticed(t *testing.T) {
	for _, test := range []struct {
		name    string
		disks   []disk
		missing string
	}{
		{"the other db has older records", []disk{"no-wal compacted:6 drop:2-3", "compacted:6"}, "1-end"},
		{"the other db begins alike", []disk{"no-wal compacted:6 drop:2-3", "compacted:6 drop:2-3"}, ""},
		{"the other db is compacted less", []disk{"no-wal compacted:6 drop:2-3", "compacted:5"}, ""},
		{"the older record is inconsistent", []disk{"no-wal compacted:6 drop:2-3", "compacted:6 drop:2 created:3=2"}, ""},
		{"the previous commit has no records", []disk{"no-wal previous:1"}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			all, h := treesOf(t, eightPuts, test.disks)

			c, err := all[0].checkWith(t.Context(), all, h)

			expect.NoError(t, err)
			expect.Equal(t, "missing revisions", rangesText(c.missing), test.missing)
		})
	}
}

// A second check reads the db again, and a vote reads all dbs.
func TestDBsAreReadAgainOnlyIfThatCanHelp(t *testing.T) {
	for _, test := range []struct {
		disks                 []disk
		needsCheck, needsVote bool
	}{
		{[]disk{"no-wal"}, false, false},
		{[]disk{"no-wal previous:8 lose:4"}, false, false},
		{[]disk{"", ""}, false, false},
		{[]disk{"no-wal", ""}, true, false},
		{[]disk{"", "change:4"}, true, true},
		{[]disk{"", "change:4", ""}, true, true},
		{[]disk{"lose:4", ""}, true, true},
		{[]disk{"compacted:6 drop:2-3 from:4", "compacted:6"}, true, false},
	} {
		t.Run(fmt.Sprintf("%q", test.disks), func(t *testing.T) {
			all, _ := treesOf(t, eightPuts, test.disks)

			m := newMerge(all[0], all)

			expect.Equal(t, "needs a second check", !m.addsNothing(), test.needsCheck)
			expect.Equal(t, "needs a vote", m.needsVote, test.needsVote)
			expect.Equal(t, "other trees", len(m.others), len(all)-1)
		})
	}
}

func TestTheEmptyRecordOfARevisionBumpSurvivesAVote(t *testing.T) {
	all, h := treesOf(t, "a=1 bump:10 b=1 c=1 d=1", []disk{"no-wal", "change:11", ""})

	c, err := all[0].checkWith(t.Context(), all, h)

	expect.NoError(t, err)
	var revisions []int64
	for r := range c.records(t.Context(), h) {
		revisions = append(revisions, r.Main)
	}
	expect.Equal(t, "revisions", revisions, []int64{2, 10, 11, 12, 13})
}

func TestAFileVotesForTheValueOfEachOfItsCommits(t *testing.T) {
	copyIn := func(f *dbFile, value string) *cursor {
		return &cursor{tree: &tree{file: f}, RawRecord: dbfile.RawRecord{RawValue: []byte(value)}}
	}
	own, other := new(dbFile), new(dbFile)

	best := vote([]*cursor{copyIn(own, "changed"), copyIn(own, "right"), copyIn(other, "right")}, new(history))

	expect.Equal(t, "value", string(best.RawValue), "right")
	expect.Equal(t, "disputed", best.disputed, false)
}

func TestOnlyAValueThatLooksDamagedLosesATie(t *testing.T) {
	sound, zeroed := "k8s:enc:"+"data", "k8s:enc:"+string(zeroSector)
	for _, test := range []struct {
		name, a, b string
		want       int
	}{
		{"both look sound", sound, sound + "!", 0},
		{"one looks damaged", sound, zeroed, 1},
		{"both look damaged", zeroed, zeroed + "!", 0},
		{"the other may have lost its prefix", "\x00\x00\x00\x00enc:data", zeroed, 0},
	} {
		a, b := dbfile.Record{Key: []byte("/a"), Value: []byte(test.a)}, dbfile.Record{Key: []byte("/a"), Value: []byte(test.b)}
		expect.Equal(t, test.name, compareDamage(a, b), test.want)
		expect.Equal(t, test.name+", reversed", compareDamage(b, a), -test.want)
	}
}

package salvage

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// sourcesOf returns the plan's sources in a short form, such as "m1: up to revision 5; the WAL: entries 6 to 9".
func sourcesOf(p *Plan) string {
	root := filepath.Dir(p.Members[0].Dir) + "/"
	return strings.NewReplacer(root, "", "/snap/db", "").Replace(strings.Join(p.Sources, "; "))
}

func TestExactVerdicts(t *testing.T) {
	// outcome is what a plan promises. last is the index of the last entry in the result.
	type outcome struct {
		verdict   Verdict
		last      uint64
		laterData bool
		sources   string
	}

	for _, test := range []struct {
		name   string
		script script
		disks  []disk
		want   outcome
	}{
		{"an intact member", eightPuts, []disk{""}, outcome{Complete, 9, false, "m1: up to revision 9"}},
		{
			"entries that are not known to be committed", eightPuts, []disk{"db:5 commit:5"},
			outcome{Complete, 9, false, "m1: up to revision 5; the WAL: entries 6 to 9"},
		},
		{"a lost db", eightPuts, []disk{"no-db"}, outcome{Complete, 9, false, "the WAL: entries 1 to 9"}},
		{"the whole log is preferred to a repair", eightPuts, []disk{"zero:4"}, outcome{Complete, 9, false, "the WAL: entries 1 to 9"}},
		{"a repaired value", eightPuts, []disk{"zero:4 from:2"}, outcome{Complete, 9, false, "m1: up to revision 9; the WAL: 1 value"}},
		{
			"a lost page", eightPuts, []disk{"lose:6 from:3"},
			outcome{Complete, 9, false, "m1: up to revision 4; the WAL: entries 5 to 9"},
		},
		{
			"a lost last commit", eightPuts, []disk{"previous:8 lose:9 from:9"},
			outcome{Complete, 9, false, "m1 as of its previous transaction: up to revision 8; the WAL: entries 9 to 9"},
		},

		// Acknowledged writes are lost, or may be.
		{"a hole in the WAL", eightPuts, []disk{"db:4 hole:7"}, outcome{Prefix, 6, true, "m1: up to revision 4; the WAL: entries 5 to 6"}},
		{"a damaged last entry", eightPuts, []disk{"db:8 hole:9"}, outcome{Prefix, 8, false, "m1: up to revision 8"}},
		{"a lost WAL", eightPuts, []disk{"no-wal"}, outcome{Prefix, 9, false, "m1: up to revision 9"}},
		{"a db that is ahead of the WAL", eightPuts, []disk{"to:7"}, outcome{Prefix, 9, false, "m1: up to revision 9"}},
		{"a damaged db that is ahead of the WAL", eightPuts, []disk{"lose:4 to:7"}, outcome{Prefix, 7, true, "the WAL: entries 1 to 7"}},
		{"a lost page before the WAL", eightPuts, []disk{"lose:4 from:6"}, outcome{Prefix, 0, true, "m1: up to revision 2"}},
		{"a lost page without a WAL", eightPuts, []disk{"lose:4 no-wal"}, outcome{Prefix, 0, true, "m1: up to revision 2"}},
		{"a wrong index", eightPuts, []disk{"term:3 from:2"}, outcome{Prefix, 0, true, "m1: up to revision 9"}},
		{
			"a lost last page that may have had more", eightPuts, []disk{"lose:9 raft-snapshot:9 from:10", "snapshot"},
			outcome{Prefix, 0, false, "m1: up to revision 9; backup: 4 records"},
		},
		{"unreadable members", eightPuts, []disk{"bad-members from:2"}, outcome{Prefix, 9, false, "m1: up to revision 9"}},
		{"a log that differs from the db", "a=1 b=2 elect c=3", []disk{"change:3"}, outcome{Prefix, 5, false, "m1: up to revision 4"}},

		{
			"the newest log continues the db of another member", eightPuts + " add:2", []disk{"db:4 to:6", "no-db from:6"},
			outcome{Complete, 10, false, "m1: up to revision 4; the WAL: entries 5 to 10"},
		},
		{
			"a db after a hole", eightPuts + " add:2", []disk{"db:4 hole:6", "db:7 to:9 hole:6"},
			outcome{Complete, 10, false, "m2: up to revision 7; the WAL: entries 8 to 10"},
		},
		{
			"an intact db is preferred to a repair", eightPuts + " add:2", []disk{"lose:4 from:9", "from:9"},
			outcome{Complete, 10, false, "m2: up to revision 9"},
		},
		{
			"an intact db is preferred to one that is outvoted", eightPuts + " add:2 add:3", []disk{"change:4 from:9", "from:9", "from:9"},
			outcome{Complete, 11, false, "m2: up to revision 9"},
		},
		{
			"an older db does not replace a newer one", eightPuts + " add:2", []disk{"db:6 hole:4 hole:7", "db:2 to:3"},
			outcome{Prefix, 6, true, "m1: up to revision 6"},
		},
		{
			"a db that is ahead of the newest log", eightPuts, []disk{"db:6 to:6", "no-wal"},
			outcome{Prefix, 9, false, "m2: up to revision 9"},
		},
		{"an unknown cluster's db", eightPuts, []disk{"db:6 to:6", "no-wal foreign"}, outcome{Complete, 6, false, "m1: up to revision 6"}},

		{
			"a backup replaces the db", eightPuts, []disk{"no-db from:4", "snapshot db:5"},
			outcome{Complete, 9, false, "backup: up to revision 5; the WAL: entries 6 to 9"},
		},
		{
			"a backup fills a lost page", eightPuts, []disk{"lose:4 from:9", "snapshot db:6"},
			outcome{Complete, 9, false, "m1: up to revision 9; backup: 2 records"},
		},
		{
			"a backup without a link to the log", eightPuts, []disk{"db:5 no-wal", "snapshot"},
			outcome{Prefix, 5, false, "m1: up to revision 5"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := optionsFor(t, test.script, test.disks...)
			o.AcceptPartial = !test.want.laterData // it must then make no difference

			p := planFor(t, o)

			expect.Equal(t, "outcome", outcome{p.Verdict, p.Last.Index, p.LaterData, sourcesOf(p)}, test.want)
			expect.Equal(t, "complete", p.Complete, test.want.verdict == Complete)
			expect.Equal(t, "exact", p.Verdict.IsExact(), true)
			expect.NoError(t, p.Err())
		})
	}
}

func TestPartialVerdicts(t *testing.T) {
	type outcome struct {
		missing      string
		settingsLost bool
		sources      string
	}
	const lastWrites = "the WAL: the last write to each key"

	for _, test := range []struct {
		name  string
		disks []disk
		want  outcome
	}{
		{"only a part of the WAL", []disk{"no-db from:5"}, outcome{"", true, lastWrites}},
		{"a lost first page", []disk{"lose:2 no-wal"}, outcome{"1-3", false, "m1: up to revision 9; m1: all readable pages"}},
		{"unreadable users", []disk{"bad-auth no-wal"}, outcome{"", true, "m1: up to revision 9; m1: all readable pages"}},
		{"writes after a hole", []disk{"db:4 hole:7"}, outcome{"", false, "m1: up to revision 4; m1: all readable pages; " + lastWrites}},
		{
			"the fuller db is the source", []disk{"lose:2 lose:6 from:9", "lose:2 from:9 id:2"},
			outcome{"1-3", false, "m1: up to revision 9; m2: 4 records; m2: all readable pages; m1: all readable pages"},
		},
		{
			"a db of an unknown cluster is not used", []disk{"lose:2 from:9", "no-wal foreign"},
			outcome{"1-3", false, "m1: up to revision 9; m1: all readable pages"},
		},
		{
			"a related db without ids is used", []disk{"lose:2 from:9", "no-wal lose:2 lose:6"},
			outcome{"1-3", false, "m1: up to revision 9; m2: all readable pages; m1: all readable pages"},
		},
		{
			"a db without ids that fits the log is used", []disk{"no-db from:9", "no-wal lose:2"},
			outcome{"1-3", false, "m2: up to revision 9; m2: all readable pages"},
		},
		{
			"a backup that fits the log is used", []disk{"lose:2 from:3", "snapshot db:3 bad-auth"},
			outcome{"1-3", false, "m1: up to revision 9; backup: all readable pages; m1: all readable pages"},
		},
		{
			"an unrelated db of a member is used", []disk{"lose:2 from:9", "db:3 from:3 to:3"},
			outcome{"1-3", false, "m1: up to revision 9; m2: all readable pages; m1: all readable pages"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := optionsFor(t, eightPuts, test.disks...)
			o.AcceptPartial = true

			p := planFor(t, o)

			expect.Equal(t, "verdict", p.Verdict, Partial)
			expect.Equal(t, "outcome", outcome{rangesText(p.Missing), p.SettingsLost, sourcesOf(p)}, test.want)
			expect.Equal(t, "exact", p.Verdict.IsExact(), false)
			expect.NoError(t, p.Err())
		})
	}
}

func TestAnInexactResultIsRefusedByDefault(t *testing.T) {
	for _, test := range []struct {
		disk    disk
		verdict Verdict
		err     string
	}{
		{"no-db no-wal", Lost, "no recoverable data"},
		{"lose:2 no-wal", Partial, "cannot recover a complete, consistent state"},
		{"zero:4 no-wal", Partial, `the value of "/c" looks damaged`},
	} {
		t.Run(string(test.disk), func(t *testing.T) {
			p := planFor(t, optionsFor(t, eightPuts, test.disk))

			_, err := p.Write(t.Context(), filepath.Join(t.TempDir(), "salvaged.db"))

			expect.Equal(t, "verdict", p.Verdict, test.verdict)
			expect.ErrorIs(t, err, fail.ErrVerification)
			expect.Contains(t, err, test.err)
		})
	}
}

func TestCompleteNeedsTheLogsOfAMajority(t *testing.T) {
	const three = "add:2 add:3 a=1 b=1" // entries 2 to 5
	for _, test := range []struct {
		name      string
		script    script
		disks     []disk
		survivors string
		strangers int
		want      Verdict
	}{
		{"one of three", three, []disk{""}, "1 of 3", 0, Prefix},
		{"two of three", three, []disk{"", "db:4 to:4"}, "2 of 3", 0, Complete},
		{"one of two", "add:2 a=1", []disk{""}, "1 of 2", 0, Prefix},
		{"the members come from the log", three, []disk{"no-db"}, "1 of 3", 0, Prefix},
		{"a log that has lost its end", three, []disk{"", "db:4 hole:5"}, "1 of 3", 0, Prefix},
		{"a log with a hole", three, []disk{"", "hole:4"}, "2 of 3", 0, Complete},
		{"a learner does not vote", "add:2 learner:3 a=1", []disk{"", "id:3"}, "1 of 2", 0, Prefix},

		{"the only member, without ids", "a=1", []disk{"no-ids"}, "1 of 1", 0, Complete},
		{"two directories without ids", "a=1", []disk{"no-ids", "no-ids"}, "1 of 1", 0, Complete},
		{"one of three, without ids", three, []disk{"no-ids", ""}, "1 of 3", 0, Prefix},
		{"a member that the cluster does not list", "a=1", []disk{"id:2"}, "0 of 1", 1, Prefix},
		{"a removed member", three + " remove:3", []disk{"", "", "db:5 to:5"}, "2 of 2", 1, Prefix},
		{"a member with another log", three, []disk{"", "", "foreign db:4 to:4"}, "2 of 3", 1, Prefix},
		{"unknown members", three, []disk{"no-db from:4"}, "0 of 0", 0, Partial},

		{"a committed removal", "add:2 a=1 remove:2", []disk{"db:3"}, "1 of 1", 0, Complete},
		{"a removal in progress", "add:2 a=1 remove:2", []disk{"db:3 commit:3"}, "1 of 1", 0, Prefix},
		{"an addition in progress", "a=1 add:2", []disk{"db:2 commit:2"}, "1 of 2", 0, Prefix},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := planFor(t, optionsFor(t, test.script, test.disks...))

			expect.Equal(t, "surviving voters", fmt.Sprint(p.Survivors, " of ", p.Voters), test.survivors)
			expect.Equal(t, "strangers", len(p.Strangers), test.strangers)
			expect.Equal(t, "verdict", p.Verdict, test.want)
		})
	}
}

func TestV2KeysAreFoundBeforeEtcd36(t *testing.T) {
	for _, test := range []struct {
		script script
		disk   disk
		want   bool
	}{
		{"a=1", "", false},
		{"a=1 v2", "", true},
		{"a=1 v2", "no-db", true},
		{"a=1 v2", "v3.6", false},
	} {
		p := planFor(t, optionsFor(t, test.script, test.disk))

		expect.Equal(t, fmt.Sprintf("%q on the disk %q has v2 keys", test.script, test.disk), p.HasV2Keys(), test.want)
	}
}

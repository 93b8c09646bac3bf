package source_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

var (
	now        = source.Query{Ref: source.Now}
	latest     = source.Query{Ref: snapshot.Latest}
	tolerant   = source.Query{Ref: source.Now, Tolerant: true}
	unattended = source.Query{Ref: source.Now, Unattended: true}
)

func atRevision(n int64) source.Query { return source.Query{Ref: source.Now, Revision: n} }

func atMinute(n int) source.Query { return source.Query{Ref: source.Now, Time: minute(n)} }

// from makes a query start at the backup of lineage a that was taken at a minute.
func from(at int, q source.Query) source.Query {
	q.Ref = idOf("a", at, at)
	return q
}

func withLive(letter string, q source.Query) source.Query {
	q.Live = live(letter)
	return q
}

func withStandby(letter string, q source.Query) source.Query {
	q.Standby = lineageOf(letter)
	return q
}

// describe returns a choice as "a10 to 20 in store1": that store replays its log onto backup a10, up to revision 20. Whatever else
// the choice reports follows.
func describe(q source.Query, c *source.Choice) string {
	text := nameOf(c.Backup.ID)
	if c.Moment != nil {
		text += fmt.Sprint(" to ", c.Revision)
	}
	text += " in " + c.URL

	switch {
	case c.Until.IsZero():
		text += ", undated"
	case !q.HasMoment() && minuteOf(c.Until) != int(c.Revision):
		text += fmt.Sprint(", until ", minuteOf(c.Until))
	}
	for _, other := range c.Copies {
		text += ", copy in " + other.URL
	}
	for _, b := range c.Later {
		text += ", later " + nameOf(b.ID)
	}
	for _, p := range c.Passed {
		text += ", passed " + p.URL
		if p.ID != "" {
			text += "/" + nameOf(p.ID)
		}
	}

	if c.Unreadable != nil {
		text += ", unreadable"
	}
	if c.Damage != nil {
		text += ", damage"
	}
	if c.Unread != nil {
		text += ", unread"
	}
	return text
}

// A choiceCase has stores as fakeStores takes them. It wants a choice as describe returns it, or "error: " and a part of the error
// or its hint.
type choiceCase struct {
	name   string
	stores string
	query  source.Query
	want   string
}

func checkChoices(t *testing.T, cases []choiceCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			choice, err := fakeStores(c.stores).Choose(t.Context(), c.query)

			part, wantsError := strings.CutPrefix(c.want, "error: ")
			switch {
			case err == nil:
				expect.Equal(t, "choice", describe(c.query, choice), c.want)
			case wantsError:
				expect.Contains(t, err.Error()+"\n"+fail.Hint(err).Text, part)
			default:
				t.Errorf("got the error %v, want %s", err, c.want)
			}
		})
	}
}

func TestNewestDataOfAllStoresIsChosen(t *testing.T) {
	checkChoices(t, []choiceCase{
		{"the newest backup", "a10, a20", now, "a20 in store0"},
		{"a newer backup in the second store", "a10 | a10, a20", now, "a20 in store1"},
		{"a newer backup in the first store", "a10, a20 | a10", now, "a20 in store0"},
		{"the log after the backup", "a10, a10-15", now, "a10 to 15 in store0"},
		{"latest ignores the log", "a10, a10-15", latest, "a10 in store0"},
		{"a log that leads past the other store's backup", "a13 | a10, a10-15", now, "a10 to 15 in store1"},
		{"a backup after the other store's log", "a10, a10-15 | a20", now, "a20 in store1"},
		{"a backup after its own store's log", "a10, a10-15, a20", now, "a20 in store0"},
		{"a revision counts more than a date", "a30 rev=10 | a20", now, "a20 in store1"},
		{"the date breaks a tie", "a10 | a20 rev=10", now, "a20 in store1, until 20"},
		{"an idle log makes the state more recent", "a10, a10-15 | a10, a10-15 until=30", now,
			"a10 to 15 in store1, until 30, copy in store0"},
		{"the first of equal copies", "a10 | a10 | a10", now, "a10 in store0, copy in store1, copy in store2"},
		{"a log that ends at the backup", "a10 | a5, a5-10, a10", now, "a10 to 10 in store1, copy in store0"},
		{"a shorter log is not a copy", "a10, a10-12 | a10, a10-15", now, "a10 to 15 in store1"},
		{"a copy that can be decrypted", "a10 encrypted | a10", now, "a10 in store1, copy in store0"},
		{"a missing key does not lead to older data", "a10 | a20 encrypted", now, "a20 in store1"},
		{"a copy without its data", "a10 hollow | a10", now, "a10 in store1, copy in store0, passed store0/a10"},
		{"missing data does not lead to older data", "a10 | a20 hollow", now, "a20 in store1"},
		{"an id", "a10 | a20", from(10, now), "a10 in store0"},
		{"an empty store", " | a10", now, "a10 in store1"},
	})
}

func TestUntrustedBackupsAreSkippedAndReported(t *testing.T) {
	checkChoices(t, []choiceCase{
		{"a suspicious backup", "a10, a20 suspicious", now, "a10 in store0, later a20"},
		{"an emergency backup", "a10, a20 emergency", now, "a10 in store0, later a20"},
		{"each is named once, oldest first", "a10, a30 emergency | a5, a20 emergency, a30 emergency", now,
			"a10 in store0, later a20, later a30"},
		{"one before the choice is not named", "a10, a20 suspicious | a30", now, "a30 in store1"},
		{"only suspicious backups", "a10 suspicious", now, "error: are suspicious"},
		{"the log continues a suspicious backup", "a10 suspicious, a10-15", now, "a10 to 15 in store0"},
		{"the log of another store continues it too", "a10 suspicious, a10-15 | a5, a10 suspicious", now, "a10 to 15 in store0"},
		{"another store suspects the same backup", "a20 | a10, a20 suspicious", now, "a10 in store1, later a20"},
		{"another store suspects the lineage", "b30 | a10, b20 suspicious", unattended, "a10 in store1, later b20"},
		{"another store suspects another lineage", "d30 | a10, b20 suspicious", unattended, "d30 in store0"},
		{"a store without a trusted backup suspects the lineage", "b30 | b20 suspicious", now, "b30 in store0"},
		{"another store has only an emergency backup of the lineage", "b30 | a10, b20 emergency", unattended, "b30 in store0"},
	})
}

func TestDatesInTheFutureAreNotTrusted(t *testing.T) {
	checkChoices(t, []choiceCase{
		{"a little ahead", "a10003 rev=20", now, "a10003 in store0, until 10000"},
		{"ahead, with the highest revision", "a10 | a10030 rev=20", now, "a10030 in store1, undated"},
		{"ahead, with a lower revision", "a30 | a10030 rev=20", now, "a30 in store0, passed store1/a10030"},
		{"the same in one store", "a30, a10030 rev=20", now, "a30 in store0, passed store0/a10030"},
		{"the end of the log is ahead", "a10, a10-15 until=10030", now, "a10 to 15 in store0, until 10"},
		{"the backup is ahead of its log", "a20 rev=10, a10-15", now, "a20 to 15 in store0, until 20"},
		{"a lineage that is less than an hour ahead", "a30 | b10030 rev=5", unattended, "b10030 in store1, undated"},
		{"a lineage that is far ahead", "a30 | b10090 rev=5", unattended, "a30 in store0, passed store1/b10090"},
	})
}

func TestHigherRevisionWinsAfterAClockWasSetBack(t *testing.T) {
	checkChoices(t, []choiceCase{
		{"latest", "a10 rev=30, a20", latest, "a10 in store0, until 10"},
		{"now", "a10 rev=30, a20", now, "a10 in store0, until 10"},
		{"without a user", "a10 rev=30, a20", unattended, "a10 in store0, until 10"},
		{"the highest of several", "a5 rev=40, a10 rev=30, a20", latest, "a5 in store0, until 5"},
		{"the log continues it", "a10 rev=30, a20, a30-35", unattended, "a10 to 35 in store0"},
		{"a time goes by the date", "a10 rev=30, a20", source.Query{Ref: "@2026-01-01T00:25:00Z"}, "a20 in store0"},
		{"another lineage does not count", "b10 rev=30, a20", latest, "a20 in store0"},
		{"a suspicious backup", "a10 rev=30 suspicious, a20", latest, "a20 in store0, later a10"},
		{"an emergency backup", "a5 rev=25, a10 rev=30 emergency, a20", latest, "a5 in store0, until 5, later a10"},
		{"an unreadable backup", "a10 rev=30 unreadable, a20", latest, "error: cannot be read"},
		{"an unreadable backup with a lower revision", "a5 rev=40, a10 rev=30 unreadable, a20", latest, "a5 in store0, until 5"},
	})
}

// Older data is never chosen silently if a store has lost newer data.
func TestLossOfNewerDataIsReported(t *testing.T) {
	lenientAt := func(revision int64) source.Query {
		return source.Query{Ref: source.Now, Revision: revision, Tolerant: true}
	}
	lenientLatest := source.Query{Ref: snapshot.Latest, Tolerant: true}
	checkChoices(t, []choiceCase{
		{"an unreadable backup", "a10, a20 unreadable", now, "error: cannot be read"},
		{"it is tolerated", "a10, a20 unreadable", tolerant, "a10 in store0, passed store0/a20, unreadable"},
		{"it is tolerated without a user", "a10, a20 unreadable", unattended, "a10 in store0, passed store0/a20, unreadable"},
		{"it is newer than the log", "a10, a10-15, a20 unreadable", now, "error: is newer than the change log"},
		{"it is the only backup of its store", "a20 unreadable | a10", tolerant, "a10 in store1, passed store0/a20, unreadable"},
		{"another store has a copy", "a10, a20 unreadable | a20", now, "a20 in store1, passed store0/a20"},
		{"that copy is undated, and has another lineage name", "a10030 rev=20 in=b unreadable | a10030 rev=20", now,
			"a10030 in store1, undated, passed store0/a10030"},
		{"another store has a newer backup", "a10, a20 unreadable | a30", now, "a30 in store1, passed store0/a20"},
		{"another store's log has its revision", "a10, a14 unreadable | a10, a10-15", now, "a10 to 15 in store1, passed store0/a14"},
		{"another store's log ends at its revision", "a10, a15 unreadable | a10, a10-15", now, "a10 to 15 in store1, passed store0/a15"},
		{"another store's log ends before it", "a10, a20 unreadable | a10, a10-15", tolerant,
			"a10 to 15 in store1, passed store0/a20, unreadable"},
		{"it is later, with the same revision", "a10, a20 rev=10 unreadable", lenientLatest, "a10 in store0, passed store0/a20, unreadable"},
		{"it is earlier, with a higher revision", "a20 rev=50 unreadable | a30", tolerant, "a30 in store1, passed store0/a20, unreadable"},
		{"it is of a later lineage", "b20 rev=2 unreadable | a10, a10-15", tolerant, "a10 to 15 in store1, passed store0/b20, unreadable"},
		{"it is of an earlier lineage", "b20 rev=50 unreadable | a30", now, "a30 in store1, passed store0/b20"},
		{"a newer backup is merely suspicious", "a10, a15 unreadable, a30 suspicious | a20", now,
			"a20 in store1, later a30, passed store0/a15"},

		{"a missing segment", "a10, a10-15 lost=13", now, "error: is missing"},
		{"it is tolerated too", "a10, a10-15 lost=13", tolerant, "a10 to 12 in store0, damage"},
		{"another store has the whole log", "a10, a10-15 lost=13 | a10, a10-15", now, "a10 to 15 in store1, passed store0"},
		{"another store has a part of the lost changes", "a10, a10-15 lost=13 | a10, a10-14", tolerant,
			"a10 to 14 in store1, passed store0, damage"},
		{"another store's log ends at the damage", "a10, a10-13 damaged=13 | a10, a10-12", tolerant,
			"a10 to 12 in store1, copy in store0, passed store0, damage"},
		{"another store saw no write after the damage", "a10, a10-13 damaged=13 | a10, a10-12 until=20", now,
			"a10 to 12 in store1, until 20, copy in store0, passed store0"},
		{"another store has a higher revision", "a10, a10-13 damaged=13 | a11 rev=20", now, "a11 in store1, until 11, passed store0"},
		{"the damage is in an earlier lineage", "a10, a10-15 lost=13 | b20 rev=2", unattended, "b20 in store1, until 20, passed store0"},
		{"the damaged log has no trusted backup", "a10 suspicious, a10-11 damaged=11 | a20", now, "a20 in store1, passed store0, passed store0"},

		{"the revision is lost", "a10, a10-15 lost=13", atRevision(14), "error: is missing"},
		{"another store has that revision", "a10, a10-15 lost=13 | a10, a10-15", atRevision(14), "a10 to 14 in store1, passed store0"},
		{"another store may have that time", "a10, a10-15 lost=13 | a20", source.Query{Ref: source.Now, Time: minute(14), Tolerant: true},
			"a20 in store1, passed store0, damage"},
		{"another store merely lacks that time", "a10 | a20", atMinute(14), "a20 in store1"},
		{"no store has that revision", "a10, a10-15 lost=13 | a10", lenientAt(14), "error: is missing"},

		{"a log that cannot be listed", "a10, a10-15, log down", now, "error: unavailable"},
		{"the same without a user", "a10, a10-15, log down", unattended, "a10 in store0, unread"},
		{"that store is preferred to one without a log", "a10 | a10, log down", unattended, "a10 in store1, copy in store0, unread"},
		{"another store has newer data", "a10, log down | a20", unattended, "a20 in store1, passed store0"},
		{"a store is down", "down | a10", now, "a10 in store1, passed store0"},
	})
}

func TestMomentIsFoundInLogsAndBackups(t *testing.T) {
	checkChoices(t, []choiceCase{
		{"a revision in the log", "a10, a10-15", atRevision(13), "a10 to 13 in store0"},
		{"a time in the log", "a10, a10-15", atMinute(13), "a10 to 13 in store0"},
		{"a revision in a backup", "a10, a20 from=12, a30", atRevision(13), "a20 in store0"},
		{"a time in a backup", "a10, a20 from=12, a30", atMinute(13), "a20 in store0"},
		{"a revision after the log, in a backup", "a10, a10-12, a20 from=12", atRevision(14), "a20 in store0"},
		{"a revision in no backup", "a10, a20", atRevision(13), "error: contains revision 13"},
		{"the log is preferred", "a20 from=12 | a10, a10-15", atRevision(13), "a10 to 13 in store1"},
		{"a backup is preferred to a paused log", "a10, a10-11 resumed=15 | a20 from=12", atMinute(13), "a20 in store1"},
		{"unless it lacks the time", "a20 | a10, a10-11 resumed=15", atMinute(13), "a10 to 11 in store1"},
		{"a timely log is preferred to a late one", "a10, a10-15 resumed=20 | a10, a10-12 until=20", atMinute(18), "a10 to 12 in store1"},
		{"the log that has more by that time", "a10, a10-12 until=20 | a10, a10-15 until=20", atMinute(18), "a10 to 15 in store1"},
		{"the closer backup", "a30 from=12 | a20 from=12", atRevision(13), "a20 in store1"},
		{"the backup that is known to have the time", "a20 | a30 from=12", atMinute(13), "a30 in store1"},
		{"the closer backup, if none is known to have it", "a30 | a20", atMinute(13), "a20 in store1"},
		{"equal logs", "a10, a10-15 | a10, a10-15", atRevision(13), "a10 to 13 in store0, copy in store1"},
		{"equal backups", "a20 from=12 | a20 from=12", atRevision(13), "a20 in store0, copy in store1"},
		{"a backup is not a copy of a log", "a10 | a10, a10-15", atRevision(10), "a10 to 10 in store1"},

		{"a backup and a later revision", "a10, a12, a10-15", from(10, atRevision(14)), "a10 to 14 in store0"},
		{"a backup and a later time", "a10, a12, a10-15", from(10, atMinute(14)), "a10 to 14 in store0"},
		{"a backup and an earlier revision", "a10, a10-15", from(10, atRevision(8)), "a10 in store0"},
		{"an earlier revision needs no log", "a10, log down", from(10, atRevision(8)), "a10 in store0"},
		{"an earlier time needs no log", "a10, log down", from(10, atMinute(8)), "a10 in store0"},
		{"an emergency backup is not continued", "a10 emergency, a10-15", from(10, atRevision(14)), "a10 in store0"},
		{"a backup and a lost revision", "a10, a10-15 lost=13", from(10, atRevision(14)), "error: is missing"},
		{"a backup and a revision before the loss", "a10, a10-15 lost=13", from(10, atRevision(12)), "a10 to 12 in store0"},
		{"a backup without a moment is not continued", "a10, log down", from(10, now), "a10 in store0"},
		{"the latest backup of all stores is cut", "a20 from=5 | a30 from=5", source.Query{Ref: snapshot.Latest, Revision: 8}, "a30 in store1"},
	})
}

func TestLineageIsChosenOrAskedFor(t *testing.T) {
	const rivals = "a10 rival=b, b11 rival=a, a12 rival=b, b13 rival=a, a14 rival=b, b15 rival=a"
	const overlapping = "a20 from=5, b40 rev=20 from=5"
	const askStores, askMoment = "error: --cluster NAME/LINEAGE chooses one", "error: --cluster c/b-00000000, --cluster c/a-00000000"
	silentAt8 := source.Query{Ref: source.Now, Revision: 8, Live: noAnswer}
	checkChoices(t, []choiceCase{
		{"one store has both", "a30, b40 rev=5", now, "b40 in store0, until 40"},
		{"each store has one", "a30 | b40 rev=5", now, askStores},
		{"the cluster does not answer", "a30 | b40 rev=5", source.Query{Ref: source.Now, Live: noAnswer}, askStores},
		{"the cluster continues neither", "a30 | b40 rev=5", withLive("d", now), askStores},
		{"the cluster continues the older one", "a30 | b40 rev=5", withLive("a", now), "a30 in store0"},
		{"the cluster counts more than the date", "a30 | b40 rev=5", withLive("a", unattended), "a30 in store0"},
		{"without a user, the newest", "a30 | b40 rev=5", unattended, "b40 in store1, until 40"},
		{"the end of a log counts as its date", "a30, a30-31 until=50 | b40 rev=5", unattended, "a30 to 31 in store0, until 50"},
		{"the standby follows the newest", "a30 | b40 rev=5", withStandby("b", now), "b40 in store1, until 40"},
		{"the standby follows the older one", "a30 | b40 rev=5", withStandby("a", now), askStores},
		{"the newest store knows the other lineage", "a30 | a20, b40 rev=5", now, "b40 in store1, until 40"},
		{"it knows only one of two", "a30 | d30 | a20, b40 rev=5", now, askStores},
		{"two names with a shared backup", "a10 in=b, a30 in=b | a10, a20", now, "a30 in store0"},
		{"two names, and a known lineage", "a10 in=b | d5 | d4, a10, a20", now, "a20 in store2"},
		{"a shared backup of an earlier lineage", "a10, d20 | a10, b40 rev=5", now, askStores},
		{"a shared backup that only one store continues", "a10, d20 | a10, a40", now, askStores},
		{"a choice without a conflict does not need the cluster", "a10 | a20", withLive("d", now), "a20 in store1"},

		{"rivals", rivals, now, "error: if one cluster has replaced the others"},
		{"rivals, and another store", rivals + " | a14", now, askStores},
		{"rivals, and another store, without a user", rivals + " | a14", unattended, askStores},
		{"rivals, and a cluster that continues neither", rivals + " | d20", withLive("d", now), "d20 in store1"},
		{"rivals, and any lineage", rivals, source.Query{Ref: source.Now, Unattended: true, AnyLineage: true}, "b15 in store0"},
		{"rivals, and a standby", rivals, withStandby("a", now), "a14 in store0"},
		{"rivals, and a standby with a log", rivals + ", a14-16", withStandby("a", now), "a14 to 16 in store0"},
		{"rivals, and the standby of neither", rivals, withStandby("d", now), "error: if one cluster has replaced the others"},

		{"a moment in the earlier lineage", "a20 from=5, b40 rev=3", atRevision(8), "a20 in store0"},
		{"the later lineage has compacted it", "a20 from=5, b40 rev=20 from=9", atRevision(8), "a20 in store0"},
		{"a time in the earlier lineage", overlapping, atMinute(8), "a20 in store0"},
		{"a time in the later lineage", overlapping, atMinute(30), "b40 in store0"},
		{"a moment in no lineage", overlapping, atRevision(30), "error: contains revision 30"},
		{"a moment in both", overlapping, atRevision(8), askMoment},
		{"a moment in both, and another store", overlapping + " | a20 from=5", atRevision(8), askMoment},
		{"a moment in both, and a silent cluster", overlapping, silentAt8, askMoment},
		{"a moment in both, and a live cluster", overlapping, withLive("a", atRevision(8)), "a20 in store0"},
		{"a moment in both, and another cluster", overlapping, withLive("d", atRevision(8)), askMoment},
		{"one of the two is suspicious", overlapping + " suspicious", atRevision(8), "a20 in store0"},
		{"a moment in a suspicious lineage", "a3, b40 rev=20 from=5 suspicious", atRevision(8), "error: to use it anyway, add --cluster c/b-"},
		{"the only lineage is suspicious", "b20 from=5 suspicious", atRevision(8), "b20 in store0"},
		{"a moment in two stores' lineages", "a20 from=5 | a3, b40 rev=20 from=5", atRevision(8), askStores},
	})
}

// A cluster that is down takes long to fail.
func TestClusterIsAskedOnlyToChooseALineage(t *testing.T) {
	for stores, want := range map[string]int{
		"a20 from=5 | a30 from=5":                             0,
		"a20 from=5 suspicious, b40 rev=20 from=5 suspicious": 0,
		"a20 from=5, b40 rev=20 from=5 | d50 rev=20 from=5":   1,
	} {
		asked := 0
		q := atRevision(8)
		q.Live = func(context.Context) *pb.StatusResponse {
			asked++
			return nil
		}

		_, _ = fakeStores(stores).Choose(t.Context(), q)

		expect.Equal(t, "requests with "+stores, asked, want)
	}
}

func TestQuestionNamesTheNewestBackupOfEachLineage(t *testing.T) {
	_, err := fakeStores("a30 | b40 | a20 | ").Choose(t.Context(), now)

	several, ok := errors.AsType[*snapshot.LineagesError](err)
	if !ok {
		t.Fatalf("got the error %v, want a list of lineages", err)
	}
	var names []string
	for _, b := range several.Newest {
		names = append(names, nameOf(b.ID))
	}
	expect.Equal(t, "backups", names, []string{"a30", "b40"})
}

func TestPrefixMustBeUniqueInAllStores(t *testing.T) {
	prefix := source.Query{Ref: "20260101T001"} // the minutes from 10 to 19
	checkChoices(t, []choiceCase{
		{"one backup", "a10, a20 | a20", prefix, "a10 in store0"},
		{"two copies", "a10 | a10", prefix, "a10 in store0, copy in store1"},
		{"two backups", "a10 | a11", prefix, "error: is ambiguous: it matches 2 backups"},
		{"a whole id", "a10 copied | a10", from(10, now), "a10 in store0, copy in store1"},
	})
}

// A store that has failed may hold what the others lack, so its failure is the answer.
func TestErrorWithoutAChoice(t *testing.T) {
	const notFound = `no backup "latest" found for cluster c in memory`
	for stores, want := range map[string][]string{
		" ":                     {notFound},
		" | ":                   {notFound},
		" | a10 suspicious":     {notFound, "are suspicious"},
		" | down":               {"unavailable"},
		" | a10 unreadable":     {"cannot be read"},
		"down | a10 unreadable": {"unavailable", "cannot be read"},
	} {
		t.Run(stores, func(t *testing.T) {
			_, err := fakeStores(stores).Choose(t.Context(), now)

			lines := strings.Split(fmt.Sprint(err), "\n")
			if len(lines) != len(want) {
				t.Fatalf("got the errors %q, want %q", lines, want)
			}
			for i, line := range lines {
				expect.Contains(t, line, want[i])
			}
		})
	}
}

func TestMissingMomentIsMarkedIfTheStoreHasALog(t *testing.T) {
	for stores, want := range map[string]bool{"a10, a10-15": true, "a10": false} {
		_, err := fakeStores(stores).Choose(t.Context(), atRevision(20))

		expect.ErrorIs(t, err, fail.ErrUsage)
		expect.Equal(t, stores+": is ErrNoMoment", errors.Is(err, source.ErrNoMoment), want)
	}
}

// A store that lacks the data, or whose data is damaged, is still asked the next time.
func TestOnlyAStoreThatDoesNotAnswerHasFailed(t *testing.T) {
	s := fakeStores("a10, a10-15 | | a10, a10-15 lost=13 | down | a10, log down")

	_, err := s.Choose(t.Context(), atRevision(14))
	expect.NoError(t, err)

	var failed []string
	for _, p := range s.Failed {
		failed = append(failed, p.URL)
	}
	expect.Equal(t, "failed stores", failed, []string{"store3", "store4"})
	expect.Equal(t, "open stores", len(s.Open), 3)
}

func TestCanceledChoiceHasNoResult(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	_, err := fakeStores("a10").Choose(ctx, now)
	expect.ErrorIs(t, err, context.Canceled)
}

// A naiveStore has backups of one lineage, and a log from the first backup to logEnd. One backup after all of them may be
// unreadable.
type naiveStore struct {
	backups    []int
	logEnd     int
	unreadable int
}

func randomStore(random *rand.Rand) naiveStore {
	s := naiveStore{backups: []int{1 + random.IntN(6)}}
	for range random.IntN(3) {
		s.backups = append(s.backups, slices.Max(s.backups)+1+random.IntN(4))
	}
	if random.IntN(2) == 0 {
		s.logEnd = s.backups[0] + 1 + random.IntN(8)
	}
	if random.IntN(4) == 0 {
		s.unreadable = slices.Max(s.backups) + 1 + random.IntN(4)
	}
	return s
}

func (s naiveStore) String() string {
	var items []string
	for _, at := range s.backups {
		items = append(items, fmt.Sprint("a", at))
	}
	if s.logEnd > 0 {
		items = append(items, fmt.Sprintf("a%d-%d", s.backups[0], s.logEnd))
	}
	if s.unreadable > 0 {
		items = append(items, fmt.Sprintf("a%d unreadable", s.unreadable))
	}
	return strings.Join(items, ", ")
}

// revisions returns every revision that the store can restore.
func (s naiveStore) revisions() []int {
	all := slices.Clone(s.backups)
	for revision := s.backups[0]; revision <= s.logEnd; revision++ {
		all = append(all, revision)
	}
	return all
}

// The stores together restore what any of them can restore, and a newer backup that is unreadable is always reported.
func TestChoiceAgreesWithNaiveSearch(t *testing.T) {
	for seed := range uint64(rounds.Of(2000, 100)) {
		random := rand.New(rand.NewPCG(seed, 0))
		var descriptions []string
		var restorable []int
		unreadable := 0
		for range 1 + random.IntN(3) {
			s := randomStore(random)
			descriptions = append(descriptions, s.String())
			restorable = append(restorable, s.revisions()...)
			unreadable = max(unreadable, s.unreadable)
		}
		description := strings.Join(descriptions, " | ")
		what := fmt.Sprintf("seed %d, stores %q: ", seed, description)
		stores := fakeStores(description)

		choice, err := stores.Choose(t.Context(), tolerant)
		if err != nil {
			t.Fatal(what, err)
		}
		expect.Equal(t, what+"revision", int(choice.Revision), slices.Max(restorable))
		expect.Equal(t, what+"reports a loss", choice.Unreadable != nil || choice.Damage != nil, unreadable > slices.Max(restorable))

		wanted := 1 + random.IntN(14)
		choice, err = stores.Choose(t.Context(), atRevision(int64(wanted)))
		expect.Equal(t, fmt.Sprint(what, "finds revision ", wanted), err == nil, slices.Contains(restorable, wanted))
		if err == nil {
			expect.Equal(t, what+"chosen revision", int(choice.Revision), wanted)
		}
	}
}

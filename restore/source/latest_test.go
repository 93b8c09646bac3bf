package source_test

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// checkLatest applies a policy to the result of its query, or else to the newest data.
// It returns the ambiguity, and the lines of the log.
func checkLatest(t *testing.T, stores string, policy source.LatestPolicy) (source.Ambiguity, []string) {
	var log bytes.Buffer
	policy.Stores = fakeStores(stores)
	policy.Log = slog.New(slog.NewTextHandler(&log, nil))
	policy.Query.Ref = cmp.Or(policy.Query.Ref, source.Now)
	if policy.Query.Live == nil {
		policy.Query.Live = noAnswer
	}

	choice, err := policy.Stores.Choose(t.Context(), policy.Query)
	expect.NoError(t, err)

	ambiguity := policy.Check(t.Context(), choice)
	return ambiguity, strings.FieldsFunc(log.String(), func(r rune) bool { return r == '\n' })
}

// A day has 1440 minutes.
func TestRestoreDoesNotSilentlyUseOldData(t *testing.T) {
	const emptied, renamed = "a10, b20 rev=2 suspicious, b2000 rev=5 suspicious", "a10, a20 name=d, a30 name=d"
	strict := source.LatestPolicy{Strict: true}
	for _, c := range []struct {
		name   string
		stores string
		policy source.LatestPolicy
		want   string // the backup that the user probably wants
	}{
		{"no other backup", "a10", strict, ""},
		{"suspicious backups for some hours", "a10, b20 rev=2 suspicious, b1000 rev=5 suspicious", strict, ""},
		{"suspicious backups for more than a day", emptied, strict, "b2000"},
		{"the command does not restore", emptied, source.LatestPolicy{}, ""},
		{"they are of another cluster than the live one", emptied, source.LatestPolicy{Strict: true, Query: withLive("a", now)}, ""},
		{"they are of the live cluster", emptied, source.LatestPolicy{Strict: true, Query: withLive("b", now)}, "b2000"},
		{"they continue the chosen lineage", "a10, a2000 suspicious", source.LatestPolicy{Strict: true, Query: withLive("a", now)}, "a2000"},

		{"the cluster has a new name", renamed, strict, "a30"},
		{"the command does not restore it", renamed, source.LatestPolicy{}, ""},
		{"the user has given the name", renamed, source.LatestPolicy{Strict: true, NameGiven: true}, ""},
		{"the name is configured", renamed, source.LatestPolicy{Strict: true, NameConfigured: true}, ""},
		{"one recent backup has another name", "a10, a20 name=d", strict, ""},
		{"the log is newer than the other name", renamed + ", a10-11 until=40", strict, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			ambiguity, _ := checkLatest(t, c.stores, c.policy)

			got := ""
			if ambiguity.Suspicious != nil {
				got += nameOf(ambiguity.Suspicious.ID)
			}
			if ambiguity.OtherName != nil {
				got += nameOf(ambiguity.OtherName.Backup.ID)
			}
			expect.Equal(t, "ambiguity", got, c.want)
		})
	}
}

func describeAmbiguity(a source.Ambiguity) string {
	var parts []string
	add := func(has bool, part string) {
		if has {
			parts = append(parts, part)
		}
	}

	if a.OtherName != nil {
		add(true, "name "+nameOf(a.OtherName.Backup.ID))
	}
	add(a.IsRenamed, "renamed")
	if a.Emergency != nil {
		add(true, "emergency "+nameOf(a.Emergency.ID))
	}
	if a.Changes != nil {
		add(true, fmt.Sprint("changes ", nameOf(a.Changes.Backup.ID), " to ", a.Changes.Revision))
	}
	add(a.IsNow, "now")
	add(a.IsPaused, "paused")
	for _, p := range a.Failed {
		add(true, "failed "+p.URL)
	}
	return strings.Join(parts, ", ")
}

func TestRestoreRefusesToLoseData(t *testing.T) {
	before := source.Query{Ref: "@2026-01-01T00:25:00Z"}
	for _, c := range []choiceCase{
		{"no newer data", "a5, a10", latest, ""},
		{"a log that ends at the backup", "a5, a5-10 until=30, a10", latest, ""},
		{"captured changes", "a10, a10-15", latest, "changes a10 to 15, now"},
		{"now has them", "a10, a10-15", now, ""},
		{"an id leaves them out on purpose", "a10, a10-15", from(10, now), ""},
		{"so does a time", "a10, a10-15", before, ""},
		{"so does a revision", "a10, a10-15", source.Query{Ref: snapshot.Latest, Revision: 12}, ""},
		{"a store without that backup has them", "a10, a13 | a10, a10-15", latest, "changes a10 to 15, now"},
		{"they follow a suspicious backup", "a10, a20 suspicious, a20-25", latest, "changes a20 to 25, now"},
		{"they are damaged later on", "a10, a10-15 lost=13", latest, "changes a10 to 12"},
		{"none of them can be restored", "a10, a10-15 lost=11", latest, ""},
		{"they belong to an earlier lineage", "a10, a10-15, b20 rev=2", latest, ""},

		{"a new name", "a10, a20 name=d, a30 name=d", latest, "name a30, renamed"},
		{"one backup under a new name", "a10, a20 name=d", now, "name a20"},
		{"the newest of all stores under that name", "a10, a20 name=d | a10, a25 name=d", now, "name a25"},
		{"changes and a new name", "a10, a10-15, a20 name=d", latest, "name a20, changes a10 to 15"},
		{"another cluster has another name", "a10, b20 name=d", now, ""},

		{"the best emergency backup", "a10, a20 rev=18 emergency, a21 rev=17 emergency", now, "emergency a20"},
		{"it has nothing new", "a10, a20 rev=10 emergency", latest, ""},
		{"the log has its revision", "a10, a10-15, a20 rev=15 emergency", now, ""},
		{"the log has it, and latest does not", "a10, a10-15, a20 rev=15 emergency", latest, "changes a10 to 15, now"},
		{"it is ahead of the log", "a10, a10-15, a20 emergency", latest, "emergency a20, changes a10 to 15"},
		{"a later backup replaces it", "a10, a20 emergency, a30", now, ""},
		{"it is of another cluster", "a10, b20 emergency", now, ""},

		{"a store is down for now", "down | a10", now, "failed store0"},
		{"for latest", "down | a10, a10-15", latest, "changes a10 to 15, failed store0"},
		{"for the backup before a time", "down | a10", before, "failed store0"},
		{"for an id", "down | a10", from(10, now), ""},
		{"for a revision", "down | a10, a10-15", atRevision(13), ""},
		{"for a time in the log", "down | a10, a10-15", atMinute(13), ""},
		{"a log cannot be listed", "a10, log down", latest, "failed store0"},
		{"an empty store", " | a10", now, ""},

		{"a pause", "a10, a10-12 resumed=20", atMinute(15), "paused"},
		{"a pause after a named backup", "a10, a10-12 resumed=20", from(10, atMinute(15)), "paused"},
		{"a pause, and a store is down", "a10, a10-12 resumed=20 | down", atMinute(15), "paused, failed store1"},
		{"before the pause", "a10, a10-12 resumed=20", atMinute(11), ""},
		{"after the pause", "a10, a10-12 resumed=20", atMinute(20), ""},
		{"a revision in the pause", "a10, a10-12 resumed=20", atRevision(13), ""},
		{"a backup covers the pause", "a10, a10-12 resumed=20, a16 rev=14 from=10", atMinute(15), ""},
		{"an earlier backup has all its writes", "a10, a10-12 resumed=20, a14", atMinute(15), ""},
		{"another store was not paused", "a10, a10-12 resumed=20 | a10, a10-14 until=20", atMinute(15), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			ambiguity, _ := checkLatest(t, c.stores, source.LatestPolicy{Query: c.query, Strict: true, Final: true})
			expect.Equal(t, "ambiguity", describeAmbiguity(ambiguity), c.want)
			expect.Equal(t, "it exists", ambiguity.Exists(), c.want != "")

			preview, _ := checkLatest(t, c.stores, source.LatestPolicy{Query: c.query, Strict: true})
			expect.Equal(t, "a preview is refused", preview.Exists(), ambiguity.IsRenamed)
		})
	}
}

func TestConfiguredNameDoesNotHideNewerBackups(t *testing.T) {
	ambiguity, _ := checkLatest(t, "a10, a20 name=d, a30 name=d", source.LatestPolicy{Strict: true, Final: true, NameConfigured: true})
	expect.Equal(t, "ambiguity", describeAmbiguity(ambiguity), "name a30")
}

func TestPauseEndsWithItsLastLateRevision(t *testing.T) {
	choice, err := fakeStores("a10, a10-12 resumed=20").Choose(t.Context(), atMinute(15))
	expect.NoError(t, err)
	expect.Equal(t, "revision before the pause", choice.Revision, 12)
	expect.Equal(t, "revision at its end", choice.Moment.CaughtUp, 14)
}

func TestOtherCandidatesAreLoggedOnce(t *testing.T) {
	const (
		older = `msg="not using another lineage (cluster history), whose last backup is older"`
		newer = `msg="not using another lineage (cluster history), whose last backup is NEWER"`
		moved = `WARN msg="not using the last backup from before the members' addresses changed" id="`
	)
	forRestore := source.LatestPolicy{ForRestore: true}
	for _, c := range []struct {
		name   string
		stores string
		policy source.LatestPolicy
		want   []string // a part of each line
	}{
		{"no other backup", "a10", forRestore, nil},
		{"an older lineage", "a10, b20", source.LatestPolicy{}, nil},
		{"an older lineage before a restore", "a10, b20", forRestore, []string{"WARN " + older}},
		{"a newer lineage", "a10, b20", source.LatestPolicy{Query: withLive("a", now)}, []string{"WARN " + newer}},
		{"the user has given the lineage", "a10, b20", source.LatestPolicy{LineageGiven: true}, nil},
		{"another name", "a10, a20 name=d", source.LatestPolicy{}, []string{"--cluster d"}},
		{"a clock was set back", "a10 rev=30, a20", forRestore, nil},
		{"a move", "a10 host=1, a20 host=2", forRestore, []string{moved + idOf("a", 10, 10)}},
		{"a move in the given lineage", "a10 host=1, a20 host=2", source.LatestPolicy{ForRestore: true, LineageGiven: true},
			[]string{moved + idOf("a", 10, 10)}},
		{"a move with a new lineage", "a10 host=1, a20 in=b host=2", forRestore, []string{older}},
		{"a move before the given lineage", "a10 host=1, a20 in=b host=2", source.LatestPolicy{ForRestore: true, LineageGiven: true}, nil},
		{"a move in an older lineage", "a10 host=1, a15 host=2, a20 in=b host=2", forRestore, []string{older, moved + idOf("a", 10, 10)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, lines := checkLatest(t, c.stores, c.policy)

			if len(lines) != len(c.want) {
				t.Fatalf("got the lines %q, want %q", lines, c.want)
			}
			for i, line := range lines {
				expect.Contains(t, line, c.want[i])
			}
		})
	}
}

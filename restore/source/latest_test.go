package source_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/source"
)

// checkLatest applies a policy to the newest data of the stores. It returns the ambiguity, and the lines of the log.
func checkLatest(t *testing.T, stores string, policy source.LatestPolicy) (source.Ambiguity, []string) {
	var log bytes.Buffer
	policy.Stores = fakeStores(stores)
	policy.Log = slog.New(slog.NewTextHandler(&log, nil))
	if policy.Live == nil {
		policy.Live = noAnswer
	}

	choice, err := policy.Stores.Choose(t.Context(), source.Query{Ref: source.Now, Live: policy.Live})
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
		{"they are of another cluster than the live one", emptied, source.LatestPolicy{Strict: true, Live: live("a")}, ""},
		{"they are of the live cluster", emptied, source.LatestPolicy{Strict: true, Live: live("b")}, "b2000"},
		{"they continue the chosen lineage", "a10, a2000 suspicious", source.LatestPolicy{Strict: true, Live: live("a")}, "a2000"},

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
				got += nameOf(ambiguity.OtherName.Newest.ID)
			}
			expect.Equal(t, "ambiguity", got, c.want)
		})
	}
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
		{"an older lineage", "a10, b20", source.LatestPolicy{}, []string{"INFO " + older}},
		{"an older lineage before a restore", "a10, b20", forRestore, []string{"WARN " + older}},
		{"a newer lineage", "a10, b20", source.LatestPolicy{Live: live("a")}, []string{"WARN " + newer}},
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

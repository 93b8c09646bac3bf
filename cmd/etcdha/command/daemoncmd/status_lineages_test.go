package daemoncmd

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
)

func TestStatusMentionsOnlyLineagesThatNeedARule(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	recent := status.Lineage{Name: "a", Backups: 2, Bytes: 1024, Changes: new(int64), Newest: now.Add(-duration.Day)}
	old := recent
	old.Name = "b"
	old.Newest = now.Add(-60 * duration.Day)
	expiring := old
	expiring.Expires = true

	printed := func(earlier ...status.Lineage) string {
		var out strings.Builder
		printLineages(&out, forgottenLineages(status.Cluster{Stores: []status.Store{{Earlier: earlier}}}, now))
		return out.String()
	}

	expect.Equal(t, "the day after a recovery", printed(recent), "")
	expect.Equal(t, "with keep.lineages", printed(expiring), "")
	expect.Contains(t, printed(old, recent), "2 backups (1.0 KiB)", "set keep.lineages to 8w")
}

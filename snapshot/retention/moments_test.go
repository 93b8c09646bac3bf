package retention_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/snapshot/retention"
)

func hourOf(n int) time.Time { return time.Date(2026, 11, 1, n, 0, 0, 0, time.UTC) }

// hourly returns a backup for each hour. logs has the first and the last hour of each unbroken log.
func hourly(hours int, logs ...[2]int) (backups []retention.Backup) {
	for h := range hours {
		b := retention.Backup{ID: fmt.Sprintf("%03d", h), Started: hourOf(h)}
		for _, log := range logs {
			if log[0] <= h && h <= log[1] {
				b.LogUntil = hourOf(log[1]).Add(30 * time.Minute)
			}
		}
		backups = append(backups, b)
	}
	return backups
}

func TestBackupsForMoments(t *testing.T) {
	failed := hourly(10, [2]int{0, 9})
	failed[4].Verified = retention.Failed
	failed[8].Verified = retention.Passed
	for name, test := range map[string]struct {
		backups   []retention.Backup
		moments   time.Duration
		kept, log string
	}{
		"one log":               {hourly(10, [2]int{0, 9}), 5 * time.Hour, "[009 004]", "[009 004]"},
		"between two backups":   {hourly(10, [2]int{0, 9}), 5*time.Hour + time.Minute, "[009 004 003]", "[009 004 003]"},
		"a younger log":         {hourly(10, [2]int{7, 9}), 5 * time.Hour, "[009 007 006 005 004]", "[009 007]"},
		"a hole":                {hourly(10, [2]int{0, 5}, [2]int{6, 9}), 5 * time.Hour, "[009 006 004]", "[009 006 004]"},
		"a log that ended long": {hourly(10, [2]int{0, 2}, [2]int{3, 9}), 5 * time.Hour, "[009 004]", "[009 004]"},
		"a failed base":         {failed, 5 * time.Hour, "[009 008 005 003]", "[009 008 003]"},
		"no promise":            {hourly(10, [2]int{0, 9}), 0, "[009]", "[009]"},
	} {
		var kept, log []string
		policy := retention.Policy{Last: 1, Location: time.UTC}
		policy.SetMoments(test.moments)
		for _, d := range retention.Plan(test.backups, policy, hourOf(100)) {
			if d.Keep {
				kept = append(kept, d.ID)
			}
			if d.KeepLog {
				log = append(log, d.ID)
			}
		}
		if fmt.Sprint(kept) != test.kept || fmt.Sprint(log) != test.log {
			t.Errorf("%s: keeps %v and the log after %v, want %s and %s", name, kept, log, test.kept, test.log)
		}
	}
}

// Whatever the holes, a promised moment that could be restored before a prune can be restored after it, and a second
// prune removes nothing.
func TestPruneKeepsRecoveryPointsRestorable(t *testing.T) {
	const hours = 40
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 32))
		var logs [][2]int
		for h := rng.IntN(5); h < hours; h = logs[len(logs)-1][1] + 1 + rng.IntN(3) {
			logs = append(logs, [2]int{h, h + rng.IntN(12)})
		}
		policy := retention.Policy{Daily: rng.IntN(3), Moments: time.Duration(1+rng.IntN(hours*60)) * time.Minute, Location: time.UTC}
		before := hourly(hours, logs...)
		var after []retention.Backup
		logSince := hourOf(hours)
		for _, d := range retention.Plan(before, policy, hourOf(100)) {
			if d.Keep {
				after = append(after, d.Backup)
			}
			if d.KeepLog {
				logSince = d.Started
			}
		}
		for at := hourOf(hours - 1).Add(-policy.Moments); at.Before(hourOf(hours)); at = at.Add(time.Minute) {
			has := func(since time.Time) func(retention.Backup) bool {
				return func(b retention.Backup) bool {
					replays := !b.Started.Before(since) && b.Started.Before(at) && !b.LogUntil.Before(at)
					return b.Started.Equal(at) || replays
				}
			}
			if slices.ContainsFunc(before, has(time.Time{})) && !slices.ContainsFunc(after, has(logSince)) {
				t.Fatalf("seed %d: %v is lost", seed, at)
			}
		}
		if slices.ContainsFunc(retention.Plan(after, policy, hourOf(100)), func(d retention.Decision) bool { return !d.Keep }) {
			t.Fatalf("seed %d: a second prune removes more", seed)
		}
	}
}

// However few backups the other rules keep, the change log does not grow forever.
func TestChangeLogIsShortenedAsTheWindowMoves(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 33))
		policy := retention.Policy{Last: 1 + rng.IntN(3), Location: time.UTC}
		backupHours := 1 + rng.IntN(24)

		var backups []retention.Backup
		for h := 0; h < 30*24; h += backupHours {
			backups = append(backups, retention.Backup{ID: fmt.Sprintf("%03d", h), Started: hourOf(h)})
			for i := range backups {
				backups[i].LogUntil = hourOf(h)
			}

			plan := retention.Plan(backups, policy, hourOf(h))
			backups = nil
			for _, d := range plan {
				if d.Keep {
					backups = append(backups, d.Backup)
				}
			}

			age := hourOf(h).Sub(backups[len(backups)-1].Started)
			if age > 7*24*time.Hour || len(backups) > policy.Last+2 {
				t.Fatalf("seed %d: after %d hours, %d backups are left, and the oldest is %s old", seed, h, len(backups), age)
			}
		}
	}
}

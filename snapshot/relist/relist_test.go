package relist

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const prefix = "prod/c1-aaaaaaaa/snapshots/"

// store has one key for each backup, and counts the listed ones.
type store struct {
	Cache[string]
	keys   []string
	now    time.Time
	listed int
	err    error
}

func newStore(backups int) *store {
	s := &store{now: time.Date(2026, 12, 30, 12, 0, 0, 0, time.UTC)}
	s.PerMinute, s.Now = 10, func() time.Time { return s.now }
	s.Key, s.Same = func(key string) string { return key }, func(a, b string) bool { return a == b }
	for age := backups; age > 0; age-- {
		s.add(-time.Duration(age) * time.Hour)
	}
	return s
}

func (s *store) add(fromNow time.Duration) {
	key := prefix + s.now.Add(fromNow).Format("20060102T150405Z") + "-r1-beef/manifest.json"
	if i, found := slices.BinarySearch(s.keys, key); !found {
		s.keys = slices.Insert(s.keys, i, key)
	}
}

func (s *store) list(t *testing.T) ([]string, error) {
	return collect(s.List(t.Context(), prefix, func(_ context.Context, prefix string) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for _, key := range s.keys {
				if !strings.HasPrefix(key, prefix) {
					continue
				}
				if s.listed++; !yield(key, s.err) {
					return
				}
			}
		}
	}))
}

func (s *store) mustBeExact(t *testing.T, when string) {
	t.Helper()
	if got, err := s.list(t); err != nil || !slices.Equal(got, s.keys) {
		t.Fatalf("%s, at %v: %d backups are listed, and the store has %d: %v", when, s.now, len(got), len(s.keys), err)
	}
}

func TestListingsDoNotGrowWithTheBackups(t *testing.T) {
	const minutes = 24 * 60
	for _, backups := range []int{50, 720, 2000} {
		s := newStore(backups)
		for minute := range minutes {
			if s.now = s.now.Add(time.Minute); minute%60 == 0 {
				s.add(0)
			}
			s.mustBeExact(t, "with hourly backups")
		}
		if perMinute := s.listed / minutes; perMinute > 26 { // the budget, and half a day of backups
			t.Errorf("of %d backups, %d are listed in a minute", backups, perMinute)
		}
	}
}

// New backups and the loss of the newest one show at once, and any other change within the time that the budget allows.
func TestRandomChangesAreSeenInTime(t *testing.T) {
	random, s := rand.New(rand.NewPCG(1, 2)), newStore(600)
	s.mustBeExact(t, "at first")
	for range 1000 {
		s.now = s.now.Add(time.Duration(random.IntN(20)) * time.Minute)
		s.add(clockSkew - time.Duration(random.Int64N(int64(longestSave+clockSkew))))
		s.mustBeExact(t, "after a save")
		s.keys = s.keys[1:]
		switch random.IntN(10) {
		case 0:
			s.keys = s.keys[:len(s.keys)-1]
			s.mustBeExact(t, "after the loss of the newest and the oldest backup")
		case 1, 2, 3:
			s.Changed(s.now)
			s.mustBeExact(t, "after a prune of the daemon")
		default:
			s.now = s.now.Add(time.Duration(len(s.keys)+1) * time.Minute / time.Duration(s.PerMinute))
			s.mustBeExact(t, "some time after a prune by hand")
		}
	}
}

func TestAStoreWithoutRecentBackupsIsStillAsked(t *testing.T) {
	s := newStore(600)
	s.now = s.now.AddDate(0, 0, 6)
	s.mustBeExact(t, "at first")
	s.err = errors.New("down")
	if got, err := s.list(t); len(got) > 0 || !errors.Is(err, s.err) {
		t.Errorf("a store that is down lists %d backups: %v", len(got), err)
	}
	s.keys, s.err = nil, nil
	s.mustBeExact(t, "after everything was deleted")
}

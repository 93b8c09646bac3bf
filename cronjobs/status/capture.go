package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/finding"
)

// Capture is the capture of every change into one store. A passive instance knows only the name of the store.
type Capture struct {
	Store     string
	Complete  time.Time // the store has everything that the cluster wrote before it; zero: not known yet
	Err, Hint string    // why nothing is captured now
	Refused   bool      // Err lasts until somebody changes the configuration or the store
	Damage    string    // the newest damage that the capture has found in the log, or ""
}

// Log is the observed state of the changes in a store, for the lineage of its newest backup.
type Log struct {
	Read   time.Time // zero: never, or the store gets no changes
	Period           // the newest one of which every moment can be restored; zero: nothing was captured
	Locked time.Time // of the newest change that was seen to be locked; zero: none
	Holes  []Period  // between captured periods, oldest first
	Damage string    // the newest damage, or ""
	Broken bool      // the newest changes cannot be restored: no backup leads to them
	Err    string    // why the last read failed; the other fields are those of an earlier read

	Followers []Follower
}

// Follower is the last report of a host that keeps a standby db at a second site.
type Follower struct {
	Name     string
	Reported time.Time
	Complete time.Time // its db had everything that the cluster wrote before it
	Revision int64
	Problem  string // why the db was not up to date and proven, or ""
}

// maxLag is longer than a takeover, and than the minute between two segments of an idle cluster.
const maxLag = 2 * time.Minute

// Behind reports whether the log had fallen behind when it was read, or was empty.
func (l *Log) Behind() bool { return l.Read.Sub(l.Until) > maxLag }

// Coverage is what an instance can say about a capture.
type Coverage struct {
	Capture // on a passive instance, Complete is the end of the log; Damage includes that of Log
	Log     *Log
	// At is the time at which Behind and Restorable were true: now if this instance captures, else when it read the log.
	// It is zero if they are not known.
	At         time.Time
	Behind     bool
	Restorable time.Time // the newest moment in the store, of the log or of a backup; zero: none
}

// Coverages returns the coverage of each capture.
func (c *Cluster) Coverages(now time.Time) []Coverage {
	var all []Coverage
	for _, capture := range c.Captures {
		if i := slices.IndexFunc(c.Stores, func(s Store) bool { return s.Name == capture.Store }); i >= 0 {
			all = append(all, c.coverage(capture, &c.Stores[i], now))
		}
	}
	return all
}

func (c *Cluster) coverage(capture Capture, s *Store, now time.Time) Coverage {
	v := Coverage{Capture: capture, Log: &s.Log}
	v.Damage = cmp.Or(s.Log.Damage, capture.Damage)
	if isEmpty := !s.Log.Read.IsZero() && s.Log.Until.IsZero(); s.Log.Broken || isEmpty { // the capture may be in another lineage
		v.Complete = time.Time{}
	}
	switch {
	case !v.Complete.IsZero():
		v.At, v.Behind = now, now.Sub(v.Complete) > maxLag
	case s.Err == "" && s.Log.Err == "" && s.InSight(now) && !s.Log.Read.IsZero():
		v.At, v.Complete = s.Log.Read, s.Log.Until
		v.Behind = s.Log.Behind() && (!v.Complete.IsZero() || !c.starting(now))
	}
	if v.Refused {
		v.At, v.Behind = cmp.Or(v.At, now), true
	}
	v.Restorable = c.restorable(s, v.Complete, now)
	if v.Restorable.After(v.At) && !v.At.IsZero() {
		v.Restorable = v.At
	}
	return v
}

// clockTolerance is the difference between clocks that NTP keeps. A date further in the future does not say what would be lost.
const clockTolerance = time.Second

// restorable returns the newest moment of a store whose changes are complete until a time, or zero if it is not known.
func (c *Cluster) restorable(s *Store, complete, now time.Time) (newest time.Time) {
	b := s.Latest(Listed)
	if b == nil {
		return newest
	}
	switch {
	case c.failedToRestoreChanges(b.Started):
		complete = time.Time{}
	case c.Lost != nil && c.Restore.Store == s.Name && c.Restore.Backup.ID == b.ID:
		complete = c.Restore.Until
	case c.Lost != nil, s.Suspicious() != nil: // the newest changes may be those of an empty cluster
		complete = time.Time{}
	}
	for _, t := range []time.Time{b.Started, complete} {
		if t.Sub(now) <= clockTolerance {
			newest = later(newest, t)
		}
	}
	return newest
}

// failedToRestoreChanges reports whether a job since a time has failed because of the captured changes.
func (c *Cluster) failedToRestoreChanges(since time.Time) bool {
	return slices.ContainsFunc(c.Jobs, func(j Job) bool {
		return j.Last != nil && j.Last.Kind == KindChanges && j.Last.Finished.After(since)
	})
}

// Restorable returns the newest moment that can be restored from a backup or from the changes after it, or zero.
func (c *Cluster) Restorable(now time.Time) (newest time.Time) {
	if b := c.Latest(Listed); b != nil {
		newest = b.Started
	}
	for _, v := range c.Coverages(now) {
		newest = later(newest, v.Restorable)
	}
	return newest
}

// restartLag is how far a reboot of the daemon's host lets a change log fall behind.
const restartLag = 10 * time.Minute

// code returns the code of a change log that is behind.
func (v Coverage) code() string {
	switch {
	case v.Err != "":
		return finding.CaptureFailing
	case v.Log.Broken:
		return finding.CaptureBehind
	case v.Complete.IsZero(), v.At.Sub(v.Complete) < restartLag:
		return finding.CaptureStarting
	}
	return finding.CaptureBehind
}

func (j *judgement) captures() {
	look := "on " + j.Active + ", " + daemonLog
	if j.Here {
		look = daemonLog
	} else if j.Active == "" {
		look = "changes are captured only while the daemon runs: start the daemon, or check its log"
	}
	for _, v := range j.Coverages(j.now) {
		hint := cmp.Or(v.Hint, look)
		code := v.code()

		switch {
		case !v.Behind || j.QuorumLost(j.now): // then nothing is written either
		case v.Refused || v.Complete.IsZero():
			j.addCaused(Warning, hint, v.Err, "changes are not captured in store %s", v.Store)
			j.setTopic(code, v.Store)
		default:
			j.addCaused(Warning, hint, v.Err, "the change log in store %s is %s behind", v.Store, Age(v.At.Sub(v.Complete)))
			j.setTopic(code, v.Store)
		}
		if v.Damage != "" {
			j.addCaused(Warning, "to check whether you can restore to a point in time: etcdha snapshot verify --at TIME", v.Damage,
				"the change log in the store %s is damaged", v.Store)
		}
		if v.Log.Err != "" {
			j.addCaused(Warning, "etcdha storage check URL", v.Log.Err, "the change log in the store %s cannot be read", v.Store)
		}
	}
}

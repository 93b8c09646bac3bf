package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
)

// Capture is the state of the task that writes etcd's change log to one store. Only the active daemon runs that task. On
// the other daemons, only the Store field is set.
type Capture struct {
	Store    string
	Complete time.Time   // the store has all changes before this time; zero if not known yet
	Err      string      // why changes are not being written to the store
	Hint     advice.Hint // what to do about Err
	Refused  bool        // the error persists until someone changes the configuration or the store
	Damage   string      // the most recent damage that this task found in the change log, or ""
}

// Log is the observed state of a store's change log. A store has a separate log for each history of the cluster, and a
// restore starts a new history. Log covers only the history that the store's newest backup belongs to.
type Log struct {
	Read   time.Time // when the log was read; zero if never, or if the store is not set to receive changes
	Period           // the newest period that allows a point-in-time restore; zero if nothing was captured
	Locked time.Time // an object lock is known to protect the log up to this time; zero if unknown
	Holes  []Period  // periods that the log does not cover, oldest first
	Damage string    // describes the newest damage in the log, if any
	Broken bool      // the newest changes cannot be restored, because no backup exists to replay them onto
	Err    string    // why the last read failed; the other fields then come from an earlier read

	Followers []Follower
}

// Follower is the last status report from a host that runs "etcdha restore follow". Such a host keeps a standby copy of
// etcd's database up to date at a second site.
type Follower struct {
	Name     string
	Reported time.Time
	Complete time.Time // the standby db had all changes before this time
	Revision int64
	Problem  string // why the standby db was outdated or unverified; empty if it was fine
}

// maxLag is how far a change log may trail the cluster before it counts as behind. The value must exceed two delays that
// occur in normal operation. One is the time that another daemon needs to take over writing the log. The other occurs in
// an idle cluster, whose log is written only once a minute.
const maxLag = 2 * time.Minute

// maxIdleLag is how far the change log of an idle cluster trails it: a minute, and the longest capture interval.
const maxIdleLag = 90 * time.Second

// Behind reports whether the log was empty or more than maxLag out of date when it was last read.
func (l *Log) Behind() bool { return l.Read.Sub(l.Until) > maxLag }

// Coverage describes how up to date the change log in one store is, as far as this instance knows.
type Coverage struct {
	// Capture is the state of the task that writes the change log, with these additions:
	//
	//   - Damage also includes damage that was found while the stored log was read.
	//   - On a daemon that does not run the task, Complete is the time at which the stored log ends. Err and Hint are what the
	//     active daemon has published.
	Capture

	Log *Log

	// At is the time at which Behind and Restorable were determined, or zero if they are unknown. On the daemon that
	// writes the change log, At is the current time. On other daemons, At is when they last read the log.
	At time.Time

	Behind bool

	// Restorable is the newest point in time that the store's log or backups can restore, or zero if nothing can be restored.
	Restorable time.Time
}

// Coverages reports how up to date the change log is in each store that receives one.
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
	if f := c.CaptureFailure(s.Name); f != nil {
		v.Err, v.Hint = f.Err, f.Advice()
	}

	// Ignore the progress that the log's writer reports if the log that was read is broken or empty. The writer may be
	// appending to a different log, which belongs to another history of the cluster.
	isEmpty := !s.Log.Read.IsZero() && s.Log.Until.IsZero()
	if s.Log.Broken || isEmpty {
		v.Complete = time.Time{}
	}

	isReadable := s.Err == "" && s.Log.Err == "" && s.InSight(now)
	switch {
	case !v.Complete.IsZero():
		v.At = now
		v.Behind = now.Sub(v.Complete) > maxLag
	case isReadable && !s.Log.Read.IsZero():
		v.At = s.Log.Read
		v.Complete = s.Log.Until
		// The rest of maxLag is for a takeover, so it does not apply if no daemon is active.
		hasStopped := c.Active == "" && v.At.Sub(v.Complete) > maxIdleLag
		isLate := s.Log.Behind() || hasStopped
		v.Behind = isLate && (!v.Complete.IsZero() || !c.isStarting(now))
	}
	if v.Refused {
		v.At = cmp.Or(v.At, now)
		v.Behind = true
	}

	v.Restorable = c.restorable(s, v.Complete, now)
	if v.Restorable.After(v.At) && !v.At.IsZero() {
		v.Restorable = v.At
	}
	return v
}

// clockTolerance is the expected difference between clocks that NTP synchronizes. A timestamp that is more than
// clockTolerance in the future comes from a wrong clock. The estimate of how much data a restore would lose ignores such
// timestamps.
const clockTolerance = time.Second

// restorable returns the newest point in time that can be restored from s, or zero if that is unknown. The store's change
// log is complete up to completeUntil.
func (c *Cluster) restorable(s *Store, completeUntil, now time.Time) (newest time.Time) {
	b := s.Latest(Listed)
	if b == nil {
		return newest
	}

	switch {
	case c.failedToRestoreChanges(b.Started):
		completeUntil = time.Time{}
	case c.Lost != nil && c.Restore.Store == s.Name && c.Restore.Backup.ID == b.ID:
		completeUntil = c.Restore.Until
	case c.Lost != nil, s.Suspicious() != nil:
		// The cluster may have restarted without its data. The newest logged changes would then come from the empty
		// cluster, so do not count them as restorable.
		completeUntil = time.Time{}
	}

	for _, t := range []time.Time{b.Started, completeUntil} {
		if t.Sub(now) <= clockTolerance {
			newest = later(newest, t)
		}
	}
	return newest
}

// failedToRestoreChanges reports whether a job has found damage in the change log since the given time. It considers only
// the last run of each job.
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

// restartLag is the longest delay of a change log that a reboot of the daemon's host can explain.
const restartLag = 10 * time.Minute

// code returns the finding code for a change log that is behind, or whose capture fails.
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

// checkCaptures adds warnings for captures that fail, and for change logs that are behind, damaged or unreadable.
func (j *judgement) checkCaptures() {
	defaultHint := advice.Hintf("on %s, %s", j.Active, daemonLogHint)
	if j.Here {
		defaultHint = daemonLogHint
	} else if j.Active == "" {
		defaultHint = advice.Prose("changes are captured only while the daemon runs: start the daemon, or check its log")
	}

	for _, v := range j.Coverages(j.now) {
		hint := v.Hint.Or(defaultHint)
		code := v.code()

		switch {
		case j.QuorumLost(j.now): // without quorum, the cluster has no changes to capture
		case !v.Behind && v.Err == "":
		case !v.Behind || v.Refused || v.Complete.IsZero():
			j.addWithError(Warning, hint, v.Err, "changes are not captured in store %s", v.Store)
			j.setTopic(code, v.Store)
		default:
			j.addWithError(Warning, hint, v.Err, "the change log in store %s is %s behind", v.Store, Age(v.At.Sub(v.Complete)))
			j.setTopic(code, v.Store)
		}

		if v.Damage != "" {
			hint := advice.Hintf("to check whether you can restore to a point in time: %s",
				advice.Command("etcdha snapshot verify --at TIME"))
			j.addWithError(Warning, hint, v.Damage, "the change log in the store %s is damaged", v.Store)
		}
		if v.Log.Err != "" {
			hint := advice.Command("etcdha storage check URL").Hint()
			j.addWithError(Warning, hint, v.Log.Err, "the change log in the store %s cannot be read", v.Store)
		}
	}
}

// Package capture keeps every change of a cluster in the log of its lineage, within a second.
//
// One watch over all keys gives the records as etcd stores them. Leases, compactions and hashes are not in a watch, and are
// looked up beside it. The store is the only state: after any failure, a capture goes on where the log ends, and the history
// in the cluster is its buffer. If the cluster no longer has the next revision, or it would cost too much to send, a new backup
// is taken, and the log has a hole before it.
//
// A log is worth nothing without its backup. A capture therefore follows the backups of the store, and takes one if none leads
// to the log, if the newest one needs other keys, or if users and roles have changed.
//
// It is not offered to other programs: see docs/testing.md.
package capture

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Options are the options of [Run].
type Options struct {
	Etcd     etcdclient.Config
	Catalog  *snapshot.Catalog // without a lineage
	Seal     seal.Options
	SignKey  ed25519.PrivateKey // nil: segments are not signed
	Interval time.Duration      // between two segments; 0 for [changelog.DefaultInterval]

	// Save adds a backup to the catalog, because the log cannot go on without one. It passes newLineage on to
	// [snapshot.SaveOptions.NewLineage].
	Save func(ctx context.Context, newLineage bool) error
	// Report is called when the status has changed, about once an interval, and never concurrently. It must not block.
	Report func(Status)
	// FoundDamage returns when a reader last failed to replay the log, or zero. It may be nil.
	FoundDamage func() time.Time
	// FindHidden makes the catalog show what was deleted in spite of a lock. It is called before the store is read anew, and may be nil.
	FindHidden func(ctx context.Context)

	Now func() time.Time
	Log *slog.Logger
}

// Status is the state of a capture.
type Status struct {
	Revision int64     // the newest one in the store; 0 before the capture has begun
	Complete time.Time // the store has everything that the cluster wrote before it; zero before that is known
	Err      error     // why nothing is captured now; nil while the capture works
	Damage   error     // the newest damage that the last merge has found in the log, or nil
}

// retryPause is short, because nothing is captured meanwhile.
const retryPause = 500 * time.Millisecond

// maxRetryPause is reached while one failure follows the other.
const maxRetryPause = 5 * time.Second

// capture is what outlasts a connection.
type capture struct {
	Options
	status    Status
	log       *changelog.Log        // of the lineage of the last session
	abandoned int64                 // number of a segment after which a watch cannot go on; 0 for none
	justSaved bool                  // no session has begun since the last backup, so that another one would not help
	overtakes int                   // attempts since the last session; see [maxOvertakes]
	damage    atomic.Pointer[error] // for [Status.Damage]; a merge sets it beside the writer
	removable bool                  // segments can be deleted
	hashAfter time.Time             // when a member is asked for its next HashKV
	hashed    int64                 // revision of the last one
	saved     time.Time             // when the last backup for the log ended
	renewed   time.Time             // when one last succeeded between two sessions
	savePause time.Duration         // between that and the next one

	justRenewed bool // like justSaved, and that backup has succeeded
	traffic     traffic
	refused     int64 // bytes of the segment that the store has not taken; 0: none

	shownAfter string // id of the last base after which a backup was asked for because of another cluster
}

// Run captures until ctx is done, then stores what it has received, and returns nil. It logs failures and tries again. It
// returns an error only if the options have never worked: a [fail.ErrUsage].
func Run(ctx context.Context, o Options) error {
	o.Interval = cmp.Or(o.Interval, changelog.DefaultInterval)
	if o.FoundDamage == nil {
		o.FoundDamage = func() (never time.Time) { return never }
	}
	c := &capture{Options: o}
	pause := retryPause
	for {
		before := c.status
		err := c.attempt(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if c.status.Revision != before.Revision || !c.status.Complete.Equal(before.Complete) {
			pause = retryPause
		}
		if err == nil {
			continue
		}
		if errors.Is(err, fail.ErrUsage) && c.status.Revision == 0 { // later, it may be a certificate that is being renewed
			c.status.Err = err
			c.report()
			return err
		}
		c.failed(err)
		if timer.Sleep(ctx, pause) != nil {
			return nil
		}
		pause = min(2*pause, maxRetryPause)
	}
}

// attempt captures until something fails. It returns nil after it has taken a backup.
func (c *capture) attempt(ctx context.Context) (err error) {
	defer fail.Recover(c.Log, &err)
	s, err := c.begin(ctx)
	if err == nil {
		defer s.close()
		err = s.run(ctx)
	}
	if errors.Is(err, storage.ErrExist) {
		c.log, c.refused = nil, 0 // with its cache
		return fail.WithHint(errors.New("another capture is writing to the same change log"),
			"two etcdha processes are saving changes to this change log: stop one of them")
	}
	if need, ok := errors.AsType[*backupNeeded](err); ok && ctx.Err() == nil {
		c.findHidden(ctx)
		return c.save(ctx, need)
	}
	return err
}

// failed logs an error, unless it is the same as the last one.
func (c *capture) failed(err error) {
	if c.status.Err == nil || c.status.Err.Error() != err.Error() {
		attributes := []any{"store", c.Catalog.Store.String(), "error", err}
		if hint := fail.Hint(err); hint != "" {
			attributes = append(attributes, "hint", hint)
		}
		c.Log.Warn("the capture was interrupted, retrying", attributes...)
	}
	c.status.Err = err
	c.report()
}

func (c *capture) report() {
	if damage := c.damage.Load(); damage != nil {
		c.status.Damage = *damage
	}
	c.Report(c.status)
}

// backupNeeded means that the log cannot go on without a new backup.
type backupNeeded struct {
	reason     string
	loss       bool // the log will have a hole
	newLineage bool
	notBefore  time.Time // an earlier backup would not help
}

func (b *backupNeeded) Error() string { return b.reason }

// maxSavePause limits the backups of a cluster that always compacts its history before it is captured.
const maxSavePause = 5 * time.Minute

func (c *capture) save(ctx context.Context, need *backupNeeded) error {
	level := slog.LevelInfo
	if need.loss {
		level = slog.LevelWarn
		c.status.Err = need
		c.report()
	}
	c.justSaved = true
	err := c.takeBackup(ctx, level, need)
	if err == nil {
		c.renewed, c.justRenewed = c.Now(), true
	}
	return err
}

// takeBackup waits the longer, the more backups it has taken lately.
func (c *capture) takeBackup(ctx context.Context, level slog.Level, need *backupNeeded) error {
	since := c.Now().Sub(c.saved)
	if since > 2*maxSavePause {
		c.savePause = 0
	}
	pause := max(min(c.savePause-since, c.savePause), need.notBefore.Sub(c.Now()), 0)
	c.Log.Log(ctx, level, "taking a backup for the capture", "store", c.Catalog.Store.String(), "reason", need.reason,
		"wait", pause.Round(time.Second))
	if err := timer.Sleep(ctx, pause); err != nil {
		return err
	}
	err := c.Save(ctx, need.newLineage)
	c.saved, c.savePause = c.Now(), min(max(2*c.savePause, time.Second), maxSavePause)
	return err
}

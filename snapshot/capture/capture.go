// Package capture writes every change of a cluster to the change log of its lineage, within a second.
//
// A single watch on all keys delivers the records as etcd stores them. A watch does not deliver leases, compactions or
// hashes, so they are polled separately.
//
// The only persistent state is in the store. After any failure, a capture resumes where the log ends, and reads the missed
// changes from the cluster's history. If the next revision was compacted, or the backlog is too costly to send, the capture
// takes a new backup. The log then has a hole before that backup.
//
// A log is useless without a backup to replay it on, so a capture also monitors the backups in the store. It takes a new
// backup if no backup connects to the log, if the newest backup uses other keys, or if users or roles have changed.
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
	Catalog  *snapshot.Catalog // Catalog.Lineage must be empty
	Seal     seal.Options
	SignKey  ed25519.PrivateKey // nil if segments are not signed
	Interval time.Duration      // time between two segments; 0 means [changelog.DefaultInterval]

	// Save adds a backup to the catalog. It is called when the log cannot continue without a new backup. It must pass
	// newLineage to [snapshot.SaveOptions.NewLineage].
	Save func(ctx context.Context, newLineage bool) error

	// Report is called when the status changes, about once per interval, and never concurrently. It must not block.
	Report func(Status)

	// FoundDamage returns the time of the last failed replay of the log, or zero if no replay has failed. FoundDamage may be nil.
	FoundDamage func() time.Time

	// FindHidden searches a versioned store for locked objects that someone has deleted, and makes their old versions
	// visible through Catalog. The capture calls it before it reads the store again. It may be nil.
	FindHidden func(ctx context.Context)

	Now func() time.Time
	Log *slog.Logger
}

// Status is the state of a capture.
type Status struct {
	// Revision is the newest revision in the store, or 0 before the capture has started.
	Revision int64

	// Complete is the time up to which the store has all of the cluster's changes, or zero if unknown.
	Complete time.Time

	// Err is the reason why the capture is interrupted, or nil while it works.
	Err error

	// Damage is an error that describes a damaged part of the change log, or nil. It is the result of the last merge of the
	// log's segments. If several parts are damaged, it describes the newest part.
	Damage error
}

// retryPause is the initial delay before a failed capture is retried. It is short, because nothing is captured meanwhile.
const retryPause = 500 * time.Millisecond

// maxRetryPause caps the retry delay, which doubles with each consecutive failure.
const maxRetryPause = 5 * time.Second

// capture holds the state that is kept across connections to the cluster.
type capture struct {
	Options
	status Status
	log    *changelog.Log // the log that the last session used

	// abandonedSegment is the number of the last log segment before a watch failed in a way that a new watch would repeat.
	// The capture cannot resume from the end of that segment. It is 0 if no watch has failed in this way.
	abandonedSegment int64

	// justSaved is true if the capture has attempted a backup, and has not started a session (a connection that watches a
	// member) since then. While it is true, taking another backup would not help.
	justSaved bool

	// overtakes counts the backups that checkNewest has requested because another lineage (cluster history) had a newer
	// backup. It is reset when a session starts, and [maxOvertakes] limits it.
	overtakes int

	// damage is the value for [Status.Damage]. It is atomic because merges run concurrently with the writer.
	damage atomic.Pointer[error]

	canDelete      bool      // true once the store has passed the write and delete test
	hashAfter      time.Time // earliest time for the next HashKV request
	hashedRevision int64     // revision of the last HashKV
	savedAt        time.Time // when the capture's last backup attempt ended

	// renewedAt is when the capture last succeeded in taking a backup that it needed in order to start or resume watching.
	renewedAt time.Time

	savePause time.Duration // minimum time between two backup attempts

	// justRenewed is true if a backup has succeeded and no session has started since.
	justRenewed bool

	traffic traffic

	// rejectedBytes is the size in bytes of a segment that the store has rejected, or 0 if there is none.
	rejectedBytes int64

	// sharedNameBase keeps checkSharedName from repeating its request for a backup. It is the id of the backup that was the
	// cluster's newest at the time of the last request.
	sharedNameBase string
}

// Run captures changes until ctx is done. It then stores the changes already received, and returns nil.
//
// Run logs failures and retries. It returns an error only if a [fail.ErrUsage] occurs before anything was captured.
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

		// Reset the retry delay after any progress.
		if c.status.Revision != before.Revision || !c.status.Complete.Equal(before.Complete) {
			pause = retryPause
		}
		if err == nil {
			continue
		}

		// A usage error is fatal only at startup. Later it may be temporary, as when a certificate is being renewed.
		if errors.Is(err, fail.ErrUsage) && c.status.Revision == 0 {
			c.status.Err = err
			c.report()
			return err
		}

		c.reportFailure(err)
		if timer.Sleep(ctx, pause) != nil {
			return nil
		}
		pause = min(2*pause, maxRetryPause)
	}
}

// attempt connects to a member and captures changes until an error occurs. If the error means that the change log needs a
// new backup, attempt takes that backup, and returns nil if the backup succeeds.
func (c *capture) attempt(ctx context.Context) (err error) {
	defer fail.Recover(c.Log, &err)

	s, err := c.begin(ctx)
	if err == nil {
		defer s.close()
		err = s.run(ctx)
	}

	if errors.Is(err, storage.ErrExist) {
		c.log = nil // dropping the log also drops its cache
		c.rejectedBytes = 0
		return fail.WithHint(errors.New("another capture is writing to the same change log"),
			"two etcdha processes are saving changes to this change log: stop one of them")
	}

	if need, ok := errors.AsType[*backupNeeded](err); ok && ctx.Err() == nil {
		c.findHidden(ctx)
		return c.save(ctx, need)
	}

	return err
}

// reportFailure publishes err in the status. It also logs err, unless the previous error was the same.
func (c *capture) reportFailure(err error) {
	if c.status.Err == nil || c.status.Err.Error() != err.Error() {
		attributes := []any{"store", c.Catalog.Store.String(), "error", err}
		if hint := fail.Hint(err); !hint.IsZero() {
			attributes = append(attributes, "hint", hint)
		}
		c.Log.Warn("the capture was interrupted, retrying", attributes...)
	}

	c.status.Err = err
	c.report()
}

// reportSlow logs an upload that takes long, and publishes it in the status until a segment is stored.
func (c *capture) reportSlow(err error) {
	const hint = "the store may hang, or its link or rate-limit may be too slow for the cluster's writes"
	c.Log.Warn("the capture is waiting for the store", "store", c.Catalog.Store.String(), "error", err, "hint", hint)

	c.status.Err = fail.WithHint(err, hint)
	c.report()
}

func (c *capture) report() {
	if damage := c.damage.Load(); damage != nil {
		c.status.Damage = *damage
	}
	c.Report(c.status)
}

// backupNeeded is an error that means that the log cannot continue without a new backup.
type backupNeeded struct {
	reason     string
	loss       bool // true if the log will have a gap
	newLineage bool
	notBefore  time.Time // earliest time at which the backup may start
}

func (b *backupNeeded) Error() string { return b.reason }

// maxSavePause is the upper limit of the pause that the capture makes between two backups. The pause grows from backup to
// backup. Without a pause, a cluster that keeps compacting revisions before the capture has read them would cause one
// backup after another.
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
		c.renewedAt = c.Now()
		c.justRenewed = true
	}
	return err
}

// takeBackup waits and then takes a backup. The minimum time between two backups doubles with each attempt, up to
// maxSavePause. It is reset after a long time without an attempt.
func (c *capture) takeBackup(ctx context.Context, level slog.Level, need *backupNeeded) error {
	since := c.Now().Sub(c.savedAt)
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
	c.savedAt = c.Now()
	c.savePause = min(max(2*c.savePause, time.Second), maxSavePause)
	return err
}

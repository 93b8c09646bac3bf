package replay

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage/seal"
)

// FollowOptions are the options of [Follow].
type FollowOptions struct {
	// Choose returns the backup and revision that a restore of "now" would use, ignoring backups for which skip returns
	// true. It is called repeatedly.
	Choose func(ctx context.Context, skip func(c *snapshot.Catalog, id string) bool) (Newest, error)

	DataDir string
	Name    string // this host's name, used in the [Report] in the store

	// Report is called after each poll of the store. The error is nil if the standby is up to date and verified. The
	// State is zero if no standby exists.
	Report func(State, error)

	Now func() time.Time
	Log *slog.Logger
}

const (
	// pollsPerSegment is how often a follower polls the store during the usual interval between two segments of the change log.
	pollsPerSegment = 3

	// retryEvery is the longest time between two attempts after a failure.
	retryEvery = 10 * time.Second

	// staleAfter is the age at which a standby is considered out of date. An idle cluster still adds a segment to the
	// change log at each heartbeat, and this age allows for two heartbeats.
	staleAfter = 2 * changelog.Heartbeat
)

// ErrRestored is returned by [Follow] when a member has been restored in the data directory, so the standby is no longer needed.
var ErrRestored = errors.New("a member was restored")

// Follow keeps a [Standby] in a data directory up to date with the change log. It rebuilds the standby from each new
// backup, which also updates the users and the cluster version. The old standby is kept until the new standby is
// complete.
//
// Follow logs failures and retries until ctx is done, or until a member is restored ([ErrRestored]). It also returns on
// errors that a retry cannot fix: wrong usage, a missing identity, or a data directory that is in use.
func Follow(ctx context.Context, o FollowOptions) error {
	f := &follower{FollowOptions: o, dir: standbyIn(o.DataDir), refused: make(map[storedBackup]error)}
	if f.isRestored() {
		return fail.WithHint(fail.Unsafef("data directory %s already contains etcd data", o.DataDir),
			"set --data-dir to a directory without etcd data. A later restore will create the member there")
	}

	if err := os.MkdirAll(string(f.dir), 0o700); err != nil {
		return err
	}
	lock, err := filelock.Open(string(f.dir), os.O_RDONLY)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return fail.Unsafef("another etcdha process is already maintaining a standby in %s", o.DataDir)
	}
	if err != nil {
		return err
	}
	defer lock.Close()

	defer f.close()
	if err := f.reopen(ctx); err != nil && !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
		f.Log.Warn("rebuilding the standby", "error", err)
	}

	return f.run(ctx)
}

type follower struct {
	FollowOptions
	dir         standbyDir
	catalog     *snapshot.Catalog      // nil until a store has been opened
	db          *db                    // nil until a standby exists
	hasBackup   bool                   // whether a backup has ever been found
	doubt       error                  // the last value of Newest.Doubt
	refused     map[storedBackup]error // backups from which no standby can be built, with the reason
	stuckAt     int64                  // number of the segment at which even a rebuilt standby failed
	reportAfter time.Time              // when the next report is due
	lastWarning string                 // the last logged problem, to avoid repeating it
}

func (f *follower) isRestored() bool {
	_, err := os.Lstat(filepath.Join(f.DataDir, "member"))
	return err == nil
}

func (f *follower) run(ctx context.Context) error {
	var listed time.Time
	var logErr, backupErr error

	for !f.isRestored() {
		period := changelog.ListingPeriod(f.state().interval)
		if logErr != nil || f.db == nil {
			period = min(period, retryEvery)
		}

		switch {
		case f.Now().Sub(listed).Abs() >= period:
			logErr, backupErr = f.refresh(ctx)
			listed = f.Now()
		case logErr == nil && f.db != nil:
			logErr = f.advance(ctx, f.db, true)
		}

		failure := cmp.Or(backupErr, logErr)
		if ctx.Err() != nil {
			break
		}
		if errors.Is(failure, fail.ErrUsage) || errors.Is(failure, seal.ErrNoIdentity) && f.db == nil {
			return failure
		}

		f.report(ctx, failure)
		_ = timer.Sleep(ctx, cmp.Or(f.state().interval, changelog.DefaultInterval)/pollsPerSegment)
	}

	return cmp.Or(ctx.Err(), ErrRestored)
}

func (f *follower) state() State {
	if f.db == nil {
		return State{}
	}
	return f.db.state
}

// refresh applies all new changes from the change log to the standby db. It rebuilds the standby if a newer backup exists,
// or if the log does not continue from the standby's state.
//
// Problems with the log and problems with the backups are returned as separate errors, because the standby can keep
// following the log despite a problem with the backups.
func (f *follower) refresh(ctx context.Context) (logErr, backupErr error) {
	before := f.catalog
	if f.db != nil && before != nil {
		logErr = f.advance(ctx, f.db, false)
	}

	newest, err := f.choose(ctx, logErr != nil)
	if f.catalog == nil {
		return err, nil
	}
	if isOther := before == nil || !f.state().isIn(f.catalog); isOther && f.db != nil {
		logErr = f.advance(ctx, f.db, false)
	}
	if newest == nil {
		return logErr, cmp.Or(err, f.doubt)
	}

	// Rebuild the standby db in only two cases: there is a new backup, or a segment of the change log has failed
	// verification. The same segment triggers a rebuild only once.
	stored := storedBackup{f.catalog.Store.String(), newest.ID}
	logFailed := errors.Is(logErr, fail.ErrVerification) && f.state().Next.Number != f.stuckAt
	if newest.ID == f.state().Backup && !logFailed || f.refused[stored] != nil {
		return logErr, cmp.Or(f.refused[stored], f.doubt)
	}

	err = f.rebuild(ctx, newest)
	isPermanent := errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity)
	if newest.ID != f.state().Backup {
		if isPermanent {
			f.refused[stored] = err
		}
		return logErr, err
	}
	if isPermanent {
		f.stuckAt = f.state().Next.Number
	}
	return err, f.doubt
}

// advance applies the segments that d does not have yet. If poll is set, it uses [changelog.Log.Poll], which reads only
// single segments.
func (f *follower) advance(ctx context.Context, d *db, poll bool) error {
	// Tolerate a HashKV mismatch. The hash in the log may come from a corrupt member. If so, the next hash in the log
	// will show that the db is correct.
	d.lenient = true

	log := logOf(f.catalog, d.state.Lineage)
	d.state.moveTo(f.catalog)

	// Find the position in the log from which to continue.
	if d.state.Next.Number == 0 {
		index, err := log.Index(ctx)
		if err != nil {
			return err
		}

		// Start at the end of the log, unless the loop below finds a part of the log that continues from d's revision. There
		// is no such part if the log has not caught up with d's backup yet.
		d.state.Next = index.End.Next()
		for _, s := range index.Spans {
			if s.Continues(d.state.Revision) {
				d.state.Next = s.Position(d.state.Revision)
				d.target = s.NotBefore(s.Last)
			}
		}
	}

	d.committed = d.state
	defer func() { d.target = time.Time{} }()

	from := d.state.position()
	read := log.Read
	if poll {
		read = log.Poll
	}
	return d.apply(ctx, func(ctx context.Context, each func(*changelog.Segment) error) error { return read(ctx, from, each) }, math.MaxInt64)
}

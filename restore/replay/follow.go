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
	// Choose returns what a restore of now would give without the backups to skip. It is called again and again.
	Choose  func(ctx context.Context, skip func(c *snapshot.Catalog, id string) bool) (Newest, error)
	DataDir string
	Name    string // of this host, for its [Report] in the store
	// Report is called after each poll of the store. The error is nil if the standby is up to date and proven.
	// The State is zero if no standby exists.
	Report func(State, error)
	Now    func() time.Time
	Log    *slog.Logger
}

const (
	// pollsPerSegment is how often a follower asks for the next segment in an interval of the capture.
	pollsPerSegment = 3
	// retryEvery is the longest time between two attempts after a failure.
	retryEvery = 10 * time.Second
	// staleAfter is two heartbeats of an idle cluster.
	staleAfter = 2 * changelog.Heartbeat
)

// ErrRestored means that a member was restored in the data directory, so that there is nothing left to follow.
var ErrRestored = errors.New("a member was restored")

// Follow keeps a [Standby] in a data directory at the end of the log. It makes the standby anew from each new backup, which
// brings users and the cluster version up to date, and keeps the old one until the new one is complete.
//
// It logs failures and tries again, until ctx is done or the error is [ErrRestored]. It returns errors that a retry cannot
// cure: wrong usage, a missing identity, or a data directory that is in use.
func Follow(ctx context.Context, o FollowOptions) error {
	f := &follower{FollowOptions: o, dir: standbyIn(o.DataDir), refused: make(map[copyOf]error)}
	if f.restored() {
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
	catalog     *snapshot.Catalog // nil until it was opened
	db          *db               // nil until there is a standby
	hasBackup   bool              // one was found
	doubt       error             // see [Newest]
	refused     map[copyOf]error  // why no standby can be made of a backup
	stuckAt     int64             // segment that a new standby could not pass either
	reportAfter time.Time         // when the next report is stored
	warned      string            // the last warning
}

func (f *follower) restored() bool {
	_, err := os.Lstat(filepath.Join(f.DataDir, "member"))
	return err == nil
}

func (f *follower) run(ctx context.Context) error {
	var listed time.Time
	var ofLog, ofBackups error
	for !f.restored() {
		period := changelog.ListingPeriod(f.state().interval)
		if ofLog != nil || f.db == nil {
			period = min(period, retryEvery)
		}
		switch {
		case f.Now().Sub(listed).Abs() >= period:
			ofLog, ofBackups = f.refresh(ctx)
			listed = f.Now()
		case ofLog == nil && f.db != nil:
			ofLog = f.advance(ctx, f.db, true)
		}
		failure := cmp.Or(ofBackups, ofLog)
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

// refresh applies all that is new in the log. It makes the standby anew if there is a newer backup, or if the log does not
// continue it. A problem of the backups does not keep the standby from following the log.
func (f *follower) refresh(ctx context.Context) (ofLog, ofBackups error) {
	before := f.catalog
	if f.db != nil && before != nil {
		ofLog = f.advance(ctx, f.db, false)
	}
	newest, err := f.choose(ctx, ofLog != nil)
	if f.catalog == nil {
		return err, nil
	}
	if isOther := before == nil || !f.state().isIn(f.catalog); isOther && f.db != nil {
		ofLog = f.advance(ctx, f.db, false)
	}
	if newest == nil {
		return ofLog, cmp.Or(err, f.doubt)
	}
	stored := copyOf{f.catalog.Store.String(), newest.ID}
	misfit := errors.Is(ofLog, fail.ErrVerification) && f.state().Next.Number != f.stuckAt
	if newest.ID == f.state().Backup && !misfit || f.refused[stored] != nil {
		return ofLog, cmp.Or(f.refused[stored], f.doubt)
	}
	err = f.rebuild(ctx, newest)
	isLasting := errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity)
	if newest.ID != f.state().Backup {
		if isLasting {
			f.refused[stored] = err
		}
		return ofLog, err
	}
	if isLasting {
		f.stuckAt = f.state().Next.Number
	}
	return err, f.doubt
}

// advance applies the segments that a db does not have. With poll, it reads only single segments.
func (f *follower) advance(ctx context.Context, d *db, poll bool) error {
	d.lenient = true // the hash may be of a damaged member, and the next one then proves the db
	log := logOf(f.catalog, d.state.Lineage)
	d.state.moveTo(f.catalog)
	if d.state.Next.Number == 0 {
		index, err := log.Index(ctx)
		if err != nil {
			return err
		}
		d.state.Next = index.End.Next() // if the log has not reached the backup yet
		for _, s := range index.Spans {
			if s.Continues(d.state.Revision) {
				d.state.Next, d.target = s.Position(d.state.Revision), s.NotBefore(s.Last)
			}
		}
	}
	d.committed = d.state
	defer func() { d.target = time.Time{} }()
	from, read := d.state.position(), log.Read
	if poll {
		read = log.Poll
	}
	return d.apply(ctx, func(ctx context.Context, each func(*changelog.Segment) error) error { return read(ctx, from, each) }, math.MaxInt64)
}

package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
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
	// Open opens the backups. It is called again until it succeeds.
	Open    func(ctx context.Context) (*snapshot.Catalog, error)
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
	f := &follower{FollowOptions: o, dir: standbyIn(o.DataDir), refused: make(map[string]error)}
	if f.restored() {
		return fail.WithHint(fail.Unsafef("data directory %s already has a member", o.DataDir), "give the directory in which a restore will make one")
	}
	if err := os.MkdirAll(string(f.dir), 0o700); err != nil {
		return err
	}
	lock, err := filelock.Open(string(f.dir), os.O_RDONLY)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return fail.Unsafef("another etcdha follows into %s", o.DataDir)
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	defer f.close()
	if err := f.reopen(ctx); err != nil && !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
		f.Log.Warn("the standby is made anew", "error", err)
	}
	return f.run(ctx)
}

type follower struct {
	FollowOptions
	dir         standbyDir
	catalog     *snapshot.Catalog // nil until it was opened
	db          *db               // nil until there is a standby
	listed      []snapshot.Listing
	newest      *snapshot.Backup // of listed
	fork        error            // names a suspicious lineage after it; nil for none
	refused     map[string]error // by id: why no standby can be made of a backup
	stuckAt     int64            // segment that a new standby could not pass either
	reportAfter time.Time        // when the next report is stored
	warned      string           // the last warning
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
	if err := f.openCatalog(ctx); err != nil {
		return err, nil
	}
	if f.db != nil {
		ofLog = f.advance(ctx, f.db, false)
	}
	newest, err := f.findNewest(ctx)
	if err != nil {
		return ofLog, err
	}
	misfit := errors.Is(ofLog, fail.ErrVerification) && f.state().Next.Number != f.stuckAt
	if newest.ID == f.state().Backup && !misfit || f.refused[newest.ID] != nil {
		return ofLog, cmp.Or(f.refused[newest.ID], f.fork)
	}
	err = f.rebuild(ctx, newest)
	isLasting := errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity)
	if newest.ID != f.state().Backup {
		if isLasting {
			f.refused[newest.ID] = err
		}
		return ofLog, err
	}
	if isLasting {
		f.stuckAt = f.state().Next.Number
	}
	return err, f.fork
}

func (f *follower) openCatalog(ctx context.Context) error {
	if f.catalog == nil {
		catalog, err := f.Open(ctx)
		if err != nil {
			return err
		}
		f.catalog = catalog
	}
	if s := f.state(); f.db != nil && s.Cluster != f.catalog.Cluster {
		return fail.WithHint(fail.Usagef("%s is the standby of cluster %s, not of %s", f.dir, s.Cluster, f.catalog.Cluster), "give another --data-dir, or remove that directory")
	}
	return nil
}

// findNewest returns the newest trusted backup, of any lineage: the first site may have been restored. While there is no
// standby, it skips refused backups.
func (f *follower) findNewest(ctx context.Context) (*snapshot.Backup, error) {
	listed, err := f.catalog.Index(ctx)
	if err != nil {
		return nil, err
	}
	listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool { return f.db == nil && f.refused[l.ID] != nil })
	unchanged := slices.EqualFunc(listed, f.listed, func(a, b snapshot.Listing) bool { return a.ID == b.ID && a.Records == b.Records })
	if f.newest != nil && unchanged && !slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.ID > f.newest.ID }) { // a read may have failed
		return f.newest, nil
	}
	backups, err := f.catalog.SinceTrusted(ctx)
	if f.db == nil && len(f.refused) > 0 {
		backups, _, err = f.catalog.List(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, b := range slices.Backward(backups) {
		if b.Kind == snapshot.KindOrdinary && b.Trusted() && (f.db != nil || f.refused[b.ID] == nil) {
			f.listed, f.newest, f.fork = listed, b, nil
			if last := backups[len(backups)-1]; last.Cluster.Lineage != b.Cluster.Lineage && !last.Trusted() {
				f.fork = fail.WithHint(fmt.Errorf("the cluster goes on in a suspicious lineage: backup %s %s", last.ID, last.Suspicious), "if it is right: etcdha snapshot accept %s", last.ID)
			}
			return b, nil
		}
	}
	if again, err := f.Open(ctx); err == nil && again.Cluster == f.catalog.Cluster { // it shows backups that were hidden since
		f.catalog = again
	}
	return nil, fmt.Errorf("no usable backup of cluster %s in %s", f.catalog.Cluster, f.catalog.Store)
}

// advance applies the segments that a db does not have. With poll, it reads only single segments.
func (f *follower) advance(ctx context.Context, d *db, poll bool) error {
	d.lenient = true // the hash may be of a damaged member, and the next one then proves the db
	log := logOf(f.catalog, d.state.Lineage)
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
		d.committed = d.state
	}
	defer func() { d.target = time.Time{} }()
	from, read := d.state.Next.After(d.state.Base), log.Read
	if poll {
		read = log.Poll
	}
	return d.apply(ctx, func(ctx context.Context, each func(*changelog.Segment) error) error { return read(ctx, from, each) }, math.MaxInt64)
}

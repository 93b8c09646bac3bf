// Package salvage recovers the data of an etcd cluster from the data directories of its members, after a power cut or when the quorum is lost
// for good. It writes an ordinary snapshot, and a [Verdict] says how complete it is.
//
// The logs of all members are joined into one. Each state of each db is checked against it, and repaired from the other dbs. The state from which
// the log leads furthest is the base, and etcd's own code applies the entries after it. That includes entries which no member knew to be committed:
// clients may have been told that they were written, and --force-new-cluster drops them. Without any base, the newest value of each key is collected
// from the pages that are left.
//
// It never writes to the directories, and it does not trust them: bbolt opens only a copy of a db that was checked, or a new one.
package salvage

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Options are the options of [OpenWith].
type Options struct {
	Dirs   []string // data directories of members, or their directories "member"
	WALDir string   // etcd's --wal-dir, for a single directory

	// Snapshots are more sources, the most promising first. The sequence is read only as far as it can help, and a snapshot of another history
	// is ignored. It gets the id of the cluster, or 0 if that is lost. It may be nil.
	Snapshots func(cluster uint64) iter.Seq[Snapshot]

	// AcceptPartial lets [Plan.Write] make a [Partial] result, and prefers it to an older exact result.
	AcceptPartial bool
}

// A Snapshot is a plain db, with or without its digest. It has to stay readable until the plan is closed.
type Snapshot struct {
	Name string
	Data io.ReaderAt
	Size int64 // bytes
}

// Plan is the best that can be recovered from some members. Close it after use.
type Plan struct {
	Members []*Member       // the latest logs first
	Cluster []dbfile.Member // all members at the end of the log, with or without a directory here
	// Voters is the number of voters of the cluster, and Survivors how many of them have a log here whose end is intact.
	Voters, Survivors int
	// Strangers are members that the log does not know. They were removed, or the log is of a member that was started
	// with --force-new-cluster.
	Strangers []*Member

	Verdict  Verdict
	Complete bool     // the verdict is [Complete]
	Sources  []string // what is used, for people
	Ignored  []string // names of the snapshots that were read, and are not known to be of this history

	Revision int64    // of the result before the log is applied
	Entries  int      // of the log that are applied; each adds at most one revision
	Last     Position // last entry in the result; zero: not known
	// LaterData means that a [Partial] result would have later writes than this exact one.
	LaterData bool

	// Unverified is the number of values of which only one db has a copy. A db has no checksums, so changed bytes in them can go unnoticed.
	// Doubtful are the keys among them whose newest value is of Kubernetes, and is malformed or has lost a sector; at most 10,000.
	// They make the verdict [Partial], and the snapshot does not have them. OtherKeys is the verdict apart from them.
	Unverified int
	Doubtful   []string
	OtherKeys  Verdict

	// These describe a [Partial] result, which can also lack writes after Revision.
	Missing      []Revisions
	Guessed      []string // keys that are known to be affected; at most 10,000
	SettingsLost bool     // users, roles and alarms are lost, and authentication is off

	acceptsPartial bool
	history        *history
	snapshots      []*dbFile
	base           *base  // nil without an exact state
	fullest        *check // see [Plan.choose]
	partial        *partial
	doubts         doubts
}

// Open is [OpenWith] for some directories. It returns [Plan.Err] if they have no exact state.
func Open(ctx context.Context, dirs ...string) (*Plan, error) {
	p, err := OpenWith(ctx, Options{Dirs: dirs})
	if err == nil && p.Err() != nil {
		return nil, errors.Join(p.Err(), p.Members[0].Err(), p.Close())
	}
	return p, err
}

// OpenWith reads the data directories, and decides what can be recovered. It writes nothing. Damage is not an error, but a directory that is in use
// or belongs to another cluster is. Until the plan is closed, no etcd can start with one of the dbs.
func OpenWith(ctx context.Context, o Options) (*Plan, error) {
	if len(o.Dirs) == 0 {
		return nil, fail.WithHint(fail.Usagef("no data directory given"),
			"specify the data directories of all remaining members, such as /var/lib/etcd")
	}
	p := &Plan{acceptsPartial: o.AcceptPartial}
	err := p.readLogs(ctx, o)
	if err == nil {
		err = p.readDBs(ctx, o)
	}
	if err == nil {
		err = p.judge(ctx)
	}
	if err == nil {
		err = p.judgeDoubts(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// Close releases the data directories.
func (p *Plan) Close() error {
	for _, m := range p.Members {
		m.close()
	}
	return nil
}

func (p *Plan) readLogs(ctx context.Context, o Options) error {
	for _, dir := range o.Dirs {
		m, err := openMember(dir, o.WALDir)
		if err != nil {
			return err
		}
		err = cmp.Or(p.checkOwner(m), context.Cause(ctx))
		if p.Members = append(p.Members, m); err != nil {
			return err
		}
	}
	slices.SortStableFunc(p.Members, func(a, b *Member) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(b.dbs[0].Size(), a.dbs[0].Size()))
	})
	logs := []*log{p.Members[0].log}
	for _, m := range p.Members[1:] {
		var overlap bool
		if overlap, m.forked = compareLogs(logs[0], m.log); overlap && !m.forked {
			logs = append(logs, m.log)
		}
	}
	p.history = joinLogs(logs...)
	return p.history.index(ctx)
}

// checkOwner compares the ids of a member with those of the members so far.
func (p *Plan) checkOwner(m *Member) error {
	for _, other := range p.Members {
		switch {
		case m.Cluster == 0 || other.Cluster == 0:
		case m.Cluster != other.Cluster:
			return fail.Usagef("%s belongs to cluster %x, and %s to cluster %x", other.Dir, other.Cluster, m.Dir, m.Cluster)
		case m.Member == other.Member:
			return fail.WithHint(fail.Usagef("%s and %s belong to the same member, %x", other.Dir, m.Dir, m.Member),
				"pass only the newer of the two directories. To use the older one too, pass only the file member/snap/db from it")
		}
	}
	return nil
}

func (p *Plan) readDBs(ctx context.Context, o Options) error {
	for _, f := range p.files() {
		if err := f.read(ctx, p.history); err != nil {
			return err
		}
	}
	p.distrustLog()
	if err := p.choose(ctx); err != nil || o.Snapshots == nil {
		return err
	}
	isWhole := func() bool { return p.base.reaches(p.history.last.Index) }
	if isWhole() && p.base.check == nil { // all of it has checksums
		return nil
	}
	for s := range o.Snapshots(p.Members[0].Cluster) {
		if err := p.addSnapshot(ctx, s); err != nil {
			return err
		}
		if !isWhole() {
			continue
		}
		if left, err := p.base.doubts(ctx, p.history); err != nil || len(left) == 0 {
			return err
		}
	}
	return nil
}

func (p *Plan) addSnapshot(ctx context.Context, s Snapshot) error {
	f := &dbFile{name: s.Name, SectionReader: io.NewSectionReader(s.Data, 0, s.Size), isSnapshot: true}
	if err := f.read(ctx, p.history); err != nil {
		return err
	}
	fitsLog := slices.ContainsFunc(f.trees, func(t *tree) bool { return t.alone.err == nil && t.alone.fitsLog() })
	if !fitsLog && !slices.ContainsFunc(p.files(), func(db *dbFile) bool { return p.isOwn(db) && db.isRelated(f) }) {
		p.Ignored = append(p.Ignored, s.Name)
		return nil
	}
	p.snapshots = append(p.snapshots, f)
	return p.choose(ctx)
}

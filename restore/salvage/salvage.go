// Package salvage recovers the data of an etcd cluster from the data directories of its members, after a power cut or
// the permanent loss of quorum. It writes an ordinary snapshot, and a [Verdict] says how complete the snapshot is.
//
// The raft logs of all members are merged into one log. Each committed state of each db is checked against that log,
// and repaired from the other dbs. The state from which the log can be replayed furthest becomes the base. etcd's own
// code then applies the later entries.
//
// The replay includes entries that no member knew to be committed. Such writes may have been acknowledged to clients,
// yet --force-new-cluster drops them. If no base exists, the newest value of each key is collected from the remaining
// pages.
//
// The package never writes to the data directories, and does not trust their content. bbolt opens only a new db or the
// copy of a checked db.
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

// Options are the options of [Open].
type Options struct {
	Dirs   []string // the members' data directories, or their "member" subdirectories
	WALDir string   // etcd's --wal-dir; use it only with a single data directory

	// Snapshots, if not nil, supplies snapshots as additional sources, the most promising first. Its argument is the
	// cluster id, or 0 if the id is lost. The salvage stops reading the sequence once further snapshots cannot help.
	// Snapshots from a different history are ignored.
	Snapshots func(cluster uint64) iter.Seq[Snapshot]

	// AcceptPartial allows [Plan.Write] to write a [Partial] result. A partial result is then preferred over an older
	// exact result.
	AcceptPartial bool
}

// A Snapshot is an uncompressed, unencrypted db, with or without its digest. It must stay readable until the plan is closed.
type Snapshot struct {
	Name string
	Data io.ReaderAt
	Size int64 // in bytes
}

// Plan describes the best result that can be recovered from the given data directories. Close it after use.
type Plan struct {
	Members []*Member       // sorted by the end of their logs, newest first
	Cluster []dbfile.Member // the membership at the end of the log, including members whose directory was not given

	// Voters is the number of voters in the cluster. Survivors is the number of voters whose log is among the given
	// directories and has not lost its last entries.
	Voters, Survivors int

	// Strangers are the members whose directories were given, but that the newest log does not list. Either they were
	// removed from the cluster, or that log comes from a member that was started with --force-new-cluster.
	Strangers []*Member

	Verdict  Verdict
	Complete bool     // the verdict is [Complete]
	Sources  []string // human-readable descriptions of the data that is used
	Ignored  []string // names of the snapshots that were read, but could not be matched to this cluster's history

	Revision int64    // the result's revision before the log is applied
	Entries  int      // number of log entries to apply; each adds at most one revision
	Last     Position // last raft entry in the result, or zero if unknown

	// LaterData reports whether the files hold writes that are newer than the planned result. The planned result is exact,
	// that is, a state that the cluster really had. Only a [Partial] result could include the newer writes.
	LaterData bool

	// Unverified is the number of values that exist in only one db. A db has no checksums, so corruption of these
	// values can go unnoticed.
	Unverified int

	// Doubtful lists up to 10,000 keys whose newest value looks damaged. Such a value is a Kubernetes object that is
	// malformed or has lost a disk sector, and that no second copy confirms. The snapshot omits these keys, and the verdict
	// becomes [Partial].
	Doubtful []string

	// OtherKeys is the verdict for all keys that are not in Doubtful.
	OtherKeys Verdict

	// The next three fields describe a [Partial] result. Such a result may also lack writes after Revision.
	Missing      []Revisions
	Guessed      []string // up to 10,000 keys that are known to be affected by the missing revisions
	SettingsLost bool     // users, roles and alarms are lost, and authentication is off

	acceptsPartial bool
	history        *history
	snapshots      []*dbFile
	base           *base  // nil if no exact state was found
	fullest        *check // the best tree for a partial result, or nil
	partial        *partial
	doubts         doubts
}

// Open reads the data directories and decides what can be recovered. It writes nothing.
//
// It returns an error if a directory is in use or belongs to another cluster, but not if files are damaged. The dbs
// stay locked until the plan is closed, so etcd cannot start with them.
func Open(ctx context.Context, o Options) (*Plan, error) {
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
		p.Members = append(p.Members, m)
		if err != nil {
			return err
		}
	}

	slices.SortStableFunc(p.Members, func(a, b *Member) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(b.dbs[0].Size(), a.dbs[0].Size()))
	})

	// Merge the newest log with all logs that agree with it.
	logs := []*log{p.Members[0].log}
	for _, m := range p.Members[1:] {
		var overlap bool
		overlap, m.forked = compareLogs(logs[0], m.log)
		if overlap && !m.forked {
			logs = append(logs, m.log)
		}
	}
	p.history = joinLogs(logs...)

	return p.history.buildIndex(ctx)
}

// checkOwner checks that m belongs to the same cluster as the members that were already read, and is not a duplicate.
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

	p.markDivergence()
	if err := p.chooseBase(ctx); err != nil || o.Snapshots == nil {
		return err
	}

	// Add snapshots until the result reaches the end of the log and has no damaged values.
	isWhole := func() bool { return p.base.reaches(p.history.last.Index) }

	// No snapshot is needed if the raft log alone rebuilds all the data. The WAL has checksums, so no value can be damaged.
	if isWhole() && p.base.check == nil {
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

	fitsLog := slices.ContainsFunc(f.trees, func(t *tree) bool { return t.ownCheck.err == nil && t.ownCheck.fitsLog() })
	if !fitsLog && !slices.ContainsFunc(p.files(), func(db *dbFile) bool { return p.isOwn(db) && db.isRelated(f) }) {
		p.Ignored = append(p.Ignored, s.Name)
		return nil
	}

	p.snapshots = append(p.snapshots, f)
	return p.chooseBase(ctx)
}

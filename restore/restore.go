// Package restore builds an etcd data directory from a snapshot. A restore is complete,
// or it leaves nothing.
//
// It builds the member in a temporary directory inside the data directory, checks and
// syncs it, and renames it at the end. It writes the db once, and verifies what it
// has written before bbolt opens it, because bbolt does not check what it reads. etcd's own code writes the
// membership, the WAL and the raft snapshot, so that they are the same as those of
// etcdutl. Existing files are never overwritten.
package restore

import (
	"context"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// KubernetesBump is the revision bump that etcd's documentation recommends for
// Kubernetes. Revisions must never go back, or informers miss events. No cluster writes a
// billion revisions between a snapshot and its restore.
const KubernetesBump = 1_000_000_000

// KubernetesBumpAbove returns the bump for a snapshot at revision, if the cluster has had the revision highest since: it
// was restored from this snapshot before, and raised then. The bump is a multiple of [KubernetesBump], so that all hosts
// compute the same one, also if a backup was added meanwhile.
func KubernetesBumpAbove(revision, highest int64) uint64 {
	const room = KubernetesBump / 2 // for what was written after the last backup
	ahead := max(1, highest+room-revision)
	return uint64((ahead + KubernetesBump - 1) / KubernetesBump * KubernetesBump)
}

// Input is a snapshot in the form in which a member streams it.
type Input struct {
	Size     int64                                        // bytes, digest trailer included
	Write    func(ctx context.Context, w io.Writer) error // writes all of it, once
	Revision int64                                        // of the snapshot; 0: unknown

	// Build is used in place of Write if it is not nil. It writes a db without a digest trailer to a new file, and has
	// proven its content in another way. Size is then an estimate.
	Build func(ctx context.Context, path string) error
}

// FileInput returns the snapshot in the first size bytes of r. If r is a file, the kernel copies it.
func FileInput(r io.ReaderAt, size int64) Input {
	return Input{Size: size, Write: func(ctx context.Context, w io.Writer) error { return dbcopy.Copy(ctx, w, r, 0, size, nil) }}
}

// Options are those of etcdutl, and more that make a restore safe.
type Options struct {
	Name           string
	DataDir        string
	WALDir         string // "" is member/wal in DataDir
	InitialCluster string // "m1=https://10.0.0.1:2380,m2=..."
	Token          string // of the new cluster; must differ from that of the old one. "" derives it from the snapshot, the bump and the members
	RestoreID      string // any text; without a Token, another RestoreID makes another cluster
	PeerURLs       []string

	// Moment chooses the revision at which the cluster comes back. Nil is the newest one of the snapshot.
	Moment Moment
	// Without chooses keys that the cluster comes back without. Their values are kept in the directory [LeftOut]. Nil is none.
	Without Selection

	// SetAside lets DataDir have a stopped member, and other files. When the new member is complete, the old one and its WALDir get a dot and this
	// text appended to their names. With "", such a directory is refused.
	SetAside string

	// CheckVersion gets the storage version of the verified db, and can refuse it before any old data are moved. It may be nil.
	CheckVersion func(storage string) error

	SkipHashCheck bool // accept a db without a digest trailer, such as a copy from a data directory
	BumpRevision  uint64
	MarkCompacted bool
	Owner         *Owner // nil: the owner of the data directory
	NoSync        bool   // skip every fsync; only for data that this process will remove
}

// Result describes the restored member.
type Result struct {
	Report    *dbfile.Report // of the snapshot; with a Moment or Without, of what is left of it
	Revision  int64          // of the restored member, after a bump
	Token     string         // of the new cluster
	ClusterID uint64
	MemberID  uint64
}

// plan is a validated restore.
type plan struct {
	Options
	members types.URLsMap
	cluster *membership.RaftCluster // set when the token is known
	member  *membership.Member
	edited  *edit // nil if the data stay as they are
}

// Restore builds the data directory of one member from in.
func Restore(ctx context.Context, in Input, o Options) (*Result, error) {
	ctx = diskspace.WithDefault(ctx, diskspace.Urgent)
	p, err := newPlan(o)
	if err != nil {
		return nil, err
	}
	target, err := openTarget(ctx, p.Options, in)
	if err != nil {
		return nil, err
	}
	defer target.abort()
	report, digest, err := p.writeDB(ctx, in, target.dbPath())
	if err == nil && p.CheckVersion != nil {
		err = p.CheckVersion(report.StorageVersion)
	}
	if err != nil {
		return nil, err
	}
	if p.Moment != nil || p.Without != nil {
		if report, err = p.edit(ctx, target.dbPath(), report); err != nil {
			return nil, err
		}
	}
	if err := p.makeCluster(digest); err != nil {
		return nil, err
	}
	if err := checkBump(report.Revision, p.BumpRevision); err != nil {
		return nil, err
	}
	revision := report.Revision + int64(p.BumpRevision)
	if err := p.writeMember(target, revision); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := target.commit(); err != nil {
		return nil, err
	}
	return &Result{Report: report, Revision: revision, Token: p.Token, ClusterID: uint64(p.cluster.ID()), MemberID: uint64(p.member.ID)}, nil
}

func newPlan(o Options) (*plan, error) {
	if (o.BumpRevision > 0) != o.MarkCompacted {
		return nil, fail.WithHint(fail.Usagef("--bump-revision and --mark-compacted must be used together"),
			"--bump-revision raises the revision, and --mark-compacted forces watchers to restart; --kubernetes sets both")
	}
	if o.Name == "" {
		return nil, fail.Usagef("a member needs a --name")
	}
	urls, err := types.NewURLs(o.PeerURLs)
	if err != nil {
		return nil, fail.Usagef("--initial-advertise-peer-urls: %v", err)
	}
	members, err := types.NewURLsMap(o.InitialCluster)
	if err != nil {
		return nil, fail.Usagef("--initial-cluster: %v", err)
	}
	// etcd makes the same checks when it bootstraps.
	bootstrap := config.ServerConfig{Logger: zap.NewNop(), Name: o.Name, PeerURLs: urls, InitialPeerURLsMap: members, InitialClusterToken: o.Token}
	if err := bootstrap.VerifyBootstrap(); err != nil {
		return nil, fail.WithHint(fail.As(fail.ErrUsage, err),
			"--name and --initial-advertise-peer-urls must match an entry in --initial-cluster")
	}
	if o.DataDir == "" {
		o.DataDir = o.Name + ".etcd"
	}
	if o.WALDir != "" {
		o.WALDir = filepath.Clean(o.WALDir)
	}
	if o.WALDir == filepath.Join(o.DataDir, "member", "wal") {
		o.WALDir = ""
	}
	return &plan{Options: o, members: members}, nil
}

// makeCluster computes the ids of the new cluster, which depend on its token and members.
func (p *plan) makeCluster(digest []byte) (err error) {
	if p.Token == "" {
		p.Token = p.defaultToken(digest)
	}
	p.cluster, err = membership.NewClusterFromURLsMap(zap.NewNop(), p.Token, p.members)
	if err != nil {
		return fail.As(fail.ErrUsage, err)
	}
	p.member = p.cluster.MemberByName(p.Name)
	return nil
}

func (o Options) sync(f *os.File) error {
	if o.NoSync {
		return nil
	}
	return atomicfile.Sync(f)
}

// StartFlags returns the flags with which to start etcd on the restored data, for each
// member in the order of their names. It assumes the same directories on each host. Other
// flags, such as those for certificates, stay as they were.
//
// The state is "existing", which etcd ignores where there are data. Without data, "new" would
// make a member that has the right ids and an empty db.
func StartFlags(o Options) ([][]string, error) {
	members, err := types.NewURLsMap(o.InitialCluster)
	if err != nil {
		return nil, err
	}
	var all [][]string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		urls := members[name].StringSlice()
		dataDir := o.DataDir
		if dataDir == "" || dataDir == o.Name+".etcd" {
			dataDir = name + ".etcd"
		}
		if dataDir, err = filepath.Abs(dataDir); err != nil {
			return nil, err
		}
		flags := []string{
			"--name=" + name,
			"--data-dir=" + dataDir,
			"--initial-cluster=" + o.InitialCluster,
			"--initial-cluster-token=" + o.Token,
			"--initial-cluster-state=existing",
			"--initial-advertise-peer-urls=" + strings.Join(urls, ","),
			"--listen-peer-urls=" + listenURLs(members[name]),
		}
		if o.WALDir != "" {
			flags = append(flags, "--wal-dir="+o.WALDir)
		}
		all = append(all, flags)
	}
	return all, nil
}

// listenURLs returns the URLs on which a member with these peer URLs listens. etcd can
// listen only on IP addresses, so a host name is replaced by all addresses of the host.
func listenURLs(peer types.URLs) string {
	var all []string
	for _, u := range peer {
		if net.ParseIP(u.Hostname()) == nil && u.Hostname() != "localhost" {
			u.Host = net.JoinHostPort("0.0.0.0", u.Port())
		}
		all = append(all, u.String())
	}
	return strings.Join(all, ",")
}

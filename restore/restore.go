// Package restore builds an etcd data directory from a snapshot. A restore either completes or leaves nothing behind.
// Existing files are never overwritten.
//
// The member is built in a temporary directory inside the data directory. It is then checked, synced and renamed into
// place. The db is written once. It is verified before bbolt opens it, because bbolt does not check its input. etcd's
// own code writes the membership, the WAL and the raft snapshot, so they match the output of etcdutl.
package restore

import (
	"cmp"
	"context"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Input supplies the snapshot to restore, in the form in which an etcd member streams it.
type Input struct {
	Size     int64                                        // in bytes, including the digest trailer
	Write    func(ctx context.Context, w io.Writer) error // writes the whole snapshot to w; called once
	Revision int64                                        // the snapshot's revision, or 0 if unknown

	// Build, if not nil, is used instead of Write. It creates a db without a digest trailer at path, and is responsible
	// for verifying the content. With Build, Size is only an estimate.
	Build func(ctx context.Context, path string) error
}

// FileInput returns an Input that reads the first size bytes of r. If r is a file, the kernel copies the data.
func FileInput(r io.ReaderAt, size int64) Input {
	return Input{Size: size, Write: func(ctx context.Context, w io.Writer) error { return dbcopy.Copy(ctx, w, r, 0, size, nil) }}
}

// Options configure a restore. They include the options of etcdutl, plus additional safeguards.
type Options struct {
	Name           string
	DataDir        string
	WALDir         string // defaults to member/wal in DataDir
	InitialCluster string // for example "m1=https://10.0.0.1:2380,m2=..."

	// Token and RestoreID are arbitrary texts that all members must share. The new cluster's token, and so its ids, are derived
	// from them, from the snapshot, the bump and the members. For a single member, the time counts too.
	//
	// With KeepRevision and without a RestoreID, a Token is used as it is, which gives the ids that etcdutl gives.
	Token, RestoreID string

	PeerURLs []string

	// Moment chooses the revision to restore. If it is nil, the snapshot's newest revision is restored.
	Moment Moment

	// Without chooses keys to omit from the restored cluster. Their values are saved in the directory [LeftOut]. It may be nil.
	Without Selection

	// SetAside is the suffix for existing data. When the new member is complete, the old member directory and WALDir
	// are renamed by appending a dot and this suffix.
	//
	// If SetAside is set, DataDir may contain a stopped member and other files. Otherwise, such a directory is refused.
	SetAside string

	// Approve, if not nil, is called with the report of the verified db. An error aborts the restore before any old data is moved.
	Approve func(*dbfile.Report) error

	// By default, a restore raises the revision above all that clients can have seen, and marks the history as compacted.
	// BumpRevision and MarkCompacted, which go together, set the amount. A single member gets more if that is too little.
	BumpRevision  uint64
	MarkCompacted bool

	// KeepRevision keeps the revision and the history of the snapshot. Clients that watch the old cluster may then miss writes.
	KeepRevision bool

	// HighestRevision is the highest revision in the cluster's backups, or 0 if unknown. All members must have the same value.
	HighestRevision int64

	// HostDataDir is the data directory that this host's etcd has used so far, or "". The restore does not repeat the revisions
	// and the ids of the data there and in DataDir. For several members, it returns a [*RepeatError] if it would.
	HostDataDir string

	// FindLive, if not nil, is called with the report of the db. It returns the running cluster that lists the peer URL of the
	// restored member, or nil.
	FindLive func(*dbfile.Report) *Live

	Now func() time.Time // defaults to time.Now

	SkipHashCheck bool // accept a db without a digest trailer, such as a copy from a data directory
	NoSync        bool // skip every fsync; only for data that this process will remove

	// Owner, if not nil, gets the restored files. The restore fails if it cannot give them to that user.
	//
	// Without an Owner, a user other than root keeps the files. Root gives them to the owner of the data directory or of
	// the old data in it, if the file system allows that.
	Owner *Owner

	// ServiceOwner is the user as which etcd runs on this host, or nil. Without an Owner, it gets the files that would
	// otherwise stay with root.
	ServiceOwner *Owner

	// fsync makes a file or a directory durable. It is [atomicfile.Sync], unless a test records the calls.
	fsync func(*os.File) error
}

// Result describes the restored member.
type Result struct {
	Report    *dbfile.Report // describes the snapshot after Options.Moment and Options.Without were applied
	Revision  int64          // the restored member's revision, including any bump
	Token     string         // the new cluster's token
	ClusterID uint64
	MemberID  uint64
}

// plan is a validated restore.
type plan struct {
	Options
	members types.URLsMap
	cluster *membership.RaftCluster // nil until makeCluster is called
	member  *membership.Member
	edited  *edit // nil if the db was not edited
}

// Restore builds the data directory of one member from a snapshot.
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
	if err == nil && p.Approve != nil {
		err = p.Approve(report)
	}
	if err != nil {
		return nil, err
	}

	if p.Moment != nil || p.Without != nil {
		if report, err = p.edit(ctx, target.dbPath(), report); err != nil {
			return nil, err
		}
	}

	if err := p.chooseIdentity(ctx, report, digest); err != nil {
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
	if (o.BumpRevision > 0) != o.MarkCompacted || o.KeepRevision && o.MarkCompacted {
		return nil, fail.WithHint(fail.Usagef("--mark-compacted contradicts --bump-revision"),
			"omit --mark-compacted; in Go, set MarkCompacted together with BumpRevision")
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
	bootstrap := config.ServerConfig{
		Logger: zap.NewNop(), Name: o.Name, PeerURLs: urls, InitialPeerURLsMap: members, InitialClusterToken: o.Token,
	}
	if err := bootstrap.VerifyBootstrap(); err != nil {
		return nil, fail.WithHint(fail.As(fail.ErrUsage, err),
			"--name and --initial-advertise-peer-urls must match an entry in --initial-cluster")
	}

	o.DataDir = filepath.Clean(cmp.Or(o.DataDir, o.Name+".etcd"))
	if o.WALDir != "" {
		o.WALDir = filepath.Clean(o.WALDir)
	}
	if o.WALDir == filepath.Join(o.DataDir, "member", "wal") {
		o.WALDir = ""
	}
	if o.fsync == nil {
		o.fsync = atomicfile.Sync
	}
	if o.Now == nil {
		o.Now = time.Now //nolint:forbidigo // the documented default
	}

	return &plan{Options: o, members: members}, nil
}

// makeCluster computes the ids of the new cluster, which depend on its token and members.
func (p *plan) makeCluster() (err error) {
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
	return o.fsync(f)
}

// StartFlags returns the flags that start etcd on the restored data: one list for each member, sorted by member name. It
// assumes that all hosts use the same directories, except where a path has the name or the address of the member. Other flags,
// such as the certificate flags, need not change.
//
// The flags include --initial-cluster-state=existing as a safeguard. etcd ignores this flag if it finds data. But if the
// data were missing, the value "new" would let etcd start with the right ids and an empty db.
func StartFlags(o Options) ([][]string, error) {
	members, err := types.NewURLsMap(o.InitialCluster)
	if err != nil {
		return nil, err
	}

	var all [][]string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		urls := members[name].StringSlice()
		renaming := etcdflags.BetweenMembers(o.Name, o.PeerURLs, name, urls)
		dataDir := renaming.Path(o.DataDir)
		if o.DataDir == "" || o.DataDir == o.Name+".etcd" {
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
			flags = append(flags, "--wal-dir="+renaming.Path(o.WALDir))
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

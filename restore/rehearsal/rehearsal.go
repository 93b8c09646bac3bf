// Package rehearsal restores a backup and checks the result. It builds data directories
// from the stored object, starts a temporary etcd cluster of child processes on them, and
// compares every member with the snapshot.
//
// It does not use the live cluster, and it removes everything at the end.
package rehearsal

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/footprint"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Snapshot is a verified snapshot that is neither compressed nor encrypted.
type Snapshot struct {
	io.ReaderAt
	Size   int64 // in bytes, including the digest trailer
	DB     *dbfile.File
	Report *dbfile.Report
}

// Cluster is the temporary cluster of a rehearsal. Its Config method returns the connection options. The rehearsal
// closes the cluster.
type Cluster = throwaway.Cluster

// Options are the options of a rehearsal.
type Options struct {
	Members    int                                   // 1, 3 or 5
	Command    []string                              // the command that runs etcd; flags are appended
	Dir        string                                // parent of the data directories; defaults to os.TempDir
	Kubernetes bool                                  // also rehearse a restore with a revision bump
	Keep       func(context.Context, *Cluster) error // called while the cluster runs; may be nil

	// KubeAPIServer is the command that runs a kube-apiserver on the restored cluster. Flags are appended. If it is
	// nil, no kube-apiserver is started.
	KubeAPIServer []string

	// EncryptionConfig is the file for kube-apiserver's --encryption-provider-config flag. It may be empty.
	EncryptionConfig string

	Then []Stage // additional stages to run on the restored cluster

	Keys        int64         // number of live keys in the snapshot, used by [Options.CheckHost]; 0 if unknown
	BootTimeout time.Duration // defaults to DefaultBootTimeout
	Now         func() time.Time
	Random      io.Reader
	Log         *slog.Logger
	OnCheck     func(snapshot.Check) // called after each stage
}

// Stage is a stage that a caller adds to a rehearsal. If Run returns a [fail.ErrVerification], the stage fails. Any
// other error means that the stage could not be run.
type Stage struct {
	Name string
	Run  func(context.Context, *Cluster) (detail string, err error)
}

// DefaultBootTimeout is the default time limit for starting the cluster. It is long because a member reads its whole db
// when it starts, and the disk may be slow.
const DefaultBootTimeout = 10 * time.Minute

// errStageFailed ends a rehearsal after a stage has failed. The reason is recorded in the stage's check.
var errStageFailed = errors.New("stage failed")

type rehearsal struct {
	Options
	snap   Snapshot
	checks snapshot.Checks
	logs   []string
}

// Run rehearses a snapshot. If the restored cluster differs, or the data keeps it from starting, a check has the verdict
// Mismatch. An error means that the rehearsal could not be done, for example because the disk is full or the etcd is too
// old.
//
// If a check fails, or o.Command is at fault, Run keeps the logs of the members and returns their names in logs.
func Run(ctx context.Context, snap Snapshot, o Options) (checks snapshot.Checks, logs []string, err error) {
	if o.Members != 1 && o.Members != 3 && o.Members != 5 {
		return nil, nil, fail.Usagef("--members must be 1, 3 or 5")
	}

	if o.Dir == "" {
		o.Dir = os.TempDir()
	}
	if o.BootTimeout == 0 {
		o.BootTimeout = DefaultBootTimeout
	}

	ctx = diskspace.Temporary(diskspace.WithDefault(ctx, diskspace.Routine))
	r := &rehearsal{Options: o, snap: snap}
	for _, dir := range throwaway.Sweep(o.Dir) {
		o.Log.Info("removed files left by an interrupted rehearsal", "dir", dir)
	}

	r.Keys = snap.Report.TotalKeys
	if err := r.CheckHost(ctx, snap.Size, 0); err != nil {
		return nil, nil, err
	}
	if err := r.checkEncryption(&snap.Report.Values); err != nil {
		return nil, nil, err
	}

	err = r.run(ctx)
	if errors.Is(err, errStageFailed) {
		err = nil
	}
	return r.checks, r.logs, err
}

// RunVerified rehearses a snapshot that has been verified with the result v. plain reads the decrypted, uncompressed
// snapshot. The returned checks are v's checks, followed by the rehearsal's checks.
//
// A damaged snapshot is not restored. An encrypted snapshot that could not be read is an error.
func RunVerified(
	ctx context.Context, v *snapshot.Verification, plain io.ReaderAt, size int64, o Options,
) (snapshot.Checks, []string, error) {
	if o.OnCheck != nil {
		for _, check := range v.Checks {
			o.OnCheck(check)
		}
	}

	if v.Checks.ContentErr() != nil {
		return v.Checks, nil, nil
	}
	if err := v.Readable(); err != nil {
		return nil, nil, err
	}

	checks, logs, err := Run(ctx, Snapshot{ReaderAt: plain, Size: size, DB: v.DB, Report: v.Report}, o)
	return append(v.Checks, checks...), logs, err
}

// walAllowance is the disk space for a member's WAL: the current segment and the next segment.
const walAllowance = 2 * diskspace.WALSegment

// Room returns the disk space in bytes that a rehearsal of a snapshot of size bytes needs.
func (o Options) Room(size int64) int64 {
	clusters := int64(1)

	// With these options, two clusters exist at the same time: one restored with a revision bump, and one without.
	if o.Kubernetes && o.Keep != nil {
		clusters = 2
	}
	members := clusters * int64(o.Members)

	// The stages in o.Then may simulate a loss of quorum. They then need room for a salvaged snapshot and for the surviving
	// members' old data, in addition to the newly restored cluster.
	if len(o.Then) > 0 {
		members += int64(o.Members/2 + 1)
	}

	return members * (size + size/8 + walAllowance)
}

const diskSpaceHint = "free up space, or choose a spool directory with more room"

// CheckHost returns an error if this host lacks the disk space or the memory to rehearse a snapshot of size bytes.
// extraBytes is the amount of other data that will be written to the same directory.
func (o Options) CheckHost(ctx context.Context, size, extraBytes int64) error {
	if o.Dir == "" {
		o.Dir = os.TempDir()
	}
	if err := diskspace.Check(diskspace.Temporary(ctx), o.Dir, o.Room(size)+extraBytes, diskSpaceHint); err != nil {
		return err
	}

	others := int64(0)
	if len(o.KubeAPIServer) > 0 {
		others = footprint.APIServer
	}
	if err := footprint.CheckRehearsal(size, o.Keys, o.Members, others); err != nil {
		return err
	}
	return footprint.CheckAvailable(size, o.Keys, o.Members, others)
}

// quota returns a quota that is larger than the db, so that writes are possible.
func (r *rehearsal) quota() int64 {
	return max(etcdflags.DefaultQuota, 2*r.snap.Size)
}

// run rehearses a plain restore. With the Kubernetes option, it then rehearses a restore with a revision bump in a second
// cluster. If the Keep callback is set, the first cluster stays up in the meantime, and is passed to Keep at the end.
func (r *rehearsal) run(ctx context.Context) error {
	bumped := func() error {
		if !r.Kubernetes {
			return nil
		}
		return r.runCluster(ctx, true, doNothing)
	}

	if r.Keep == nil {
		if err := r.runCluster(ctx, false, doNothing); err != nil {
			return err
		}
		return bumped()
	}

	return r.runCluster(ctx, false, func(c *throwaway.Cluster) error {
		if err := bumped(); err != nil {
			return err
		}
		return r.Keep(ctx, c)
	})
}

func doNothing(*throwaway.Cluster) error { return nil }

// runCluster restores, starts and checks one cluster, runs the callback, and removes the cluster. If a stage fails, or
// the etcd command is wrong, it keeps the members' logs.
func (r *rehearsal) runCluster(ctx context.Context, bumped bool, callback func(*throwaway.Cluster) error) (err error) {
	token, err := restore.NewToken(r.Random)
	if err != nil {
		return err
	}
	c, err := r.newCluster(r.Members, token)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()

	s := &stages{rehearsal: r, cluster: c, token: token, bumped: bumped}
	defer s.close()
	if err := s.run(ctx); err != nil {
		if !errors.Is(err, errStageFailed) && !errors.Is(err, errWrongEtcd) {
			return err
		}
		logs, logErr := c.KeepLogs(r.Dir)
		r.logs = append(r.logs, logs...)
		return errors.Join(err, logErr)
	}

	return callback(c)
}

// newCluster prepares a temporary cluster without starting it.
func (r *rehearsal) newCluster(members int, token string) (*throwaway.Cluster, error) {
	return throwaway.New(throwaway.Options{
		Parent: r.Dir, Members: members, Command: r.Command, Token: token,
		Quota: r.quota(), Memory: footprint.Member(r.snap.Size, r.Keys), Now: r.Now,
	})
}

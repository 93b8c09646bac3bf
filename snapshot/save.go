package snapshot

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
	"github.com/etcdha/etcdha/storage/seal"
)

// SaveOptions are the options of [Save]. At least one of File, Out and Catalogs is needed.
type SaveOptions struct {
	Member *Member

	File      string // the file that receives the exact bytes of the stream, or ""
	NoClobber bool   // refuse to replace File

	// Out receives the snapshot after it has been verified, and nothing if verification fails. It may be nil.
	Out io.Writer

	Catalogs  []*Catalog         // each catalog gets a backup with the same id
	Seal      seal.Options       // compression and encryption in the stores
	SignKey   ed25519.PrivateKey // signs the manifests; may be nil
	Files     *Files             // host files to include, or nil; they require encryption
	Emergency bool               // mark the backup as taken from a single surviving member

	IsForChange bool // see [Manifest.IsForChange]

	// UploadsAtOnce starts the uploads while the member still streams its db, so the backup keeps its free pages. That saves time
	// if member and store are both slow, and spares the member if a store refuses. IsForChange implies it.
	UploadsAtOnce bool

	// Missing describes in words which revisions a salvaged snapshot lacks. Setting it implies Emergency.
	Missing string

	// Lineage is the lineage (the name of an unbroken cluster history) to use if the new backup matches no existing lineage
	// in any of the stores. If Lineage is "", such a backup starts a new lineage.
	Lineage string

	// NewLineage makes the backup start a new lineage (cluster history), and marks the backup as suspected of data loss.
	// Set it if the cluster still has all data of its last backup, but has lost revisions that were written after that
	// backup.
	NewLineage bool

	SpoolDir     string        // defaults to the temporary directory; unused if File is set
	LiveHash     LiveHash      // default LiveAuto
	StallTimeout time.Duration // default DefaultStallTimeout

	Now      func() time.Time
	Random   io.Reader // the source of randomness for ids
	Log      *slog.Logger
	Progress func(done, total int64) // reports progress in bytes; may be nil

	// Waiting is an optional hook that Save calls when it starts to wait for the remaining uploads. The hook can call state to
	// get a description of their progress. It must stop doing so when Save calls the returned stop function.
	Waiting func(state func() string) (stop func())

	Version string // the etcdha version, recorded in the manifest

	// Installation is a result of [SealInstallation], or nil. It is stored only in encrypted backups.
	Installation []byte
}

func (o *SaveOptions) checkAndSetDefaults() error {
	if o.File == "" && o.Out == nil && len(o.Catalogs) == 0 {
		return fail.WithHint(fail.Usagef("nowhere to save to"), "give a FILE, or --store, or both")
	}
	// Reject invalid cluster names, because a backup stored under such a name would never appear in a list of backups.
	for _, c := range o.Catalogs {
		isDots := c.Cluster == "." || c.Cluster == ".."
		badName := c.Cluster == "" || isDots || strings.Contains(c.Cluster, "/")
		if c.Store == nil || badName {
			return fail.Usagef("a backup needs a store and a cluster name; the name must be a valid directory name without slashes, got %q",
				c.Cluster)
		}
	}
	if err := o.Seal.Check(); err != nil {
		return fail.As(fail.ErrUsage, err)
	}
	if err := o.checkFilesOptions(); err != nil {
		return err
	}

	o.Emergency = o.Emergency || o.Missing != ""
	o.UploadsAtOnce = o.UploadsAtOnce || o.IsForChange // a command waits for such a backup
	if o.LiveHash == "" {
		o.LiveHash = LiveAuto
	}
	if o.StallTimeout == 0 {
		o.StallTimeout = DefaultStallTimeout
	}
	if o.Progress == nil {
		o.Progress = func(int64, int64) {}
	}
	if o.SpoolDir == "" {
		o.SpoolDir = os.TempDir()
	}
	return nil
}

// Saved is the result of a save.
type Saved struct {
	File   bool     // SaveOptions.File and SaveOptions.Out were written completely
	Stores []Stored // one result per catalog, in the same order
	Size   int64    // bytes of the snapshot, digest trailer included
	Checks Checks
	Report *dbfile.Report

	// OldFile is the earlier content of SaveOptions.File, or nil if Save did not have to keep it.
	OldFile *OldFile
}

// Stored is the result of a save in one store.
type Stored struct {
	Catalog *Catalog
	Backup  *Backup // nil if the save to this store failed
	Trusted *Backup // the previous trusted backup, with which Backup was compared; may be nil
	Check   Check   // the result of reading the backup back
	Err     error
}

// Save takes a snapshot from a member and verifies it. Only then does it rename the file and write the manifests. If
// Save fails, an existing file is unchanged, and no incomplete backup is listed.
//
// If File has a snapshot with a higher revision than the new one, or a db whose revision cannot be read, that file is kept under
// another name; see [Saved.OldFile].
//
// The destinations (each store, File and Out) fail independently. After a partial failure, Save returns both the error
// and a Saved that lists the successes. If all destinations fail, the Saved is nil. A store also fails if it takes no
// unencrypted backup; see [Catalog.CheckPlain].
//
// If a tenth or more of the db is free pages, the backups have zeros in these pages, and therefore another digest than the member's
// stream. That does not apply to an emergency backup, without compression, or if File or Out is set.
//
// On a disk that holds etcd's data, some space is reserved for etcd. Only an emergency backup or a small spool may use
// this space.
func Save(ctx context.Context, o SaveOptions) (*Saved, error) {
	if err := o.checkAndSetDefaults(); err != nil {
		return nil, err
	}
	if o.Emergency {
		ctx = diskspace.With(ctx, diskspace.Urgent)
	}

	s := &save{SaveOptions: o, started: o.Now()}
	defer s.cleanUp()
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends uploads that are still waiting
	if err := s.openTargets(ctx); err != nil {
		return nil, err
	}

	uploads, err := s.take(ctx)
	if err != nil {
		return nil, err
	}

	fileErr := errors.Join(s.commitFile(ctx), s.writeOut(ctx))
	if s.Waiting != nil {
		defer s.Waiting(s.uploadState)()
	}
	uploads.Wait()
	return s.result(fileErr)
}

// save holds the state of one call of [Save] or [SaveTemporary].
type save struct {
	SaveOptions
	started time.Time
	file    *atomicfile.File // nil unless SaveOptions.File is set
	spool   *Spool           // a temporary file, or a second handle on the output file
	id      string
	targets []*target
	oldFile *OldFile

	received *streamSummary
	checksum *xxhash.Digest // see startChecksum
	verified *Verification
	live     liveResult
	since    time.Time // time of the oldest revision that the snapshot has not compacted; zero if unknown
}

// prepare checks everything that can be checked before the stream begins.
func (s *save) prepare(ctx context.Context) error {
	need := spaceFor(s.Member.Status.DbSize)
	if s.File != "" {
		return s.openFile(ctx, need)
	}

	var err error
	s.spool, err = NewSpoolFor(ctx, s.SpoolDir, need)
	return err
}

// spaceFor returns the disk space that a snapshot needs. It allows the db to grow by a sixteenth while it is streamed.
func spaceFor(dbSize int64) int64 { return dbSize + dbSize/16 + dbfile.DigestSize }

func (s *save) openFile(ctx context.Context, need int64) error {
	fi, err := os.Lstat(s.File)
	switch {
	case err == nil && s.NoClobber:
		return fail.WithHint(fmt.Errorf("save %s: %w", s.File, fs.ErrExist), "--no-clobber does not replace an existing file")
	case err == nil && !fi.Mode().IsRegular():
		return fail.Usagef("cannot save to %s: not a regular file", s.File)
	}

	if err := mountpoint.Check(filepath.Dir(s.File)); err != nil {
		return fmt.Errorf("save %s: %w", s.File, err)
	}
	if err := diskspace.Check(ctx, filepath.Dir(s.File), need, fileHint); err != nil {
		return err
	}

	s.file, err = atomicfile.Create(s.File)
	if err != nil {
		return fmt.Errorf("save %s: %w", s.File, err)
	}
	s.spool, err = spoolInto(ctx, s.file, filepath.Dir(s.File))
	if err != nil {
		return fmt.Errorf("save %s: %w", s.File, err)
	}
	return nil
}

func (s *save) cleanUp() {
	if s.file != nil {
		s.file.Abort()
	}
	if s.spool != nil {
		_ = s.spool.Close() // the spool's content is no longer needed
	}
}

// receive fills the spool from the member's snapshot stream, and checks the stream's digest.
func (s *save) receive(ctx context.Context) (err error) {
	to := io.MultiWriter(s.startChecksum(), s.spool)
	s.received, err = receive(ctx, s.Member, to, s.StallTimeout, s.Progress)
	return err
}

// verify checks the snapshot in the spool, and compares it with the live member.
func (s *save) verify(ctx context.Context) error {
	var err error
	s.verified, err = verifyContent(ctx, s.spool, s.received.size, s.Now)
	if err != nil {
		return err
	}
	if err := s.verified.Checks.Err(); err != nil {
		return err
	}

	memberRevision := s.Member.Status.Header.Revision
	snapshotRevision := s.verified.Report.CurrentRevision()
	if snapshotRevision < memberRevision {
		return fail.WithHint(fail.Verificationf(
			"the snapshot ends at revision %d, but member %s was already at revision %d: the snapshot came from another member",
			snapshotRevision, s.Member, memberRevision),
			"a proxy may send each request to a different member: use the client URLs of the members themselves")
	}

	s.compareLive(ctx)
	if err := s.verified.Checks.Err(); err != nil {
		return err
	}

	if len(s.Catalogs) > 0 { // only a manifest records the time
		s.readSince(ctx)
	}
	return ctx.Err() // compareLive does not report a cancellation as an error
}

// readSince sets s.since, if the snapshot has Kubernetes Leases.
func (s *save) readSince(ctx context.Context) {
	timeline, err := objects.ReadTimeline(ctx, s.verified.DB, nil)
	if err != nil {
		return
	}

	// Ignore implausible times. A Kubernetes Lease can contain any time, but JSON can encode only the years 0 to 9999.
	if _, since := timeline.Time(s.verified.Report.CompactRevision); since.Unix() > 0 && !since.After(s.started) {
		s.since = since
	}
}

func (s *save) compareLive(ctx context.Context) {
	switch estimate, isShort := etcdclient.HashPause(s.verified.Report.SizeInUse, s.verified.Report.Records); {
	case s.Member.file != "":
		s.live = liveResult{NotAsked, "the member is gone"}
		return
	case s.LiveHash == LiveOff || s.LiveHash == LiveAuto && len(s.Catalogs) == 0:
		s.live = liveResult{NotAsked, "not wanted"}
		return
	case s.LiveHash == LiveAuto && !isShort:
		s.live = liveResult{NotAsked,
			fmt.Sprintf("the comparison would stop %s from applying writes for about %.1f s", s.Member, estimate.Seconds())}
		s.Log.Info("the snapshot was not compared with the live cluster", "reason", s.live.detail)
	default:
		start := s.Now()
		s.live = compareLive(ctx, s.Member, s.verified.DB, s.verified.Report)
		s.verified.Checks = append(s.verified.Checks,
			Check{Name: RungLive, Verdict: s.live.verdict, Detail: s.live.detail, Seconds: s.Now().Sub(start).Seconds()})
		return
	}

	s.verified.Checks = append(s.verified.Checks, Check{Name: RungLive, Verdict: s.live.verdict, Detail: s.live.detail})
}

// commitFile gives the output file, if any, its final name. Uploads that are still running can continue to read the spool.
func (s *save) commitFile(ctx context.Context) error {
	if s.file == nil {
		return nil
	}

	err := s.spool.waitFlushed()
	switch {
	case err != nil:
	case s.NoClobber:
		err = s.file.CommitNew()
	default:
		err = s.replaceFile(ctx)
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", s.File, err)
	}
	return nil
}

// writeOut writes the verified snapshot to Out, if there is one. The reader of a pipe may
// stop reading without closing it, so writeOut returns when ctx is done.
func (s *save) writeOut(ctx context.Context) error {
	if s.Out == nil {
		return nil
	}

	written := make(chan error, 1)
	go func() {
		_, err := io.Copy(s.Out, s.spool.Follow(ctx))
		written <- err
	}()

	select {
	case err := <-written:
		if err != nil {
			return fmt.Errorf("write the snapshot: %w", err)
		}
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// result returns the outcome of the save, and the errors of the destinations that failed.
func (s *save) result(fileErr error) (*Saved, error) {
	out := &Saved{
		File:   (s.file != nil || s.Out != nil) && fileErr == nil,
		Size:   s.received.size,
		Checks: s.verified.Checks,
		Report: s.verified.Report,
	}
	out.OldFile = s.oldFile
	kept := out.File
	for _, t := range s.targets {
		out.Stores = append(out.Stores, t.Stored)
		kept = kept || t.Backup != nil
	}

	err := errors.Join(fileErr, s.storeErrors())
	if !kept {
		return nil, err
	}
	return out, err
}

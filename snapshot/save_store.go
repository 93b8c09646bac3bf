package snapshot

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// target is the state of a save for one store. While the uploads run, only the target's own goroutine writes to it.
type target struct {
	Stored
	ancestry
	prefix   string
	ended    chan struct{} // closed when the upload has ended
	sent     atomic.Int64  // the number of plain bytes that the upload has read
	uploaded atomic.Bool
}

// errAllStoresFailed ends the stream after every store has failed.
var errAllStoresFailed = errors.New("every store has failed")

// openTargets chooses the id of the new backup, and creates a target (the state of the save for one store) for each store.
// It also chooses the backup's lineage in each store. A store that does not respond is marked as failed in its target. Such
// failures make openTargets return an error only if all stores have failed.
func (s *save) openTargets(ctx context.Context) error {
	if len(s.Catalogs) == 0 {
		return nil
	}

	status := s.Member.Status
	var err error
	s.id, err = newID(s.started, status.Header.Revision, s.Random)
	if err != nil {
		return err
	}
	marks := s.Member.marks(ctx)

	var wg sync.WaitGroup
	var isReverted atomic.Bool
	for _, c := range s.Catalogs {
		t := &target{Stored: Stored{Catalog: c}}
		s.targets = append(s.targets, t)
		wg.Go(func() {
			defer fail.Recover(s.Log, &t.Err)
			t.ancestry, t.Err = s.openTarget(ctx, c)
			if t.Err == nil && s.isBehindLog(ctx, c, t.lineage) {
				isReverted.Store(true)
			}
		})
	}
	wg.Wait()

	if isReverted.Load() {
		s.NewLineage = true
		s.Lineage = ""
	}
	for _, t := range s.targets {
		if s.NewLineage {
			t.lineage = ""
		}
		wg.Go(func() {
			defer fail.Recover(s.Log, &t.Err)
			if t.Err == nil {
				t.origin = s.originOf(ctx, t.ancestry)
				t.origin.Marks = marks
			}
		})
	}
	wg.Wait()
	if err := s.beginLineages(status); err != nil {
		return err
	}

	for _, t := range s.targets {
		t.prefix = backupPrefix(t.Catalog.Cluster, t.lineage, s.id)
		s.warnOfClock(t)
		if t.Err == nil && s.SignKey == nil && t.Catalog.IsNewestSigned(t.search.listed) {
			s.Log.Warn("this backup is not signed, although the one before it is, so a restore that checks signatures will refuse it",
				"store", t.Catalog.Store.String(), "hint", "use the signing key of the other backups")
		}
	}

	if s.hasNoDestination() {
		return s.storeErrors()
	}
	return nil
}

// openTarget returns the ancestry of the new backup in one store. It fails if that store would not take the backup unencrypted.
func (s *save) openTarget(ctx context.Context, c *Catalog) (ancestry, error) {
	if err := CheckPlainURL(c.Store.String(), s.Seal); err != nil {
		return ancestry{}, err
	}

	p, err := s.findAncestry(ctx, c)
	if err != nil {
		return p, err
	}
	return p, c.checkPlainAfter(p.search.listed, s.Seal)
}

// beginLineages chooses the new backup's lineage (cluster history) for each store in which no existing lineage matched. It
// prefers a lineage that matched in another store, then [SaveOptions.Lineage]. If there is neither, it creates a new
// lineage.
func (s *save) beginLineages(status *pb.StatusResponse) error {
	lineage := s.Lineage
	for _, t := range s.targets {
		if t.lineage != "" {
			lineage = t.lineage
			break
		}
	}

	if lineage == "" {
		var err error
		if lineage, err = newLineage(status.Header.ClusterId, s.Random); err != nil {
			return err
		}
	}

	for _, t := range s.targets {
		if t.lineage == "" {
			t.lineage = lineage
		}
	}
	return nil
}

// remaining returns the targets that have not failed.
func (s *save) remaining() []*target {
	return slices.DeleteFunc(slices.Clone(s.targets), func(t *target) bool { return t.Err != nil })
}

// hasNoDestination reports whether every store has failed and neither File nor Out is set.
func (s *save) hasNoDestination() bool {
	return s.file == nil && s.Out == nil && len(s.remaining()) == 0
}

// storeErrors returns the errors of the stores that failed.
func (s *save) storeErrors() error {
	var errs []error
	for _, t := range s.targets {
		if t.Err != nil {
			errs = append(errs, fmt.Errorf("store %s: %w", t.Catalog.Store, t.Err))
		}
	}
	return errors.Join(errs...)
}

// upload starts the uploads and calls the produce callback, which must leave a verified snapshot in the spool. The uploads can
// complete only after produce succeeds. If produce fails, nothing is stored, and upload can be called again.
func (s *save) upload(ctx context.Context, produce func(context.Context) error) (*sync.WaitGroup, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	uploads := s.startUploads(ctx, cancel)
	err := produce(ctx)
	if err == nil {
		s.spool.End(nil) // lets the uploads complete
		return uploads, nil
	}

	// Cancel ctx before ending the spool, so that err becomes the context's cause. In the opposite order, all uploads would
	// fail first, and would cancel ctx with errAllStoresFailed.
	cancel(err)
	s.spool.End(err)
	if errors.Is(context.Cause(ctx), errAllStoresFailed) {
		return nil, s.storeErrors()
	}

	s.renewTargets()
	return nil, err
}

// startUploads starts one upload per target. Each upload reads the spool as it grows. If all uploads fail and there is
// no other destination, the snapshot stream is canceled.
func (s *save) startUploads(ctx context.Context, cancel context.CancelCauseFunc) *sync.WaitGroup {
	var uploads sync.WaitGroup
	var mu sync.Mutex
	targets := s.remaining()
	left := len(targets)
	ctx = s.reserveSpoolSpace(ctx)

	for _, t := range targets {
		t.ended = make(chan struct{})
		uploads.Go(func() {
			defer close(t.ended)
			t.Err = s.storeBackup(ctx, t)
			if t.Err == nil {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			left--
			if left == 0 && s.file == nil && s.Out == nil {
				cancel(errAllStoresFailed)
			}
		})
	}

	return &uploads
}

// reserveSpoolSpace returns a context in which uploads leave enough disk space for the spool. If a store shares a disk with the
// spool and the disk fills up, only that store should fail. A failure of the spool would fail all stores.
func (s *save) reserveSpoolSpace(ctx context.Context) context.Context {
	dir := cmp.Or(s.SpoolDir, os.TempDir())
	spool := s.spool
	size := spaceFor(s.Member.Status.DbSize)
	if s.File != "" {
		dir = filepath.Dir(s.File)
	}
	return diskspace.Behind(ctx, dir, func() int64 { return spool.remaining(size) })
}

// endTimeout is how long a store may take to end a cancelled upload and remove its parts.
const endTimeout = 10 * time.Second

var errNotEnded = errors.New("timed out waiting for the store to abort a cancelled upload")

// renewTargets waits for the canceled uploads to end, and resets their targets for another attempt. A target fails if
// its upload does not end in time, for example on a dead mount.
func (s *save) renewTargets() {
	ctx, cancel := context.WithTimeout(context.Background(), min(s.StallTimeout, endTimeout))
	defer cancel()

	for i, t := range s.targets {
		if t.ended == nil {
			continue // the target failed before its upload started
		}

		s.targets[i] = &target{Stored: Stored{Catalog: t.Catalog}, ancestry: t.ancestry, prefix: t.prefix}
		select {
		case <-t.ended:
		case <-ctx.Done():
			select {
			case <-t.ended:
				// The upload has ended at the same time as the timeout, so do not report the timeout.
			default:
				s.targets[i].Err = errNotEnded
			}
		}
	}
}

// storeBackup uploads the snapshot as the spool grows, reads it back, and writes the manifest. Unverified data is never
// stored, because the spool reports EOF only after the snapshot has been verified.
func (s *save) storeBackup(ctx context.Context, t *target) (err error) {
	defer fail.Recover(s.Log, &err)

	plain := progress.Reader(ctx, s.spool.Follow(ctx), 0, func(done, _ int64) { t.sent.Store(done) })
	reader, err := seal.NewReader(ctx, plain, spaceFor(s.Member.Status.DbSize), s.Seal)
	if err != nil {
		return err
	}
	defer reader.Close()

	sealed := &sealedReader{Reader: reader}
	name := dataName(s.Seal.Format())
	err = t.Catalog.Store.Put(ctx, path.Join(t.prefix, name), sealed)
	t.uploaded.Store(true)
	if err != nil {
		return err
	}
	if !sealed.ended {
		return errPutEarly
	}

	b := &Backup{Manifest: s.manifest(t), prefix: t.prefix}
	b.Stored = StoredObject{Name: name, Sum: sealed.Sum()}
	start := s.Now()
	t.Check, err = t.Catalog.readBack(ctx, b, s.newChecksumCheck())
	if err != nil {
		return fmt.Errorf("read back: %w", err)
	}

	if err := s.uploadFiles(ctx, t.Catalog, b); err != nil {
		return fmt.Errorf("keep files: %w", err)
	}

	end := s.Now()
	t.Check.Seconds = end.Sub(start).Seconds()
	b.Finished = end.UTC()
	if err := t.Catalog.commit(ctx, b, s.SignKey); err != nil {
		return fmt.Errorf("commit backup %s: %w", b.ID, err)
	}

	t.Backup = b
	t.Trusted = t.lastTrusted
	return nil
}

// uploadState describes the progress of the first unfinished upload.
func (s *save) uploadState() string {
	for _, t := range s.targets {
		if t.ended != nil && !t.uploaded.Load() {
			return fmt.Sprintf("upload: %s of %s", humanize.IBytes(uint64(t.sent.Load())), humanize.IBytes(uint64(s.received.size)))
		}
	}
	return "read the backup back"
}

// errPutEarly means that a Put returned without an error before it had read the whole
// snapshot.
var errPutEarly = errors.New("the store reported success before the whole snapshot was uploaded")

// sealedReader remembers whether it was read to its end.
type sealedReader struct {
	*seal.Reader
	ended bool
}

func (s *sealedReader) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	s.ended = s.ended || err == io.EOF //nolint:errorlint // a wrapped io.EOF is a failure
	return n, err
}

// readBack downloads backup b, and checks that the store returns the bytes that were uploaded. If b can be decrypted,
// readBack also decodes it, and verifies the resulting snapshot with checkDecoded. This second check detects that the
// temporary snapshot file changed after it was hashed and before it was uploaded.
func (c *Catalog) readBack(ctx context.Context, b *Backup, checkDecoded snapshotCheck) (Check, error) {
	quiet := *c
	quiet.Progress = nil

	opened := Check{Name: RungStored, Verdict: Match, Detail: "read back; the decoded data matches the snapshot"}
	sealed := Check{Name: RungStored, Verdict: Match, Detail: "read back without decrypting, SHA-256 matches the upload"}
	if !quiet.CanOpen(b) {
		return sealed, quiet.CheckStored(ctx, b)
	}

	stored, err := quiet.openStored(ctx, b)
	if err != nil {
		return opened, err
	}
	defer stored.Close()

	err = quiet.decode(ctx, b, stored, io.Discard, checkDecoded)
	if errors.Is(err, seal.ErrNoIdentity) {
		// None of the private keys can decrypt the backup. This is not a failure, because decode has still verified the
		// encrypted bytes.
		return sealed, nil
	}
	return opened, err
}

// commit writes the signature, if there is a key, and then the manifest.
func (c *Catalog) commit(ctx context.Context, b *Backup, key ed25519.PrivateKey) error {
	data, err := encodeRecord(b.Manifest)
	if err != nil {
		return err
	}

	if key == nil {
		return c.putManifest(ctx, b, data, nil)
	}
	return c.putManifest(ctx, b, data, ed25519.Sign(key, data))
}

// putManifest stores the manifest's signature, if there is one, and then the manifest. Right before it stores the manifest,
// it calls the hook [Catalog.MayAct], which can cancel the save. Afterward, it checks that a concurrent prune has not
// mistaken the backup's uploaded snapshot for an abandoned upload and removed it.
func (c *Catalog) putManifest(ctx context.Context, b *Backup, manifest, signature []byte) error {
	if signature != nil {
		if err := c.putAndCheck(ctx, path.Join(b.prefix, signatureName), signature); err != nil {
			return err
		}
	}

	if c.MayAct != nil {
		if err := c.MayAct(); err != nil {
			return err
		}
	}

	if err := c.putAndCheck(ctx, path.Join(b.prefix, manifestName), manifest); err != nil {
		return err
	}
	return c.checkNotSwept(ctx, b)
}

// manifest builds the manifest for one store. The caller fills in the Stored field.
func (s *save) manifest(t *target) *Manifest {
	m := newManifest(s.verified.Report)
	m.ID = s.id
	m.Missing = s.Missing
	m.IsForChange = s.IsForChange
	m.Origin = &t.origin
	if s.Emergency {
		m.Kind = KindEmergency
	}

	status := s.Member.Status
	m.Cluster = ClusterRef{Name: t.Catalog.Cluster, ID: fmt.Sprintf("%x", status.Header.ClusterId), Lineage: t.lineage}
	m.Member = MemberRef{ID: s.Member.IDString(), Name: s.Member.Name, Version: status.Version}
	m.Started = s.started.UTC()
	m.HistorySince = s.since.UTC()
	m.HashKV.Live = s.live.verdict
	m.HashKV.Reason = s.live.detail
	m.DB = seal.Sum{SHA256: hex.EncodeToString(s.received.digest[:]), Size: s.received.size - dbfile.DigestSize}
	m.Compression = s.Seal.Format().Compression

	if s.Seal.Recipients != nil {
		m.Encryption = &Encryption{Format: encryptionFormat, Recipients: s.Seal.Recipients.Fingerprints()}
		m.Installation = s.Installation
	}

	if !s.Emergency {
		m.Suspicious = suspicion(m, t.lastTrusted, t.hasLostData)
	}
	if s.NewLineage {
		m.Suspicious = cmp.Or(m.Suspicious, "lacks revisions that were captured from its cluster")
	}

	m.Etcdha = s.Version
	return m
}

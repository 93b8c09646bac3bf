package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
	"github.com/etcdha/etcdha/storage"
)

var _ = register(jobname.Snapshot, (*Worker).snapshot)

// snapshot ensures that each store has a backup for the run's slot, which is its scheduled time. If some store already has such a
// backup, it is copied to the other stores. A copy keeps the id and the lineage, and needs no new snapshot from a member.
func (w *Worker) snapshot(ctx context.Context, run cronjobs.Run) (string, error) {
	if run.Beside {
		release, err := w.lockMembership(ctx)
		if err != nil {
			return "", err
		}
		defer release()
	}

	s, err := w.newSnapshotRun(ctx, run)
	if err != nil {
		return "", err
	}
	defer s.cluster.Close()

	lacking, err := s.scanStores(ctx)
	if err != nil {
		return "", err
	}

	lacking = s.copy(ctx, lacking)
	if len(lacking) > 0 && ctx.Err() == nil {
		if err := s.save(ctx, lacking); err != nil {
			s.failed = append(s.failed, err)
		}
	}

	if len(s.stored) > 0 && run.Saved != nil {
		run.Saved(s.stored[0].backup.ID)
	}
	s.reportSuspicious()

	if err := ctx.Err(); err != nil {
		return s.summary(), errors.Join(append(s.failed, hungStoresError(s.reachable), err)...)
	}
	return s.summary(), s.err()
}

// snapshotRun holds the state of one attempt of the snapshot job.
type snapshotRun struct {
	*Worker
	cluster *snapshot.Cluster
	run     cronjobs.Run

	files    *snapshot.Files // host files to include in the backup; nil if there are none
	filesErr error           // why some or all configured host files are unreadable
	keysErr  error           // why files lacks some of the control plane's CAs and keys

	lineage    string // see [snapshot.SaveOptions]
	newLineage bool

	reachable []*openedStore // stores that responded at the start of the run
	stored    []*storedBackup
	failed    []error // each error includes the name of its store
}

// newSnapshotRun connects to the cluster and reads the host files. The caller must close the result's cluster.
func (w *Worker) newSnapshotRun(ctx context.Context, run cronjobs.Run) (*snapshotRun, error) {
	cluster, err := w.connectToVoter(ctx)
	if err != nil {
		return nil, err
	}

	// The configuration may name only the local member, and that member may be cut off from the others. So if no leader
	// was found, contact the other members too. Avoid this otherwise, because each unreachable member costs seconds.
	if !cluster.HasLeader() {
		cluster.Discover(ctx)
	}

	s := &snapshotRun{Worker: w, cluster: cluster, run: run}
	s.files, err = w.KeptFiles()
	s.filesErr = backup.Incomplete(s.files, err)
	s.files, s.keysErr = w.AddClusterFiles(s.files)
	if w.RequiresKeys && errors.Is(s.keysErr, backup.ErrSecretsLost) {
		s.filesErr = errors.Join(s.filesErr, backup.Incomplete(s.files, s.keysErr))
	} else {
		w.warnOfMissingKeys(s.keysErr)
	}
	return s, nil
}

// storedBackup pairs a store with its backup for the current scheduled run.
type storedBackup struct {
	*openedStore
	backup *snapshot.Backup
}

// scanStores searches each store for a backup of the current scheduled run. It adds the backups that it finds to
// s.stored, and returns the stores without such a backup.
func (s *snapshotRun) scanStores(ctx context.Context) (lacking []*openedStore, err error) {
	var scanned []*storedBackup
	scanned, s.failed = split(queryStores(ctx, s.Worker, scanWait, s.scanStore))
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	for _, k := range scanned {
		s.reachable = append(s.reachable, k.openedStore)
		if k.backup != nil {
			s.stored = append(s.stored, k)
		} else {
			lacking = append(lacking, k.openedStore)
		}
	}
	return lacking, nil
}

func (s *snapshotRun) scanStore(ctx context.Context, store *configuredStore) (*storedBackup, error) {
	v, err := s.openStore(ctx, store)
	if err != nil {
		return nil, err
	}
	v.MayAct = s.run.MayAct
	v.ListsRecent = true

	s.findHidden(ctx, v)
	b, err := s.find(ctx, v)
	return &storedBackup{openedStore: v, backup: b}, err
}

// find returns a store's newest backup for the current scheduled run, or nil. The backup must match the current
// configuration. To save requests, find does not read backups that began before the run's scheduled time.
func (s *snapshotRun) find(ctx context.Context, v *openedStore) (*snapshot.Backup, error) {
	all, err := v.listChecked(ctx)
	if err != nil {
		return nil, err
	}

	for _, l := range slices.Backward(all) {
		began, ok := l.Began()
		if !ok || began.Before(s.run.Slot.Truncate(time.Second)) || s.isFuture(began) {
			continue
		}

		b, err := v.Read(ctx, l)
		switch {
		case isUnreadable(err), errors.Is(err, storage.ErrNotExist): // the backup is damaged, or was just pruned
			continue
		case err != nil:
			return nil, err
		case b.Kind != snapshot.KindOrdinary || b.Started.Before(s.run.Slot) || s.mismatch(l, b) != status.AsConfigured:
			continue
		case s.hasMoreFiles(b):
			continue
		}

		// Accept the backup only if it comes from the running cluster's current history (its lineage).
		if own, err := v.newestInLineage(ctx, s.cluster.Newest()); err != nil || own != nil && own.Cluster.Lineage == l.Lineage {
			return b, err
		}
	}
	return nil, nil
}

// mismatch compares a backup with the configuration. The backup must be encrypted to exactly the configured recipients, and signed
// if the configuration has a signing key. Backups that were taken by hand may differ.
func (w *Worker) mismatch(l snapshot.Listing, b *snapshot.Backup) status.Mismatch {
	encrypts := w.seal.Recipients != nil
	switch {
	case encrypts && b.Encryption == nil:
		return status.Unencrypted
	case w.signKey != nil && !l.Signed:
		return status.Unsigned
	case !encrypts:
		return status.AsConfigured
	}

	actual := slices.Sorted(slices.Values(b.Encryption.Recipients))
	configured := slices.Sorted(slices.Values(w.seal.Recipients.Fingerprints()))
	if !slices.Equal(actual, configured) {
		return status.OtherRecipients
	}
	return status.AsConfigured
}

// copy copies a backup that some store already has for this run to the stores that lack it. It returns the stores for
// which a new snapshot must be taken instead. That is necessary if no store has an intact backup to copy, or if an
// interrupted save has left objects with the backup's id in the destination.
func (s *snapshotRun) copy(ctx context.Context, lacking []*openedStore) (left []*openedStore) {
	have := s.stored
	if len(have) == 0 {
		return lacking
	}

	for i, v := range lacking {
		if ctx.Err() != nil {
			return nil
		}

		share, cancel := s.shareTime(ctx, len(lacking)-i) // a slow store must leave time for the remaining stores
		backup, err := s.copyInto(share, have, v)
		cancel()

		switch {
		case errors.Is(err, fail.ErrVerification):
			left = append(left, v)
		case err != nil:
			s.failed = append(s.failed, v.wrapError(err))
		default:
			s.stored = append(s.stored, &storedBackup{openedStore: v, backup: backup})
		}
	}
	return left
}

// copyInto copies the backup to v from the first store that has an intact copy. If every source fails, it returns the last error.
func (s *snapshotRun) copyInto(ctx context.Context, have []*storedBackup, v *openedStore) (backup *snapshot.Backup, err error) {
	defer fail.Recover(s.Log, &err)

	for _, from := range have {
		var copied snapshot.Copied
		copied, err = from.Copy(ctx, from.backup, v.Store, snapshot.CopyOptions{AllowsPlain: s.seal.AllowsPlain})
		if err == nil {
			if copied.Damaged != nil {
				s.Log.Warn("copied a backup, but skipped damaged metadata files (reports or holds); the backup itself was copied in full",
					"store", from.name, "id", from.backup.ID,
					"error", copied.Damaged)
			}
			return from.backup, nil
		}

		s.Log.Warn("cannot copy a backup", "from", from.name, "to", v.name, "error", err)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

// save takes a snapshot of a member and saves it to the stores.
func (s *snapshotRun) save(ctx context.Context, lacking []*openedStore) error {
	member, err := s.cluster.ChooseOnHost(ctx, s.host, false)
	if err != nil {
		return err
	}

	o := s.saveOptions(member, lacking)
	o.Files = s.files
	o.IsForChange = s.run.IsForChange
	o.UploadsAtOnce = s.run.Attempt > 1 // if a store keeps refusing, each attempt would otherwise stream the whole db
	o.Lineage = s.lineage
	o.NewLineage = s.newLineage
	if len(s.stored) > 0 {
		o.Lineage = s.stored[0].backup.Cluster.Lineage
	}

	saved, err := snapshot.Save(ctx, o)
	if saved == nil {
		return err
	}

	for i, stored := range saved.Stores {
		if stored.Err != nil {
			s.failed = append(s.failed, lacking[i].wrapError(stored.Err))
			continue
		}
		s.stored = append(s.stored, &storedBackup{openedStore: lacking[i], backup: stored.Backup})
	}

	if len(s.stored) > 0 {
		s.addRunbooks(ctx)
	}
	return nil
}

func (w *Worker) saveOptions(m *snapshot.Member, into []*openedStore) snapshot.SaveOptions {
	o := snapshot.SaveOptions{
		Member: m, Seal: w.seal, SignKey: w.signKey, SpoolDir: w.SpoolDir, Installation: w.installation(),
		Now: w.Now, Random: w.Random, Log: w.Log, Version: w.Version,
	}
	for _, v := range into {
		o.Catalogs = append(o.Catalogs, v.Catalog)
	}
	return o
}

// hungStoresError returns an error that names the stores that hang, or nil.
func hungStoresError(stores []*openedStore) error {
	var errs []error
	for _, v := range stores {
		if since := v.calls.hungSince(); !since.IsZero() {
			errs = append(errs, v.wrapError(v.calls.hangError(since)))
		}
	}
	return errors.Join(errs...)
}

// summary describes the backup, and names the stores that have it.
func (s *snapshotRun) summary() string {
	if len(s.stored) == 0 {
		return ""
	}

	var ids []string
	for _, k := range s.stored {
		if !slices.Contains(ids, k.backup.ID) {
			ids = append(ids, k.backup.ID)
		}
	}

	b := s.stored[0].backup
	text := fmt.Sprintf("%s, %s, in %s, verified, live comparison: %s",
		english.WordSeries(ids, "and"), humanize.IBytes(uint64(b.DB.Size)), s.storeNames(), b.HashKV.Live)
	if k := s.suspicious(); k != nil {
		text += "; suspicious: " + k.backup.Suspicious
	}
	return text
}

// suspicious returns the first store in which the backup is suspicious, or nil.
func (s *snapshotRun) suspicious() *storedBackup {
	if i := slices.IndexFunc(s.stored, func(k *storedBackup) bool { return !k.backup.Trusted() }); i >= 0 {
		return s.stored[i]
	}
	return nil
}

func (s *snapshotRun) reportSuspicious() {
	k := s.suspicious()
	if k == nil {
		return
	}

	s.Log.Warn("the backup is suspicious, so 'latest' skips it: it "+k.backup.Suspicious, "store", k.name,
		"hint", advice.Hintf("to see whether the cluster has lost its data: %s\nonly if this is expected: %s",
			advice.Command("etcdha status"), advice.Commandf("etcdha snapshot accept %s", k.backup.ID)))
	if s.run.Suspicious != nil {
		s.run.Suspicious(k.name, new(observed.Backup(k.backup)))
	}
}

func (s *snapshotRun) storeNames() string {
	var names []string
	for _, k := range s.stored {
		names = append(names, k.name)
	}
	return english.WordSeries(names, "and")
}

// err returns the combined failures of the run, or nil. After a partial failure, the error also names the stores that
// have the backup.
func (s *snapshotRun) err() error {
	err := errors.Join(s.failed...)
	if err != nil && len(s.stored) > 0 {
		err = asStoreError(fmt.Errorf("backup %s was saved in %s, but part of the job failed: %w", s.stored[0].backup.ID, s.storeNames(), err))
	}

	// Report unreadable host files only if a stored backup lacks them. An earlier run may have saved all the files.
	if slices.ContainsFunc(s.stored, func(k *storedBackup) bool { return !k.backup.Files.AreComplete() }) {
		err = errors.Join(err, s.filesErr)
	}
	return err
}

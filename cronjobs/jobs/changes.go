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
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/seal"
)

// saveAndRehearse takes a backup with the current encryption-at-rest keys, and tests it.
const saveAndRehearse advice.Command = "etcdha snapshot save && etcdha restore rehearse latest"

// verifyChanges verifies the change log of each lineage, and replays it on the backups that can be decrypted. It
// returns text to append to the job's summary.
func (w *Worker) verifyChanges(ctx context.Context, v *openedStore, backups []*snapshot.Backup) (string, error) {
	if !slices.Contains(w.cluster.Capture, v.name) {
		return "", nil
	}

	lineages, failed := replay.Lineages(ctx, v.Catalog, backups)
	var size, revisions int64
	for _, h := range lineages {
		verifyStored := h.VerifyStored
		if w.cluster.Budget.Verify > 0 {
			verifyStored = h.VerifyReachable
		}
		read, err := verifyStored(ctx)

		replayed := int64(0)
		if canOpen := w.identities != nil || w.seal.Recipients == nil; err == nil && canOpen {
			replayed, err = w.replayAll(ctx, v, h)
		}

		size += read
		revisions += replayed
		failed = errors.Join(failed, err)
	}

	if failed == nil && size > 0 && w.identities != nil {
		failed = checkNewestOpens(ctx, v)
	}
	if failed != nil || size == 0 {
		return "", w.changeLogError(v, failed)
	}

	return fmt.Sprintf("; %s of changes intact, %s replayed", humanize.IBytes(uint64(size)),
		english.Plural(int(revisions), "revision", "")), nil
}

// checkNewestOpens returns an error if no configured private key can decrypt the newest backup. In that case, the changes
// captured after that backup cannot be decrypted either. Older backups are not checked, because their keys may have been
// retired.
func checkNewestOpens(ctx context.Context, v *openedStore) error {
	isOther := func(l snapshot.Listing) bool { return v.cache.ownership().IsOther(l.Lineage) }
	found, _ := v.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true, Skip: isOther}) // the verify job reports read errors
	newest := found.Backup
	if newest == nil {
		return nil
	}

	// Report only a missing key here. Any other error is reported when the backup itself is verified.
	if opens, err := v.Decrypts(ctx, newest); !opens && err == nil {
		return fail.WithHint(fmt.Errorf("cannot decrypt the change log after backup %s: %w", newest.ID, seal.ErrNoIdentity),
			"add the private key for that backup to identityFiles, "+
				"or stop the process that is encrypting the change log with a key that this daemon does not have")
	}
	return nil
}

func (w *Worker) replayAll(ctx context.Context, v *openedStore, h *replay.History) (revisions int64, _ error) {
	moments, err := h.Proofs(ctx)
	for _, m := range moments {
		src := source.FromMoment(v.Catalog, m, w.Now)
		in, err := src.Verify(ctx, w.SpoolDir)
		if err == nil {
			err = errors.Join(in.Checks.Err(), in.Close())
		}

		if err == nil {
			revisions += src.Replayed.Revision - src.Replayed.Base
		} else if !h.WasPruned(ctx, m) {
			return revisions, err
		}
	}
	return revisions, err
}

// rehearseChanges tests a restore of the backup named latest together with all changes that were captured after it. It does
// nothing if there are no such changes. It returns text to append to the job's summary.
func (w *Worker) rehearseChanges(ctx context.Context, run cronjobs.Run, v *openedStore, latest *snapshot.Backup) (string, error) {
	if !slices.Contains(w.cluster.Capture, v.name) {
		return "", nil
	}

	own := *v.Catalog
	own.Lineage = latest.Cluster.Lineage
	now, err := w.singleSource(&own).Choose(ctx, source.Query{Ref: source.Now})
	if err != nil || now.Moment == nil || now.Revision == latest.Period().Last {
		return "", w.changeLogError(v, err)
	}

	o := w.rehearsalOptions()
	o.Keys = now.Backup.TotalKeys
	checks, logs, err := now.Source(w.Now).Rehearse(ctx, o)
	w.keepLogs(v.name, logs)
	if err != nil {
		return "", w.changeLogError(v, err)
	}
	if err := checks.Err(); err != nil {
		return "", w.changeLogError(v, err)
	}

	lacksKeys := source.CheckKeys(checks)
	if lacksKeys != nil && w.RequiresKeys {
		return "", fail.WithHint(fmt.Errorf("rehearse the change log: %w", lacksKeys), "%s", saveAndRehearse)
	}

	renewed := ""
	if lacksKeys != nil {
		renewed, err = w.saveNewKeys(ctx, run, v)
	}
	return fmt.Sprintf("; also rehearsed the change log up to revision %d%s", now.Revision, renewed), err
}

// turnWait limits how long the rehearsal job waits for its turn to take a backup. The limit prevents a deadlock: if only one
// job may run at a time, the backup would wait forever for the rehearsal job to end.
const turnWait = time.Minute

// saveNewKeys takes and rehearses a new backup, in order to save a new encryption-at-rest key. It is called when the
// captured changes need a key that the last backup lacks. If the new backup also lacks the key, its rehearsal report
// puts the cluster's status at Danger. saveNewKeys returns text to append to the job's summary.
func (w *Worker) saveNewKeys(ctx context.Context, run cronjobs.Run, v *openedStore) (string, error) {
	c := v.cache.capture.Load()
	if c == nil {
		return ", but the backup lacks an encryption-at-rest key that these changes need", nil
	}

	turn, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	err := c.run.InTurn(turn, func(context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, jobname.Snapshot.Traits().Deadline)
		defer cancel()
		return c.save(diskspace.With(ctx, diskspace.Routine), w.Now(), false)
	})
	if err != nil {
		// Do not wrap err with %w. If err is a timeout, the daemon would treat the run as interrupted, and would not record the
		// failure.
		return "", fail.WithHint(errors.New(
			"changes made after the backup are encrypted with an encryption-at-rest key that is not in the backup. "+
				"etcdha tried to take a new backup to save that key, but failed: "+err.Error()),
			"%s", saveAndRehearse)
	}

	if _, err := v.listChecked(ctx); err != nil {
		return "", err
	}
	b, err := w.latest(ctx, v)
	if err != nil {
		return "", err
	}

	return "; the backup lacked an encryption-at-rest key, so new backup " + b.ID + " was taken and rehearsed", w.rehearseOne(ctx, run, v, b)
}

// changeLogError marks err as an error of the change log. If err shows damage, it also makes the capture take a new
// backup. It returns nil if err is nil.
func (w *Worker) changeLogError(v *openedStore, err error) error {
	if err == nil {
		return nil
	}

	if errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity) {
		v.cache.logFailed.Store(new(w.Now()))
		err = &kindError{err, status.KindChanges}
	}
	return fmt.Errorf("changes: %w", err)
}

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
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

var _ = register(jobname.VerifySample, (*Worker).verifySample)

// verifySample checks the stored bytes of the newest backup, and of a sample of the least recently read backups.
func (w *Worker) verifySample(ctx context.Context, run cronjobs.Run) (string, error) {
	return w.forEachStore(ctx, run, func(ctx context.Context, v *openedStore) (string, error) {
		e, all, err := w.newExamination(ctx, v)
		if err != nil {
			return "", err
		}

		e.check = func(b *snapshot.Backup) (snapshot.Checks, error) { return v.VerifyStored(ctx, b, w.Now) }
		e.examineAll(ctx, run, e.sample(ctx, all, w.cluster.Sample, run))
		return e.summary(all, run.Slot, "all intact"), e.err()
	})
}

// sample chooses the backups to check: the newest backup, and enough older backups to cover the given share of their
// stored bytes. It chooses at least one older backup. A verification budget, if set, replaces the share.
//
// If an earlier attempt of the same scheduled run has read backups, these count toward the share. They are read again
// only if they were damaged.
func (e *examination) sample(ctx context.Context, all []*snapshot.Backup, share float64, run cronjobs.Run) []*snapshot.Backup {
	if len(all) == 0 {
		return nil
	}
	if e.cluster.Budget.Verify > 0 {
		isDone := func(b *snapshot.Backup) bool { return !e.examined[b].Before(run.Slot) && !e.isDamaged(ctx, b, run) }
		return slices.DeleteFunc(e.chooseWithinBudget(ctx, all, run), isDone)
	}

	newest := all[len(all)-1]
	others := all[:len(all)-1]
	var chosen, rest []*snapshot.Backup
	if e.examined[newest].Before(run.Slot) || e.isDamaged(ctx, newest, run) {
		chosen = append(chosen, newest)
	}

	// Account for the backups that an earlier attempt has read.
	var total, done int64
	for _, b := range others {
		total += b.Stored.Size
		if e.examined[b].Before(run.Slot) {
			rest = append(rest, b)
			continue
		}
		done += b.Stored.Size
		if e.isDamaged(ctx, b, run) {
			chosen = append(chosen, b)
		}
	}

	// Add the least recently read backups until their size reaches the requested fraction of all stored bytes.
	e.sortByLastExamined(rest)
	for _, b := range rest {
		if done > 0 && float64(done) >= share*float64(total) {
			break
		}
		chosen = append(chosen, b)
		done += b.Stored.Size
	}
	return chosen
}

// isDamaged reports whether a backup has failed a verification since the run's scheduled time, or has an unreadable
// report. Callers verify such a backup again, so that the job's error names it again.
func (e *examination) isDamaged(ctx context.Context, b *snapshot.Backup, run cronjobs.Run) bool {
	// Check the latest report of both kinds. A verification that finds damage only in the backed-up host files writes a report
	// with the "stored-" prefix. That report does not supersede an older report without the prefix.
	for _, kind := range []string{snapshot.ReportVerification, "stored-" + snapshot.ReportVerification} {
		r, err := e.store.LatestReport(ctx, b, kind)
		if err != nil {
			return true
		}
		if r != nil && !r.Passed && !r.Time.Before(run.Slot) {
			return true
		}
	}
	return false
}

var _ = register(jobname.Verify, deferrable((*Worker).verify))

// verify fully verifies all backups, or as many as the budget allows, and replays the captured changes. It skips
// backups that an earlier attempt or an operator has verified since the run's scheduled time.
func (w *Worker) verify(ctx context.Context, run cronjobs.Run) (string, error) {
	return w.forEachStore(ctx, run, func(ctx context.Context, v *openedStore) (string, error) {
		e, all, err := w.newExamination(ctx, v)
		if err != nil {
			return "", err
		}
		e.check = func(b *snapshot.Backup) (snapshot.Checks, error) { return w.verifyFully(ctx, v, b) }

		chosen := all
		bases := all
		if w.cluster.Budget.Verify > 0 {
			chosen = e.chooseWithinBudget(ctx, all, run)
			bases = e.replayBases(all, chosen)
		}

		left := slices.DeleteFunc(slices.Clone(chosen), func(b *snapshot.Backup) bool { return e.isVerified(ctx, b, run) })
		e.sortByLastExamined(left)
		e.examineAll(ctx, run, left)

		opensNone := w.identities != nil && e.undecrypted > 0 && e.undecrypted == len(chosen)
		if opensNone || w.CheckIdentities() != nil {
			e.failed = append(e.failed, errWrongIdentity)
		}

		good := "all sound"
		if e.undecrypted > 0 {
			good = fmt.Sprintf("%d sound, %d intact but not decrypted, because no private key matches", e.done-e.undecrypted, e.undecrypted)
		}
		summary := e.summary(all, run.Slot, good)

		changes, err := cronjobs.Step(run, v.step("verify", "changes"), func() (string, error) { return w.verifyChanges(ctx, v, bases) })
		if err != nil {
			e.failed = append(e.failed, err)
		} else if len(e.failed) == 0 {
			summary += changes
		}
		return summary, e.err()
	})
}

// verifyFully verifies a backup from end to end, and then frees the spool.
func (w *Worker) verifyFully(ctx context.Context, v *openedStore, b *snapshot.Backup) (snapshot.Checks, error) {
	found, spool, err := v.VerifyBackup(ctx, b, w.SpoolDir, w.Now)
	if err != nil {
		return nil, err
	}

	if spool != nil {
		err = spool.Close()
	}
	return found.Checks, err
}

// examination holds the state of a job that verifies the backups in one store.
type examination struct {
	*Worker
	store *openedStore
	check func(*snapshot.Backup) (snapshot.Checks, error)

	// examined maps each backup to the time when its stored bytes were last read, or zero if never. Any verification or
	// rehearsal report implies such a read.
	examined map[*snapshot.Backup]time.Time

	listed map[string]snapshot.Listing // by backup id

	done        int // number of backups checked
	undecrypted int // number of backups that could not be decrypted, so only their stored bytes were checked
	bytes       int64
	failed      []error
}

// newExamination lists the backups in a store, and returns them with a new examination. Unreadable backups are recorded
// as failures in the examination.
func (w *Worker) newExamination(ctx context.Context, v *openedStore) (*examination, []*snapshot.Backup, error) {
	listed, err := v.listChecked(ctx)
	if err != nil {
		return nil, nil, err
	}

	all, problems, err := v.ReadOriginals(ctx, listed)
	if err == nil {
		all, problems, err = w.withoutOthers(ctx, v, all, problems)
	}
	if err != nil {
		return nil, nil, err
	}

	e := &examination{Worker: w, store: v, examined: make(map[*snapshot.Backup]time.Time), listed: make(map[string]snapshot.Listing)}
	for _, l := range listed {
		e.listed[l.ID] = l
	}
	for _, p := range problems {
		e.failed = append(e.failed, fmt.Errorf("backup %s: %w", p.ID, p.Err))
	}

	for _, b := range all {
		e.examined[b], err = v.Examined(ctx, b, snapshot.ReportVerification, snapshot.ReportRehearsal)
		if err != nil {
			return nil, nil, err
		}
	}
	return e, all, nil
}

// sortByLastExamined sorts backups so that the least recently examined come first. Backups that were never examined
// lead, oldest first.
func (e *examination) sortByLastExamined(backups []*snapshot.Backup) {
	slices.SortStableFunc(backups, func(a, b *snapshot.Backup) int { return e.examined[a].Compare(e.examined[b]) })
}

// isVerified reports whether a backup has passed a full verification since the run's scheduled time. If the backup
// cannot be decrypted, a check of its stored bytes is enough.
func (e *examination) isVerified(ctx context.Context, b *snapshot.Backup, run cronjobs.Run) bool {
	if e.examined[b].Before(run.Slot) {
		return false
	}

	r, err := e.store.LatestReport(ctx, b, snapshot.ReportVerification, snapshot.ReportRehearsal)
	isCurrent := err == nil && r != nil && !r.Time.Before(run.Slot)
	switch {
	case !isCurrent || e.isFuture(r.Time) || !r.Passed:
		return false // a damaged backup is read again, so that the job's error names it again
	case r.Kind == snapshot.ReportRehearsal || r.Reached(snapshot.RungStructure):
		return true
	}
	return !e.store.CanOpen(b)
}

// maxUnavailable is the number of consecutive unavailable backups after which the whole store is considered
// unavailable. A single unavailable backup must not stop the examination.
const maxUnavailable = 3

// examineAll checks the backups in order, and stores a report for each. It continues after a damaged backup, and stops
// when ctx ends.
func (e *examination) examineAll(ctx context.Context, run cronjobs.Run, backups []*snapshot.Backup) {
	unavailable := 0
	for _, b := range backups {
		if ctx.Err() != nil || unavailable == maxUnavailable {
			return
		}

		err := e.examine(ctx, run, b)
		if errors.Is(err, storage.ErrUnavailable) {
			unavailable++
		} else {
			unavailable = 0
		}

		if err != nil {
			e.failed = append(e.failed, fmt.Errorf("backup %s: %w", b.ID, err))
		}
		if lacksResources(err) {
			return
		}
	}
}

// examine checks a backup and stores the report. If only the report fails, a retry does not read the backup again.
func (e *examination) examine(ctx context.Context, run cronjobs.Run, b *snapshot.Backup) error {
	checks, err := cronjobs.Step(run, e.store.step("verify", b.ID), func() (snapshot.Checks, error) { return e.check(b) })
	if err != nil || checks.Err() != nil {
		if gone, goneErr := e.store.Gone(ctx, b); goneErr == nil && gone { // a concurrent prune removed the backup
			return nil
		}
	}
	if err != nil {
		return err
	}

	e.done++
	e.bytes += b.Stored.Size
	if slices.ContainsFunc(checks, func(c snapshot.Check) bool { return c.Name == snapshot.RungStructure && c.Verdict == snapshot.NotAsked }) {
		e.undecrypted++
	}

	return e.store.conclude(ctx, run, b, snapshot.Report{Kind: snapshot.ReportVerification, Time: e.Now(), Checks: checks, Etcdha: e.Version})
}

// summary describes how many backups were read, and appends the given verdict if nothing failed. If no backup was read, the
// summary explains why, because such a run proves nothing.
func (e *examination) summary(all []*snapshot.Backup, slot time.Time, good string) string {
	of := english.Plural(len(all), "backup", "")
	text := fmt.Sprintf("%d of %s, %s read", e.done, of, humanize.IBytes(uint64(e.bytes)))
	switch {
	case len(e.failed) > 0:
		return text
	case len(all) == 0:
		return "no backup to read"
	case e.done > 0:
		return text + ", " + good
	}

	before := 0
	for _, b := range all {
		if !e.examined[b].Before(slot) {
			before++
		}
	}
	return fmt.Sprintf("nothing left to verify: %d of %s had already been checked after %s, the scheduled time of this run",
		before, of, slot.UTC().Format(time.RFC3339))
}

func (e *examination) err() error { return errors.Join(e.failed...) }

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
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

var _ = does(jobname.VerifySample, (*Worker).verifySample)

// verifySample reads the stored bytes of the newest backup, and of those not read for longest.
func (w *Worker) verifySample(ctx context.Context, run cronjobs.Run) (string, error) {
	return w.eachVault(ctx, func(ctx context.Context, v *vault) (string, error) {
		e, all, err := w.examination(ctx, v)
		if err != nil {
			return "", err
		}
		e.look = func(b *snapshot.Backup) (snapshot.Checks, error) { return v.VerifyStored(ctx, b, w.Now) }
		e.all(ctx, e.sample(ctx, all, w.cluster.Sample, run))
		return e.summary(all, run.Slot, "all intact"), e.err()
	})
}

// sample chooses the newest backup, and at least one of the others, until these have the share of the stored bytes.
// Backups that were read since the slot count as chosen by an earlier attempt. Those that it found damaged are read again.
// A budget replaces the share.
func (e *examination) sample(ctx context.Context, all []*snapshot.Backup, share float64, run cronjobs.Run) []*snapshot.Backup {
	if len(all) == 0 {
		return nil
	}
	if e.cluster.Budget.Verify > 0 {
		isDone := func(b *snapshot.Backup) bool { return !e.examined[b].Before(run.Slot) && !e.damaged(ctx, b, run) }
		return slices.DeleteFunc(e.inTurn(ctx, all, run), isDone)
	}
	newest, others := all[len(all)-1], all[:len(all)-1]
	var chosen, rest []*snapshot.Backup
	if e.examined[newest].Before(run.Slot) || e.damaged(ctx, newest, run) {
		chosen = append(chosen, newest)
	}
	var total, done int64
	for _, b := range others {
		total += b.Stored.Size
		if e.examined[b].Before(run.Slot) {
			rest = append(rest, b)
			continue
		}
		done += b.Stored.Size
		if e.damaged(ctx, b, run) {
			chosen = append(chosen, b)
		}
	}
	e.longestFirst(rest)
	for _, b := range rest {
		if done > 0 && float64(done) >= share*float64(total) {
			break
		}
		chosen = append(chosen, b)
		done += b.Stored.Size
	}
	return chosen
}

// damaged reports whether a verification since the slot found a backup damaged, or its result cannot be read. The backup is read
// again, so that the error names it again.
func (e *examination) damaged(ctx context.Context, b *snapshot.Backup, run cronjobs.Run) bool {
	// If only the files beside the snapshot are damaged, the report has the second name, and does not replace an older one of the first.
	for _, kind := range []string{snapshot.ReportVerification, "stored-" + snapshot.ReportVerification} {
		if r, err := e.vault.LatestReport(ctx, b, kind); err != nil || r != nil && !r.Passed && !r.Time.Before(run.Slot) {
			return true
		}
	}
	return false
}

var _ = does(jobname.Verify, deferrable((*Worker).verify))

// verify verifies all backups from end to end, or as many as its budget allows. It skips backups that were verified since the slot by an
// earlier attempt or by hand. It also replays the captured changes.
func (w *Worker) verify(ctx context.Context, run cronjobs.Run) (string, error) {
	return w.eachVault(ctx, func(ctx context.Context, v *vault) (string, error) {
		e, all, err := w.examination(ctx, v)
		if err != nil {
			return "", err
		}
		e.look = func(b *snapshot.Backup) (snapshot.Checks, error) { return w.climb(ctx, v, b) }
		chosen, bases := all, all
		if w.cluster.Budget.Verify > 0 {
			chosen = e.inTurn(ctx, all, run)
			bases = e.promisedBases(all, chosen)
		}
		left := slices.DeleteFunc(slices.Clone(chosen), func(b *snapshot.Backup) bool { return e.climbed(ctx, b, run) })
		e.longestFirst(left)
		e.all(ctx, left)
		if opensNone := w.identities != nil && e.sealed > 0 && e.sealed == len(chosen); opensNone || w.CheckIdentities() != nil {
			e.failed = append(e.failed, errWrongIdentity)
		}
		good := "all sound"
		if e.sealed > 0 {
			good = fmt.Sprintf("%d sound, %d intact but not decrypted, because no private key matches", e.done-e.sealed, e.sealed)
		}
		summary := e.summary(all, run.Slot, good)
		changes, err := w.verifyChanges(ctx, v, bases)
		if err != nil {
			e.failed = append(e.failed, err)
		} else if len(e.failed) == 0 {
			summary += changes
		}
		return summary, e.err()
	})
}

// climb verifies a backup from end to end, and then frees the spool.
func (w *Worker) climb(ctx context.Context, v *vault, b *snapshot.Backup) (snapshot.Checks, error) {
	found, spool, err := v.VerifyBackup(ctx, b, w.SpoolDir, w.Now)
	if err != nil {
		return nil, err
	}
	if spool != nil {
		err = spool.Close()
	}
	return found.Checks, err
}

// examination reads backups in one store.
type examination struct {
	*Worker
	vault *vault
	look  func(*snapshot.Backup) (snapshot.Checks, error)

	// examined has the time when the stored bytes of a backup were last read; zero: never.
	// Every report means that they were read.
	examined map[*snapshot.Backup]time.Time
	listed   map[string]snapshot.Listing // by id

	done   int
	sealed int // how many of them could not be decrypted, so that only the stored bytes are verified
	bytes  int64
	failed []error
}

// examination returns an examination, and the backups that are listed now. Listed backups that cannot be read
// are failures of the examination.
func (w *Worker) examination(ctx context.Context, v *vault) (*examination, []*snapshot.Backup, error) {
	listed, err := v.index(ctx)
	if err != nil {
		return nil, nil, err
	}
	all, problems, err := v.List(ctx)
	if err == nil {
		all, problems, err = w.withoutOthers(ctx, v, all, problems)
	}
	if err != nil {
		return nil, nil, err
	}
	e := &examination{Worker: w, vault: v, examined: make(map[*snapshot.Backup]time.Time), listed: make(map[string]snapshot.Listing)}
	for _, l := range listed {
		e.listed[l.ID] = l
	}
	for _, p := range problems {
		e.failed = append(e.failed, fmt.Errorf("backup %s: %w", p.ID, p.Err))
	}
	for _, b := range all {
		if e.examined[b], err = v.Examined(ctx, b, snapshot.ReportVerification, snapshot.ReportRehearsal); err != nil {
			return nil, nil, err
		}
	}
	return e, all, nil
}

// longestFirst sorts backups by the time of their last examination. Backups that were never examined come first,
// the oldest first.
func (e *examination) longestFirst(backups []*snapshot.Backup) {
	slices.SortStableFunc(backups, func(a, b *snapshot.Backup) int { return e.examined[a].Compare(e.examined[b]) })
}

// climbed reports whether a backup passed an end-to-end verification since the slot, as far as the identities
// allow one.
func (e *examination) climbed(ctx context.Context, b *snapshot.Backup, run cronjobs.Run) bool {
	if e.examined[b].Before(run.Slot) {
		return false
	}
	r, err := e.vault.LatestReport(ctx, b, snapshot.ReportVerification, snapshot.ReportRehearsal)
	switch {
	case err != nil || r == nil || r.Time.Before(run.Slot) || e.future(r.Time) || !r.Passed:
		return false // a damaged backup is read again, so that the error names it again
	case r.Kind == snapshot.ReportRehearsal || r.Reached(snapshot.RungStructure):
		return true
	}
	return !e.vault.CanOpen(b)
}

// tooMany is how many unavailable objects in a row mean that the store is unavailable. A single one must not
// prevent the examination of the others.
const tooMany = 3

// all examines backups one after the other, and stores a report for each. It continues after damaged ones, and
// stops when ctx ends.
func (e *examination) all(ctx context.Context, backups []*snapshot.Backup) {
	unavailable := 0
	for _, b := range backups {
		if ctx.Err() != nil || unavailable == tooMany {
			return
		}
		err := e.one(ctx, b)
		if unavailable++; !errors.Is(err, storage.ErrUnavailable) {
			unavailable = 0
		}
		if err != nil {
			e.failed = append(e.failed, fmt.Errorf("backup %s: %w", b.ID, err))
		}
		if lacksRoom(err) {
			return
		}
	}
}

func (e *examination) one(ctx context.Context, b *snapshot.Backup) error {
	checks, err := e.look(b)
	if err != nil || checks.Err() != nil {
		if gone, goneErr := e.vault.Gone(ctx, b); goneErr == nil && gone { // by a prune, which goes on beside
			return nil
		}
	}
	if err != nil {
		return err
	}
	e.done++
	e.bytes += b.Stored.Size
	if slices.ContainsFunc(checks, func(c snapshot.Check) bool { return c.Name == snapshot.RungStructure && c.Verdict == snapshot.NotAsked }) {
		e.sealed++
	}
	return e.vault.Conclude(ctx, b, snapshot.Report{Kind: snapshot.ReportVerification, Time: e.Now(), Checks: checks, Etcdha: e.Version})
}

// summary says how many backups were read and, unless something failed, that they are good. If none was left to read, it
// says why, since that proves nothing.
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

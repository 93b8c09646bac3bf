package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// keptRecords is how many records of each job are kept: four days of an hourly job.
const keptRecords = 100

// pruneRounds limits how many times a prune is planned. A prune is planned again if the store has changed: a concurrent
// verification adds reports, which can affect which backups may be removed.
const pruneRounds = 3

var _ = register(jobname.Prune, (*Worker).prune)

// prune removes backups that no retention rule keeps, old captured changes, leftovers of killed runs, and old job records.
func (w *Worker) prune(ctx context.Context, run cronjobs.Run) (string, error) {
	for _, s := range w.cluster.Stores {
		if err := w.cluster.KeepIn(s.Name).Check(); err != nil {
			return "", fail.As(fail.ErrUsage, withStoreName(s.Name, fmt.Errorf("keep: %w", err)))
		}
	}
	if err := run.MayAct(); err != nil {
		return "", err
	}

	return w.forEachStore(ctx, run, func(ctx context.Context, v *openedStore) (string, error) {
		if _, err := v.listChecked(ctx); err != nil {
			return "", err
		}

		p := &pruner{Worker: w, store: v, run: run}
		err := p.removeBackups(ctx)
		for round := 1; errors.Is(err, snapshot.ErrChanged) && round < pruneRounds; round++ {
			err = p.removeBackups(ctx)
		}

		err = errors.Join(err, p.extendLocks(ctx), p.removeRecords(ctx))
		return p.summary(), err
	})
}

// pruner prunes one store, and counts the results for the job's summary.
type pruner struct {
	*Worker
	store *openedStore
	run   cronjobs.Run

	plan                                           *snapshot.PrunePlan // the most recent plan
	left, removed, leftovers, oldRecords, extended int
	changes                                        []string // names of the removed parts of change logs
	others                                         []snapshot.OtherLineage
}

func (p *pruner) removeBackups(ctx context.Context) error {
	plan, err := p.store.PlanPrune(ctx, p.cluster.KeepIn(p.store.name), p.Now())
	if err != nil {
		return err
	}

	p.plan = plan
	p.left = len(plan.Decisions)
	p.others = plan.Others
	for _, problem := range plan.Problems {
		p.Log.Warn("prune skipped an unreadable backup", "store", p.store.name, "id", problem.ID, "error", problem.Err)
	}

	reasons := make(map[string]string)
	for _, d := range plan.Remove() {
		reasons[d.Backup.ID] = cmp.Or(strings.Join(d.Reasons, ", "), "no rule keeps it")
	}

	return plan.ApplyAll(ctx, snapshot.ApplyOptions{MayAct: p.run.MayAct, Done: func(name string, err error) {
		reason, backup := reasons[name]
		switch {
		case err != nil:
		case backup:
			p.removed++
			p.left--
			p.Log.Info("a backup was removed", "store", p.store.name, "id", name, "reason", reason)
		case plan.Changes != nil && name == plan.Changes.Name:
			p.changes = append(p.changes, name)
			p.store.cache.forgetLog()
			p.Log.Info("old changes were removed", "store", p.store.name, "name", name, "until", plan.Changes.Since)
		case slices.ContainsFunc(plan.ExpiredChanges, func(l storage.Leftover) bool { return l.Name == name }):
			p.changes = append(p.changes, name)
			p.Log.Info("removed the change log of an expired lineage (an earlier history of the cluster)", "store", p.store.name, "name", name)
		default:
			p.leftovers++
			p.Log.Info("a leftover was removed", "store", p.store.name, "name", name)
		}
	}})
}

// extendLocks extends the object locks of the backups that pruning keeps, if the configuration asks for that.
func (p *pruner) extendLocks(ctx context.Context) (err error) {
	store, can := p.store.raw.(storage.LockExtender)
	if wanted := p.cluster.ExtendLocks && p.store.hasLocks; wanted && can && p.plan != nil {
		p.extended, err = p.plan.ExtendLocks(ctx, store, func(id string) bool {
			// Skip backups that someone has deleted or overwritten. Their object keys no longer refer to the object
			// versions that hold the backup.
			return slices.ContainsFunc(p.store.cache.hidden.Backups(), func(b hidden.Backup) bool { return b.ID == id })
		})
	}
	return err
}

// removeRecords removes all but the newest records of each job.
func (p *pruner) removeRecords(ctx context.Context) error {
	names := jobname.All
	if p.cluster.Has(jobname.VerifyForeign) {
		names = append([]jobname.Name{trustedForeign}, names...)
	}

	for _, job := range names {
		all, err := p.store.JobRecords(ctx, p.store.recordsOf(job))
		if err != nil {
			return err
		}

		for _, r := range all[:max(0, len(all)-keptRecords)] {
			if err := p.run.MayAct(); err != nil {
				return err
			}

			err := p.store.RemoveJobRecord(ctx, r)
			if errors.Is(err, storage.ErrLocked) {
				// An object lock still protects this record. The remaining records are newer, so their locks end even
				// later.
				break
			}
			if err != nil {
				return fmt.Errorf("remove record: %w", err)
			}
			p.oldRecords++
		}
	}
	return nil
}

func (p *pruner) summary() string {
	words := []string{fmt.Sprintf("%s removed, %d left", english.Plural(p.removed, "backup", ""), p.left)}
	if p.extended > 0 {
		words = append(words, english.Plural(p.extended, "lock", "")+" extended")
	}
	for _, name := range p.changes {
		words = append(words, name+" removed")
	}
	if p.leftovers > 0 {
		words = append(words, english.Plural(p.leftovers, "leftover", "")+" removed")
	}
	if p.oldRecords > 0 {
		words = append(words, english.Plural(p.oldRecords, "old job record", "")+" removed")
	}

	for _, o := range p.others {
		words = append(words, fmt.Sprintf("%s of the lineage %s not touched", english.Plural(o.Backups, "backup", ""), o.Lineage))
		if o.Reason != "" {
			words[len(words)-1] += " (" + o.Reason + ")"
		}
	}

	return strings.Join(words, ", ")
}

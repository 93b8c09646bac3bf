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
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/storage"
)

// keptRecords is how many records of each job are kept: four days of an hourly job.
const keptRecords = 100

// pruneRounds limits how many times a prune is planned. A prune is planned again if the store has changed: a concurrent
// verification adds reports, which can affect which backups may be removed.
const pruneRounds = 3

var _ = does(jobname.Prune, (*Worker).prune)

// prune removes backups that no retention rule keeps, old captured changes, leftovers of killed runs, and old job records.
func (w *Worker) prune(ctx context.Context, run cronjobs.Run) (string, error) {
	for _, s := range w.cluster.Stores {
		if err := w.cluster.KeepIn(s.Name).Check(); err != nil {
			return "", fail.As(fail.ErrUsage, inNamed(s.Name, fmt.Errorf("keep: %w", err)))
		}
	}
	if err := run.MayAct(); err != nil {
		return "", err
	}

	return w.eachVault(ctx, func(ctx context.Context, v *vault) (string, error) {
		if _, err := v.index(ctx); err != nil {
			return "", err
		}

		p := &pruning{Worker: w, vault: v, run: run}
		err := p.backups(ctx)
		for round := 1; errors.Is(err, snapshot.ErrChanged) && round < pruneRounds; round++ {
			err = p.backups(ctx)
		}

		err = errors.Join(err, p.extendLocks(ctx), p.records(ctx))
		return p.summary(), err
	})
}

// pruner prunes one store, and counts the results for the job's summary.
type pruning struct {
	*Worker
	vault *vault
	run   cronjobs.Run

	plan                                    *snapshot.PrunePlan // the most recent plan
	left, removed, leftovers, old, extended int
	changes                                 []string // names of the removed parts of change logs
	others                                  []snapshot.OtherLineage
}

func (p *pruning) backups(ctx context.Context) error {
	plan, err := p.vault.PlanPrune(ctx, p.cluster.KeepIn(p.vault.name), p.Now())
	if err != nil {
		return err
	}

	p.plan = plan
	p.left = len(plan.Decisions)
	p.others = plan.Others
	for _, problem := range plan.Problems {
		p.Log.Warn("prune skipped an unreadable backup", "store", p.vault.name, "id", problem.ID, "error", problem.Err)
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
			p.Log.Info("a backup was removed", "store", p.vault.name, "id", name, "reason", reason)
		case plan.Changes != nil && name == plan.Changes.Name:
			p.changes = append(p.changes, name)
			p.vault.cache.forgetLog()
			p.Log.Info("old changes were removed", "store", p.vault.name, "name", name, "until", plan.Changes.Since)
		case slices.ContainsFunc(plan.ExpiredChanges, func(l storage.Leftover) bool { return l.Name == name }):
			p.changes = append(p.changes, name)
			p.Log.Info("removed the change log of an expired lineage (an earlier history of the cluster)", "store", p.vault.name, "name", name)
		default:
			p.leftovers++
			p.Log.Info("a leftover was removed", "store", p.vault.name, "name", name)
		}
	}})
}

// extendLocks renews the locks of the backups that stay, if the configuration asks for that.
func (p *pruning) extendLocks(ctx context.Context) (err error) {
	store, can := p.vault.plain.(storage.LockExtender)
	if wanted := p.cluster.ExtendLocks && p.vault.locks; wanted && can && p.plan != nil {
		p.extended, err = p.plan.ExtendLocks(ctx, store, func(id string) bool {
			// Skip hidden backups, because their keys now refer to other object versions.
			return slices.ContainsFunc(p.vault.cache.hidden.Backups(), func(b hidden.Backup) bool { return b.ID == id })
		})
	}
	return err
}

// records removes all but the newest records of each job.
func (p *pruning) records(ctx context.Context) error {
	names := jobname.All
	if p.cluster.Has(jobname.VerifyForeign) {
		names = append([]jobname.Name{trustedForeign}, names...)
	}

	for _, job := range names {
		all, err := p.vault.JobRecords(ctx, p.vault.recordsOf(job))
		if err != nil {
			return err
		}

		for _, r := range all[:max(0, len(all)-keptRecords)] {
			if err := p.run.MayAct(); err != nil {
				return err
			}

			err := p.vault.RemoveJobRecord(ctx, r)
			if errors.Is(err, storage.ErrLocked) {
				break // newer records are locked for even longer
			}
			if err != nil {
				return fmt.Errorf("remove record: %w", err)
			}
			p.old++
		}
	}
	return nil
}

func (p *pruning) summary() string {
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
	if p.old > 0 {
		words = append(words, english.Plural(p.old, "old job record", "")+" removed")
	}

	for _, o := range p.others {
		words = append(words, fmt.Sprintf("%s of the lineage %s not touched", english.Plural(o.Backups, "backup", ""), o.Lineage))
		if o.Reason != "" {
			words[len(words)-1] += " (" + o.Reason + ")"
		}
	}

	return strings.Join(words, ", ")
}

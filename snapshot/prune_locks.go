package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// retained returns the backups that the policy would keep even if they were not locked. Only their locks are extended.
// Extending the locks of all kept backups would keep them forever, because a lock is itself a reason to keep a backup.
func retained(inputs []retention.Backup, byID map[string]*Backup, policy retention.Policy, now time.Time) (kept []*Backup) {
	inputs = slices.Clone(inputs)
	for i := range inputs {
		inputs[i].Locked = ""
	}

	for _, d := range retention.Plan(inputs, policy, now) {
		if d.Keep {
			kept = append(kept, byID[d.ID])
		}
	}
	return kept
}

// ExtendLocks renews the locks of the backups that the policy or a hold keeps. It does not renew the locks of reports.
// It continues after a failure, and returns the number of renewed backups along with the first error.
func (p *PrunePlan) ExtendLocks(ctx context.Context, store storage.LockExtender, skip func(id string) bool) (extended int, first error) {
	for _, b := range p.retained {
		if skip(b.ID) {
			continue
		}

		if err := p.extendLock(ctx, store, b); err != nil {
			first = cmp.Or(first, fmt.Errorf("cannot extend the lock on backup %s: %w", b.ID, err))
		} else {
			extended++
		}
	}

	return extended, first
}

func (p *PrunePlan) extendLock(ctx context.Context, store storage.LockExtender, b *Backup) error {
	for o, err := range p.catalog.listBackups(ctx, b.prefix+"/") {
		if err == nil && path.Dir(o.Key) == b.prefix {
			err = store.ExtendLock(ctx, o.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package snapshot

import (
	"context"
	"errors"
	"path"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// retentionInputs calls retentionInput for each backup, and adds its lock. If the records of backups[i] are unreadable,
// problems[i] says why.
func (c *Catalog) retentionInputs(ctx context.Context, backups []*Backup) (inputs []retention.Backup, problems []error, _ error) {
	inputs = make([]retention.Backup, len(backups))
	problems = make([]error, len(backups))

	mayLock := storage.MayLock(ctx, c.Store)
	err := ReadEach(ctx, backups, func(ctx context.Context, i int, b *Backup) error {
		in, err := c.retentionInput(ctx, b)
		if err == nil && mayLock {
			in.Locked, err = c.Locked(ctx, b)
		}
		inputs[i] = in

		if errors.Is(err, fail.ErrVerification) || errors.Is(err, ErrNewerFormat) {
			problems[i] = err
			return nil
		}
		return err
	})
	return inputs, problems, err
}

// retentionInput collects the facts about b that the retention policy needs. It assigns suspicious backups to a separate
// lineage, so that they cannot displace trusted backups. They are still worth keeping, because the user may accept them later.
func (c *Catalog) retentionInput(ctx context.Context, b *Backup) (retention.Backup, error) {
	in := retention.Backup{ID: b.ID, Lineage: b.Cluster.Lineage, Started: b.Started, Emergency: b.Kind == KindEmergency}
	in.Revision = b.Period().Last
	in.IsForChange = b.IsForChange
	if !b.Trusted() {
		in.Lineage += " (suspicious)"
	}

	var err error
	in.Held, err = c.isHeld(ctx, b)
	if err != nil {
		return in, err
	}
	in.Verified, err = c.proof(ctx, b, ReportVerification, ReportRehearsal)
	if err != nil {
		return in, err
	}
	in.Rehearsed, err = c.proof(ctx, b, ReportRehearsal)
	return in, err
}

// proof converts the result of [Catalog.LatestReport] to a [retention.Proof].
func (c *Catalog) proof(ctx context.Context, b *Backup, kinds ...string) (retention.Proof, error) {
	r, err := c.LatestReport(ctx, b, kinds...)
	switch {
	case err != nil || r == nil:
		return retention.Unproven, err
	case !r.Sound():
		return retention.Failed, nil
	case r.isFull():
		return retention.Passed, nil
	}
	return retention.Unproven, nil
}

// Locked describes the store's lock that protects the backup from deletion. It returns "" if there is no lock, or if
// the credentials do not allow reading it.
func (c *Catalog) Locked(ctx context.Context, b *Backup) (string, error) {
	locker, ok := c.Store.(storage.Locker)
	if !ok {
		return "", nil
	}
	return firstLock(ctx, locker, path.Join(b.prefix, manifestName), path.Join(b.prefix, b.Stored.Name))
}

// firstLock describes the lock of the first locked object among keys. It returns "" if no object is locked.
func firstLock(ctx context.Context, locker storage.Locker, keys ...string) (string, error) {
	for _, key := range keys {
		lock, err := locker.Lock(ctx, key)
		if errors.Is(err, storage.ErrNotExist) {
			continue
		}
		if lock != "" || err != nil {
			return lock, err
		}
	}
	return "", nil
}

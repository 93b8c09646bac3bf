package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/observed"
	"github.com/etcdha/etcdha/storage"
)

// cachedRestore is the predicted result of a restore. It is immutable. Its states field describes the stores at the time
// of the prediction, and the prediction is valid as long as that description holds.
type cachedRestore struct {
	status.Restore
	states []storeState
}

// storeState holds the properties of a store that affect which backup a restore starts from.
type storeState struct {
	store *configuredStore
	// latest is the id of this cluster's newest backup. other is the id of the newest backup of another cluster with the
	// same name.
	latest, other   string
	backups, unread int
	isBroken        bool
}

func (s *configuredStore) newestOfOthers() (id string) {
	for _, other := range s.cache.ownership().Others {
		id = max(id, other.Newest.ID)
	}
	return id
}

// observeRestore predicts the result of restoring the cluster now. stores must be in the order of w.configured.
//
// The prediction costs a listing and a read of the change log, so a successful result is cached until the backups change.
func (w *Worker) observeRestore(ctx context.Context, stores []status.Store) status.Restore {
	var states []storeState
	for i, s := range stores {
		if latest := s.Latest(status.Listed); latest != nil && s.Err == "" {
			states = append(states, storeState{
				store:    w.configured[i],
				latest:   latest.ID,
				other:    w.configured[i].newestOfOthers(),
				backups:  len(s.Backups),
				unread:   s.Unread,
				isBroken: s.Log.Broken,
			})
		}
	}

	if len(states) == 0 {
		return status.Restore{}
	}
	if k := w.restore.Load(); k != nil && slices.Equal(k.states, states) {
		return k.Restore
	}

	r, err := callOrAbandon(ctx, w.Log, 0, func() (status.Restore, error) { return w.planRestore(ctx, states) })
	if err != nil {
		_, asks := errors.AsType[*snapshot.LineagesError](err)
		isUnknown := errors.Is(err, storage.ErrUnavailable) || ctx.Err() != nil
		return status.Restore{Err: err.Error(), Hint: fail.Hint(err), Asks: asks, Unknown: isUnknown, IsUnsigned: snapshot.LacksSignature(err)}
	}

	if !r.OfOther {
		w.restore.Store(&cachedRestore{r, states})
	}
	return r
}

// planRestore determines which backup and changes a restore would use. It does not query the members, because they are
// unavailable after a disaster.
func (w *Worker) planRestore(ctx context.Context, states []storeState) (status.Restore, error) {
	stores := source.Stores{Log: w.Log}
	for _, s := range states {
		v, err := w.openStore(ctx, s.store)
		if err != nil {
			return status.Restore{}, err
		}
		stores.Open = append(stores.Open, source.Store{URL: v.name, Catalog: v.Catalog})
	}

	choice, err := stores.Choose(ctx, source.Query{Ref: source.Now, Unattended: true})
	if err != nil {
		return status.Restore{}, err
	}
	if len(stores.Failed) > 0 { // a failed store may have a newer backup
		return status.Restore{}, fail.As(storage.ErrUnavailable, stores.Failed[0].Reason)
	}

	r := status.Restore{Store: choice.URL, Backup: observed.Backup(choice.Backup), HasBranched: choice.HasBranched()}
	if choice.Moment != nil {
		r.Until = choice.History.Complete()
		r.Revision = choice.Revision
	}
	r.OfOther = slices.ContainsFunc(states, func(s storeState) bool { return s.store.cache.ownership().IsOther(r.Backup.Lineage) })

	isOwn := slices.ContainsFunc(r.Backup.Recipients, func(key string) bool { return slices.Contains(w.keys.Own, key) })
	if r.Backup.Encrypted && w.identities != nil && !isOwn {
		var opens bool
		opens, err = choice.Catalog.Decrypts(ctx, choice.Backup)
		r.Unopened = !opens
	}

	return r, cmp.Or(choice.Unreadable, choice.Damage, choice.Unread, err)
}

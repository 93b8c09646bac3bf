package option

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// ErrOtherLineage means that the stores have backups, and the live cluster continues none of them. It may be a copy whose host
// has the configuration of the original.
var ErrOtherLineage = errors.New("the backups in the store are of another cluster, or from before a restore")

// unaskedTimeout is how long a store may take to answer before a backup that the user has not asked for.
const unaskedTimeout = 15 * time.Second

// continuation says how the backups in a store relate to the live cluster.
type continuation struct{ isContinued, isEmpty bool }

// storesToContinue returns the stores of s that answer in time. It fails if none does, or with [ErrOtherLineage].
func storesToContinue(ctx context.Context, s snapshot.SaveOptions) (answering []*snapshot.Catalog, _ error) {
	found := make([]continuation, len(s.Catalogs))
	errs := make([]error, len(s.Catalogs))

	var requests fail.Group
	for i, catalog := range s.Catalogs {
		requests.Go(func() { found[i], errs[i] = findContinuation(ctx, s.Log, catalog, s.Member) })
	}
	requests.Wait()

	isContinued, areEmpty := false, true
	for i, catalog := range s.Catalogs {
		if errs[i] == nil {
			answering = append(answering, catalog)
			isContinued = isContinued || found[i].isContinued
			areEmpty = areEmpty && found[i].isEmpty
		}
	}

	failed := errors.Join(errs...)
	switch {
	case len(answering) == 0:
		return nil, failed
	case !isContinued && !areEmpty:
		return nil, ErrOtherLineage
	case failed != nil:
		s.Log.Warn("the backup will not be saved to one of the stores", "error", failed)
	}
	return answering, nil
}

func findContinuation(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog, m *snapshot.Member) (continuation, error) {
	return callStore(ctx, log, catalog.Store.String(), unaskedTimeout, func(ctx context.Context) (continuation, error) {
		listed, err := catalog.Index(ctx)
		if err != nil || len(listed) == 0 {
			return continuation{isEmpty: true}, err
		}

		own, err := catalog.Whose(ctx, m, nil)
		if err != nil {
			return continuation{}, err
		}
		return continuation{isContinued: own.Newest != nil}, nil
	})
}

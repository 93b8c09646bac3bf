package option

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// ErrOtherLineage means that the stores have backups, and the live cluster continues none of them. It may be a copy whose host
// has the configuration of the original.
var ErrOtherLineage = errors.New("the backups in the store are of another cluster, or from before a restore")

// unaskedTimeout is how long a store may take to answer before a backup that the user has not asked for.
const unaskedTimeout = 15 * time.Second

// continuation says how the backups in a store relate to the live cluster.
type continuation struct{ isContinued, isEmpty bool }

// These constants say how long a backup that is neither asked for nor needed may make no progress. The limit grows with the db,
// because checking it and flushing it to a disk show no progress. A canceled upload may take another ten seconds to clean up.
const (
	optionalTime = 20 * time.Second
	optionalRate = 5 << 20 // bytes of the db that add one second
)

// saveOptional is [Writer.Save] for a backup that is canceled if it stalls.
func (w *Writer) saveOptional(ctx context.Context, s snapshot.SaveOptions, endpoints []string) (*snapshot.Saved, error) {
	limit := optionalTime + time.Duration(s.Member.Status.DbSize/optionalRate)*time.Second
	limited, cancel := progress.UntilStalled(ctx, limit)
	defer cancel()

	saved, err := w.Save(limited, s, endpoints)
	if err != nil && errors.Is(context.Cause(limited), progress.ErrStalled) {
		err = fmt.Errorf("%w: the backup has made no progress for %s", storage.ErrUnavailable, limit)
	}
	return saved, err
}

// storesToContinue returns the stores of s that answer in time, and are empty or continued by the cluster. It fails if no store
// answers. It returns [ErrOtherLineage] if some store has backups, and the cluster continues those of no store.
func storesToContinue(ctx context.Context, s snapshot.SaveOptions) (usable []*snapshot.Catalog, _ error) {
	found := make([]continuation, len(s.Catalogs))
	errs := make([]error, len(s.Catalogs))

	var requests fail.Group
	for i, catalog := range s.Catalogs {
		requests.Go(func() { found[i], errs[i] = findContinuation(ctx, s.Log, catalog, s.Member) })
	}
	requests.Wait()

	var others []string // the stores of another lineage
	isContinued := false
	for i, catalog := range s.Catalogs {
		switch {
		case errs[i] != nil:
		case found[i].isContinued || found[i].isEmpty:
			usable = append(usable, catalog)
			isContinued = isContinued || found[i].isContinued
		default:
			others = append(others, catalog.Store.String())
		}
	}

	if len(others) > 0 && !isContinued {
		return nil, ErrOtherLineage
	}
	if len(usable) == 0 {
		return nil, errors.Join(errs...)
	}

	for _, store := range others {
		errs = append(errs, fmt.Errorf("%s: %w", store, ErrOtherLineage))
	}
	for _, err := range errs {
		if err != nil {
			s.Log.Warn("the backup will not be saved to one of the stores", "error", err)
		}
	}
	return usable, nil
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

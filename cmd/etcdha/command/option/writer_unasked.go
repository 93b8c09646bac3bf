package option

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// ErrOtherLineage means that the stores have backups, and the live cluster continues none of them. It may be a copy whose host
// has the configuration of the original.
var ErrOtherLineage = errors.New("the backups in the store are of another cluster, or from before a restore")

// unaskedTimeout limits the look at the stores before a backup that the user has not asked for.
const unaskedTimeout = 15 * time.Second

// A storeLook is what a store shows of the live cluster.
type storeLook struct{ isContinued, isEmpty bool }

// storesToContinue returns the stores of s that answer in time. It fails if none does, or with [ErrOtherLineage].
func storesToContinue(ctx context.Context, s snapshot.SaveOptions) (answering []*snapshot.Catalog, _ error) {
	looks := make([]storeLook, len(s.Catalogs))
	errs := make([]error, len(s.Catalogs))

	var looking fail.Group
	for i, catalog := range s.Catalogs {
		looking.Go(func() { looks[i], errs[i] = lookAtStore(ctx, catalog, s) })
	}
	looking.Wait()

	isContinued, areEmpty := false, true
	for i, catalog := range s.Catalogs {
		if errs[i] == nil {
			answering = append(answering, catalog)
			isContinued = isContinued || looks[i].isContinued
			areEmpty = areEmpty && looks[i].isEmpty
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

func lookAtStore(ctx context.Context, catalog *snapshot.Catalog, s snapshot.SaveOptions) (storeLook, error) {
	limited, cancel := context.WithTimeout(ctx, unaskedTimeout)
	defer cancel()

	look, err := timer.Within(limited, s.Log, 0, func() (storeLook, error) {
		listed, err := catalog.Index(limited)
		if err != nil || len(listed) == 0 {
			return storeLook{isEmpty: true}, err
		}

		newest, err := catalog.Continued(limited, s.Member.Status)
		return storeLook{isContinued: newest != nil}, err
	})

	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("%s: %w: no answer in %s", catalog.Store, storage.ErrUnavailable, unaskedTimeout)
	}
	return look, err
}

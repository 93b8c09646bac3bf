package changelog

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/storage"
)

// IsLocked reports whether the store locks the newest object of a span.
func (l *Log) IsLocked(ctx context.Context, s Span) (bool, error) {
	return l.isLocked(ctx, s.objects[len(s.objects)-1])
}

// FirstLocked finds the oldest object of the log that the store has locked against deletion. It returns that object's last
// revision or limit, whichever is lower. If no object is locked, it returns limit.
func (l *Log) FirstLocked(ctx context.Context, index *Index, limit int64) (int64, error) {
	for _, span := range index.Spans {
		for _, o := range span.objects {
			if o.Last >= limit {
				return limit, nil
			}

			switch locked, err := l.isLocked(ctx, o); {
			case locked, errors.Is(err, storage.ErrNotExist):
				// If the object no longer exists, a merge has replaced it. Treat it like a locked object.
				return o.Last, nil
			case err != nil:
				return 0, err
			}
		}
	}

	return limit, nil
}

func (l *Log) isLocked(ctx context.Context, o *object) (bool, error) {
	locker, ok := l.Store.(storage.Locker)
	if !ok {
		return false, nil
	}
	lock, err := locker.Lock(ctx, o.key)
	return lock != "", err
}

package daemon

import (
	"context"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/etcdclient"
)

// lockAttempts allows for a slow answer. The requests of an election have short limits, because the daemon repeats them.
const lockAttempts = 3

// tryLock adds an entry to the attendance list of the election and removes it again. It does not take the lock.
func (s *Service) tryLock(ctx context.Context, cluster config.Cluster) error {
	r := s.checkingRegistry(cluster)
	defer r.Close()
	return attendBriefly(ctx, r)
}

func attendBriefly(ctx context.Context, r election.Registry) error {
	var entry election.Lock
	err := retryTimeouts(func() (err error) {
		entry, err = r.Attend(ctx)
		return err
	})
	if err != nil {
		return err
	}
	return retryTimeouts(func() error { return entry.Release(ctx) })
}

func retryTimeouts(request func() error) (err error) {
	for range lockAttempts {
		if err = request(); !etcdclient.IsTimeout(err) {
			break
		}
	}
	return err
}

package daemon

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/status"
)

// lockAttempts is how many times the check tries a request that times out. Election requests have short timeouts,
// because the daemon normally retries them.
const lockAttempts = 3

// tryLock checks that this host can take part in the election. It adds an entry to the list of running daemons and removes the
// entry again. It does not take the election lock.
func (s *Service) tryLock(ctx context.Context, cluster config.Cluster, seen status.Observation) error {
	if lacksQuorum := seen.Err == "" && !seen.Quorum; lacksQuorum || seen.IsDown {
		return errors.New("cannot be tested without quorum") // each attempt would use up its timeout
	}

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
		err = request()
		if !etcdclient.IsTimeout(err) {
			break
		}
	}
	return err
}

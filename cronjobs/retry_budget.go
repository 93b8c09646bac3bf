package cronjobs

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/etcdha/etcdha/cronjobs/schedule"
)

const retryBurst = 10

// newRetryBudget returns the rate limiter that all clusters share for retries. A retry is an extra check of a cluster's members
// or stores, between two periodic checks.
//
// Checks can fail because the host is overloaded, and unlimited retries would prolong the overload. The rate is high enough for
// three failing clusters to retry at the same time.
func newRetryBudget() *rate.Limiter { return rate.NewLimiter(rate.Every(time.Second), retryBurst) }

// untilNextCheck returns the time until the cluster's next periodic check. Each cluster has its own offset within the period,
// so that the clusters are not all checked at once.
func (c *cluster) untilNextCheck(period time.Duration) time.Duration {
	now := c.o.Now().Add(-schedule.Jitter(period, c.config.Name))
	return period - now.Sub(now.Truncate(period))
}

// mayRetry reports whether the cluster may be checked again before its next periodic check. If so, it takes a token from the
// rate limiter that all clusters share.
func (c *cluster) mayRetry() bool { return c.retries.Allow() }

// hasSpareRetry is like [cluster.mayRetry], but allows an extra check only while the shared rate limiter has more than half of
// its tokens left. It is used for extra checks of healthy clusters, so that tokens remain for clusters with problems.
func (c *cluster) hasSpareRetry() bool { return c.retries.Tokens() > retryBurst/2 && c.mayRetry() }

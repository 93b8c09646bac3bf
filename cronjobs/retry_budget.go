package cronjobs

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/etcdha/etcdha/cronjobs/schedule"
)

const retryBurst = 10

// newRetryBudget returns the rate limiter that all clusters share for extra checks between their regular checks.
//
// Checks can fail because the host is overloaded, and unlimited retries would prolong the overload. The budget is
// enough for three clusters in trouble.
func newRetryBudget() *rate.Limiter { return rate.NewLimiter(rate.Every(time.Second), retryBurst) }

// untilNextCheck returns the time until the next regular check. Each cluster has its own offset within the period.
func (c *cluster) untilNextCheck(period time.Duration) time.Duration {
	now := c.o.Now().Add(-schedule.Jitter(period, c.config.Name))
	return period - now.Sub(now.Truncate(period))
}

// mayRetry takes a token for an extra check from the retry budget. If it returns false, the cluster must wait for its
// regular check.
func (c *cluster) mayRetry() bool { return c.retries.Allow() }

// hasSpareRetry is like [cluster.mayRetry], but allows a retry only while more than half of the shared retry budget is left.
// Healthy clusters use it, so that clusters with problems can still retry.
func (c *cluster) hasSpareRetry() bool { return c.retries.Tokens() > retryBurst/2 && c.mayRetry() }

package cronjobs

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/etcdha/etcdha/cronjobs/schedule"
)

const retryBurst = 10

// newRetryBudget limits the early checks of all clusters of a daemon together. Checks also fail because the host is overloaded, and
// without a limit their retries would keep it so. Three clusters in trouble stay within the budget.
func newRetryBudget() *rate.Limiter { return rate.NewLimiter(rate.Every(time.Second), retryBurst) }

// untilTurn returns the time until the next regular check. The clusters of a fleet have their turns at different times of the period.
func (c *cluster) untilTurn(period time.Duration) time.Duration {
	now := c.o.Now().Add(-schedule.Jitter(period, c.config.Name))
	return period - now.Sub(now.Truncate(period))
}

// mayRetry takes one early check from the budget. If it reports false, the cluster waits for its turn.
func (c *cluster) mayRetry() bool { return c.retries.Allow() }

// hasSpareRetry is [cluster.mayRetry] for a healthy cluster. It leaves half of the budget to clusters in trouble.
func (c *cluster) hasSpareRetry() bool { return c.retries.Tokens() > retryBurst/2 && c.mayRetry() }

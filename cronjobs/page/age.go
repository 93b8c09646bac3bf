package page

import (
	"time"

	"github.com/etcdha/etcdha/status"
)

// asOf returns the time of the oldest reading of members or of a store, or now if nothing was read yet. It ignores a reading that has
// failed since, because the page then shows that failure.
func asOf(now time.Time, clusters ...status.Cluster) moment {
	oldest := now
	include := func(read time.Time, err string) {
		if err == "" && !read.IsZero() && read.Before(oldest) {
			oldest = read
		}
	}

	for _, c := range clusters {
		include(c.Observed, c.Err)
		for _, s := range c.Stores {
			include(s.Read, s.Err)
		}
	}
	return moment{oldest, now}
}

package config

import "github.com/etcdha/etcdha/internal/fail"

const (
	defragShape = "the defrag job"

	// defaultMinFree is the default of [Job.MinFree]. A smaller gain is rarely worth the member's downtime.
	defaultMinFree = 0.1

	// lowestMinFree is the lowest valid threshold.
	//
	// The threshold makes a repeated run skip the members that were just defragmented. A cluster with one voter depends on
	// this. While its only member is being defragmented, the election lock cannot be renewed, so the run is interrupted and
	// later repeated. If a few writes could reach the threshold again, the run would repeat forever.
	lowestMinFree = 0.01
)

// ParseMinFree parses the threshold of a defragmentation, such as 10%, into a fraction of the db. It accepts values from 1% to
// less than 100%, and returns a usage error for all others.
func ParseMinFree(text string) (float64, error) {
	share, ok := parsePercentage(text)
	if !ok || share < lowestMinFree || share == 1 {
		return 0, fail.WithHint(fail.Usagef("invalid percentage %q", text), "use at least 1%% and less than 100%%, as in 30%%")
	}
	return share, nil
}

func minFree(r *reader, v value) (float64, bool) {
	share, err := ParseMinFree(v.text)
	if err != nil {
		r.reject(v, v.describe(err), fail.Hint(err).Text)
	}
	return share, err == nil
}

// MinFree returns the threshold of the cluster's defrag job, or the default if the cluster has no such job.
func (c *Cluster) MinFree() float64 {
	for _, job := range c.Jobs {
		if job.MinFree > 0 {
			return job.MinFree
		}
	}
	return defaultMinFree
}

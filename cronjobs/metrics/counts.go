package metrics

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// jobKey identifies one job of one cluster.
type jobKey struct {
	cluster string
	job     jobname.Name
}

// runs counts the runs of a job on this instance.
type runs struct {
	passed, failed, missed int
	kinds                  map[string]int // the number of failed runs, by kind of failure
	success                time.Time      // end of the last known successful run, on any instance
}

// webhookCounts counts the events for a webhook.
type webhookCounts struct {
	sent, failed int
}

// failureKind returns the kind of failure of a run. It maps unknown kinds to the last entry of [status.Kinds], so that the label has
// a limited number of values.
func failureKind(r *status.Record) string {
	if slices.Contains(status.Kinds, r.Kind) {
		return r.Kind
	}
	return status.Kinds[len(status.Kinds)-1]
}

// Ran counts a run.
func (m *Metrics) Ran(r status.Record) {
	m.mu.Lock()
	defer m.mu.Unlock()

	c := m.countersOf(jobKey{r.Cluster, r.Job})
	c.missed += r.Missed
	c.noteSuccess(&r)

	if r.Passed {
		c.passed++
		return
	}
	c.failed++
	c.kinds[failureKind(&r)]++
}

// countersOf returns the counters of a job, and creates them if necessary. The caller must hold m.mu.
func (m *Metrics) countersOf(j jobKey) *runs {
	c := m.runs[j]
	if c == nil {
		c = &runs{kinds: make(map[string]int)}
		m.runs[j] = c
	}
	return c
}

// noteSuccess remembers the time of the job's last success, because the record of a later failure may not include that time.
func (c *runs) noteSuccess(r *status.Record) {
	if r == nil {
		return
	}

	at := r.LastSuccess
	if r.Passed {
		at = r.Finished
	}
	if at.After(c.success) {
		c.success = at
	}
}

// Notified counts an event for a webhook: as sent if err is nil, and as failed otherwise. Events for removed webhooks are not
// counted.
func (m *Metrics) Notified(webhook string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	n := m.webhooks[webhook]
	switch {
	case n == nil:
	case err != nil:
		n.failed++
	default:
		n.sent++
	}
}

// exportCounters exports the counters of the current jobs and webhooks. It drops the counters of removed jobs.
func (m *Metrics) exportCounters(s *scrape, f *status.Fleet) {
	m.mu.Lock()
	defer m.mu.Unlock()

	current := make(map[jobKey]*runs, len(m.runs))
	for i := range f.Clusters {
		for k := range f.Clusters[i].Jobs {
			j := &f.Clusters[i].Jobs[k]
			key := jobKey{f.Clusters[i].Name, j.Name}
			c := m.countersOf(key)
			c.noteSuccess(j.Last)
			current[key] = c
			s.runs(key, c)
		}
	}
	m.runs = current

	for name, n := range m.webhooks {
		s.put(notifications, float64(n.sent), name, "sent")
		s.put(notifications, float64(n.failed), name, "failed")
	}
}

// runs exports the counters of a job. It exports them even while they are zero, so that Prometheus sees the first run as
// an increase.
func (s *scrape) runs(key jobKey, c *runs) {
	cluster := key.cluster
	job := string(key.job)
	s.put(jobRuns, float64(c.passed), cluster, job, "success")
	s.put(jobRuns, float64(c.failed), cluster, job, "failure")
	s.put(jobMissed, float64(c.missed), cluster, job)
	s.at(jobSuccessAt, c.success, cluster, job)
	s.since(jobSuccess, c.success, cluster, job)
	for kind, n := range c.kinds {
		s.put(jobFailures, float64(n), cluster, job, kind)
	}
}

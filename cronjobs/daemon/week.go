package daemon

import (
	"cmp"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// NextRun describes the upcoming runs of a job. Its times are in the time zone of the schedule, and include the jitter.
type NextRun struct {
	Job  jobname.Name `json:"job"`
	Time time.Time    `json:"time"`
	Zone string       `json:"timeZone"`
	Week []Day        `json:"week"` // the rest of today and the following seven days
}

// Day summarizes the runs of a job on one day.
type Day struct {
	Date  string    `json:"date"`
	Runs  int       `json:"runs"` // counted up to MaxRunsADay
	First time.Time `json:"first,omitzero"`
}

// MaxRunsADay limits how many runs are counted for one day. A job that runs every minute stays below the limit, even on a day
// of 25 hours.
const MaxRunsADay = 2000

// nextRuns returns the upcoming runs of a cluster's jobs, as the daemon has planned them. It omits a job whose schedule comes
// from a variable with an unknown value.
func nextRuns(c config.Cluster, planned status.Cluster, now time.Time) []NextRun {
	var all []NextRun
	for i, job := range c.Jobs {
		if next := planned.Jobs[i].Next; !next.IsZero() {
			zone := cmp.Or(job.Schedule.Zone(), time.UTC)
			all = append(all, NextRun{job.Name, next.In(zone), zone.String(), week(job, next, now.In(zone))})
		}
	}
	return all
}

// week counts the runs of a job for the rest of today and for each of the following seven days.
func week(job config.Job, next, now time.Time) []Day {
	jitter := next.Sub(job.Schedule.Latest(next))

	days := make([]Day, 8)
	from := now
	for i := range days {
		end := time.Date(now.Year(), now.Month(), now.Day()+i+1, 0, 0, 0, 0, now.Location())
		day := Day{Date: time.Date(now.Year(), now.Month(), now.Day()+i, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)}
		day.Runs = job.Schedule.Between(from.Add(-jitter), end.Add(-jitter), MaxRunsADay)
		if day.Runs > 0 {
			day.First = job.Schedule.Next(from.Add(-jitter)).Add(jitter).In(now.Location())
		}

		days[i] = day
		from = end.Add(-time.Nanosecond) // a run at midnight belongs to the day that begins
	}
	return days
}

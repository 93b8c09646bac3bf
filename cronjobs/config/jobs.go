package config

import (
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status/jobname"
)

// Job is a scheduled job.
type Job struct {
	Name     jobname.Name
	Schedule schedule.Schedule
	Spec     string // the schedule as written in the file

	// Jitter is the maximum delay after the scheduled time. The actual delay is the same for every run and on every daemon.
	Jitter time.Duration

	// Deadline is the time limit of a run, including its retries. No retry starts once the next run is due.
	Deadline time.Duration

	// Ping is a URL to request after each successful run, or "" for none.
	Ping Secret

	// MinFree is the fraction of a member's db that must be free for the defrag job to defragment that member. It is 0 for
	// all other jobs.
	MinFree float64

	Line int
}

const (
	jobShape = "a job"
	pingKey  = "pingUrl"
)

func (j *Job) shape(timeZone **time.Location) *shape {
	s := &shape{jobShape, append([]key{
		text("schedule", &j.Spec, asWritten), durationKey("jitter", &j.Jitter), durationKey("deadline", &j.Deadline), zone("timeZone", timeZone),
	}, secret(jobShape, pingKey, &j.Ping)...)}

	if j.Name == jobname.Defrag {
		j.MinFree = defaultMinFree
		s.name = defragShape
		s.keys = append(s.keys, scalar("minFree", aText, &j.MinFree, minFree))
	}
	return s
}

// isJob reports whether s has the keys of a job.
func (s *shape) isJob() bool { return s.name == jobShape || s.name == defragShape }

// jobsShape defines the keys of the "jobs" section: the time zone first, then one key per job. The job keys are bound
// to a throwaway [Job], because a real Job is created only when the job has a schedule.
func jobsShape(timeZone **time.Location) *shape {
	s := &shape{"jobs", []key{zone("timeZone", timeZone)}}
	for _, name := range jobname.All {
		job := Job{Name: name}
		s.keys = append(s.keys, key{name: string(name), kind: aSection, below: job.shape(new(*time.Location))})
	}
	return s
}

func (c *Cluster) jobs() key {
	timeZone := time.UTC
	s := jobsShape(&timeZone)

	return key{
		name:    "jobs",
		kind:    aSection,
		below:   s,
		example: `{snapshot: {schedule: "0 * * * *"}}`,
		read: func(r *reader, from section) bool {
			e, ok := from.entry("jobs")
			if !ok {
				return false
			}

			before := len(r.errors)
			jobs := r.below(from, "jobs", s)
			r.fill(s, jobs)
			c.Jobs = r.jobs(jobs, s, timeZone)
			if len(c.Jobs) == 0 && len(r.errors) == before {
				r.fail(e.line, e.path+": no job has a schedule", `add a job, such as snapshot: {schedule: "0 * * * *"}`)
			}

			r.checkJobs(c, from[0], jobs)
			return true
		},
	}
}

// jobs reads the "jobs" section and returns the jobs that have a schedule.
func (r *reader) jobs(from section, s *shape, timeZone *time.Location) []Job {
	var all []Job
	for _, k := range s.keys[1:] { // skip the timeZone key
		job := r.below(from, k.name, k.below)
		if len(job) == 0 {
			continue
		}

		e, ok := job.entry("schedule")
		if !ok {
			r.reportMissing(job, "schedule", `"0 * * * *", or off`)
			continue
		}

		if spec := r.value(e); spec.given() && !isOff(spec) {
			all = append(all, r.job(jobname.Name(k.name), job, timeZone))
		}
	}
	return all
}

// isOff reports whether a schedule disables its job. "false" is accepted too, because YAML 1.1 tools such as Helm
// convert "off" to "false".
func isOff(spec value) bool { return spec.text == "off" || spec.text == "false" }

func (r *reader) job(name jobname.Name, from section, timeZone *time.Location) Job {
	job := Job{Name: name, Deadline: name.Traits().Deadline}
	r.fill(job.shape(&timeZone), from)
	spec := r.valueOf(&job.Spec)
	job.Line = spec.line

	r.checkHTTP(&job.Ping, "its pings")
	if job.Deadline == 0 {
		r.reject(r.valueOf(&job.Deadline), "must be greater than zero",
			"use a longer duration, or remove the key to use the default of "+duration.Format(name.Traits().Deadline))
	}

	if spec.unknown() {
		return job
	}

	p := r.parsedSchedule(spec.text, timeZone)
	if p.err != nil {
		r.reject(spec, spec.describe(p.err), fail.Hint(p.err).Text)
		return job
	}
	job.Schedule = p.schedule

	if job.Jitter > 0 && job.Jitter >= p.interval && p.interval > 0 {
		r.reject(r.valueOf(&job.Jitter), "must be shorter than the "+duration.Format(p.interval)+" interval between runs",
			"use a shorter duration, or run the job less often")
	}
	return job
}

// parsedSchedule parses a schedule. The result is cached, because clusters often share a schedule.
func (r *reader) parsedSchedule(spec string, zone *time.Location) parsed {
	key := scheduleKey{spec: spec, zone: zone}
	known, ok := r.schedules[key]
	if !ok {
		known.schedule, known.err = schedule.Parse(spec, zone)
		known.interval = known.schedule.Interval()
		r.schedules[key] = known
	}
	return known
}

// checkJobs reports an error for each job that would always fail with the cluster's settings.
func (r *reader) checkJobs(c *Cluster, own *mapping, jobs section) {
	for _, job := range c.Jobs {
		// Skip a job whose schedule comes from a variable with an unknown value, because that value could be "off".
		if strings.Contains(job.Spec, Placeholder) {
			continue
		}

		// If the job is inherited from the "defaults" section, report errors at the cluster's line. The defaults may be
		// valid for other clusters.
		e, ok := jobs[0].entries[string(job.Name)]
		if _, hasOwnJobs := own.entries["jobs"]; !hasOwnJobs || !ok {
			e = entry{path: own.pathOf("jobs") + "." + string(job.Name), line: own.line}
		}

		switch job.Name {
		case jobname.Prune:
			r.checkPrune(c, e)
		case jobname.Verify, jobname.Rehearse:
			if c.Encryption.Encrypts() && len(c.Encryption.IdentityFiles) == 0 {
				r.fail(e.line, e.path+": the job cannot decrypt backups without a private key",
					"set encryption.identityFiles, or set the schedule to off")
			}
		}
	}
}

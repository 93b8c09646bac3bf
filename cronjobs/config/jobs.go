package config

import (
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/fail"
)

// Job is a scheduled job.
type Job struct {
	Name     jobname.Name
	Schedule schedule.Schedule
	Spec     string        // as in the file
	Jitter   time.Duration // upper limit of the delay, which is the same for every slot and instance
	Deadline time.Duration // from the start of a run, for all its tries; a try starts only before the next slot
	Ping     Secret        // URL that is requested after each successful run; "" for none
	Line     int
}

const (
	jobShape = "a job"
	pingKey  = "pingUrl"
)

func (j *Job) shape(timeZone **time.Location) *shape {
	return &shape{jobShape, append([]key{
		text("schedule", &j.Spec, asWritten), duration("jitter", &j.Jitter), duration("deadline", &j.Deadline), zone("timeZone", timeZone),
	}, secret(jobShape, pingKey, &j.Ping)...)}
}

// jobsShape has the keys of all jobs. They are bound to the fields of a [Job] only if it has a schedule.
func jobsShape(timeZone **time.Location) *shape {
	s := &shape{"jobs", []key{zone("timeZone", timeZone)}}
	for _, name := range jobname.All {
		s.keys = append(s.keys, key{name: string(name), kind: aSection, below: new(Job).shape(new(*time.Location))})
	}
	return s
}

func (c *Cluster) jobs() key {
	timeZone := time.UTC
	s := jobsShape(&timeZone)
	return key{name: "jobs", kind: aSection, below: s, example: `{snapshot: {schedule: "0 * * * *"}}`, read: func(r *reader, from section) bool {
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
	}}
}

func (r *reader) jobs(from section, s *shape, timeZone *time.Location) []Job {
	var all []Job
	for _, k := range s.keys[1:] {
		job := r.below(from, k.name, k.below)
		if len(job) == 0 {
			continue
		}
		e, ok := job.entry("schedule")
		if !ok {
			r.missing(job, "schedule", `"0 * * * *", or off`)
			continue
		}
		if spec := r.value(e); spec.given() && !off(spec) {
			all = append(all, r.job(jobname.Name(k.name), job, timeZone))
		}
	}
	return all
}

// off reports whether a schedule turns the job off. Tools that use YAML 1.1, such as Helm, turn the word off
// into false.
func off(spec value) bool { return spec.text == "off" || spec.text == "false" }

func (r *reader) job(name jobname.Name, from section, timeZone *time.Location) Job {
	job := Job{Name: name, Deadline: name.Traits().Deadline}
	r.fill(job.shape(&timeZone), from)
	spec := r.at(&job.Spec)
	job.Line = spec.line
	r.checkHTTP(&job.Ping, "its pings")
	if job.Deadline == 0 {
		r.wrong(r.at(&job.Deadline), "must be greater than zero",
			"use a longer duration, or remove the key to use the default of "+short(name.Traits().Deadline))
	}
	if spec.unknown() {
		return job
	}
	p := r.parsedSchedule(spec.text, timeZone)
	if p.err != nil {
		r.wrong(spec, spec.describe(p.err), fail.Hint(p.err))
		return job
	}
	job.Schedule = p.schedule
	if job.Jitter > 0 && job.Jitter >= p.interval && p.interval > 0 {
		r.wrong(r.at(&job.Jitter), "must be shorter than the "+short(p.interval)+" interval between runs",
			"use a shorter duration, or run the job less often")
	}
	return job
}

// parsedSchedule parses a schedule once for all clusters that have it.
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

// checkJobs refuses jobs that would always fail.
func (r *reader) checkJobs(c *Cluster, own *mapping, jobs section) {
	for _, job := range c.Jobs {
		if strings.Contains(job.Spec, Placeholder) { // it may be off
			continue
		}
		e, ok := jobs[0].entries[string(job.Name)]
		if _, mine := own.entries["jobs"]; !mine || !ok { // the job comes from the defaults, which may be right for other clusters
			e = entry{path: own.below("jobs") + "." + string(job.Name), line: own.line}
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

// short formats a duration without its zeros: 1h instead of 1h0m0s.
func short(d time.Duration) string {
	text := d.String()
	if trimmed := strings.TrimSuffix(text, "m0s"); trimmed != text {
		text = trimmed + "m"
	}
	if trimmed := strings.TrimSuffix(text, "h0m"); trimmed != text {
		text = trimmed + "h"
	}
	return text
}

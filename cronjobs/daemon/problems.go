package daemon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// dangerDelay is how long a cluster must be in danger before an alert is sent. An etcd leader election or the restart of a
	// member is over by then.
	dangerDelay = 30 * time.Second

	// downDelay is how long a member must be down before an alert is sent. It equals the total time for which the health job
	// retries before it fails.
	downDelay = 35 * time.Second

	// settleDelay is the delay before an alert for a problem that may already be over. It is longer than the time between two
	// observations of the cluster.
	settleDelay = 90 * time.Second

	// runDelay replaces settleDelay while a job is running that may resolve the problem, such as the first backup of a restored
	// cluster.
	runDelay = 10 * time.Minute

	// stallLimit is how long the capture of changes may stall without failed attempts before an alert is sent. Kubernetes
	// compacts etcd's history after this time, so a longer stall leaves a gap in the captured changes.
	stallLimit = 5 * time.Minute
)

// These constants and the kinds of [status.Cause] are the possible reasons of a problem.
const (
	reasonEtcd  = "etcd"  // etcd does not serve its data
	reasonStore = "store" // a store cannot be read
	reasonDown  = "down " // a prefix, followed by the name of the member that is down
)

// topic identifies what an alert is about. A recovery event resolves the earlier events that have the same topic.
type topic struct {
	subject notify.Subject
	job     string
}

func topicOf(e notify.Event) topic { return topic{e.Subject, e.Job} }

// isActiveOnly reports whether only the active instance, which runs the jobs, knows the current state of the topic.
func (t topic) isActiveOnly() bool { return t.subject == "" || t.subject == notify.Capture }

// problem is a condition that can open an alert.
type problem struct {
	notify.Event

	// reason identifies the problem. It stays the same when the text of the event changes.
	reason string

	// delay is how long the problem must last before it is sent.
	delay time.Duration

	// isSymptom is true if another problem causes this problem. A symptom keeps an alert open, but never opens an alert.
	isSymptom bool

	// isNews is true if the problem is sent even when its job already has an open alert for another reason.
	isNews bool

	// mayBeOver is true if a job has failed for a cause that may have ended since.
	mayBeOver bool
}

// view is what one instance knows of a cluster at one moment.
type view struct {
	*status.Cluster
	instance string
	now      time.Time

	// excused holds, for each job, the last time when a failure of the job could be blamed on an outside cause, such as an
	// outage. Any time during which this instance is not the active one counts as such a time.
	excused map[jobname.Name]time.Time

	// disturbed is the last time when etcd was down, a command worked on the members, or this instance was not the active one.
	disturbed time.Time

	// warned holds the last time when each of the [lastingWarnings] may have applied.
	warned map[notify.Subject]time.Time
}

// isLasting reports whether attempts have kept failing for long enough to open an alert, while nothing disturbed them. f may be nil.
func (v view) isLasting(f *status.Failure) bool {
	return f != nil && f.IsLasting() && f.Last.Sub(v.disturbed) >= status.AlertAfter
}

// problems returns the current problems, the worst first: the causes that put the cluster in danger, the failed jobs, and a
// stalled capture of changes.
//
// inOutage is true if an open alert says that a member has no leader.
func (v view) problems(inOutage bool) (all []problem) {
	dangers := slices.DeleteFunc(v.causes(), func(r status.Cause) bool { return r.Level != status.Danger })
	for i, r := range dangers {
		if i == 0 && v.isDown() { // the verdict lists the cause of an outage first
			all = append(all, v.downProblem(r, inOutage))
		} else {
			all = append(all, v.dangerProblem(r))
		}
	}

	// Only the active instance knows the state of the jobs and of the capture.
	if !v.Here {
		return all
	}

	for i := range v.Jobs {
		job := &v.Jobs[i]
		if job.Name == jobname.Health {
			all = append(all, v.downMembers()...)
		}
		if v.Fails(job) {
			all = append(all, v.jobProblem(job, len(dangers) > 0))
		}
	}

	for _, f := range v.Failures {
		if v.IsUnrecorded(f, v.now) && v.isLasting(&f) {
			p := v.jobProblem(f.AsJob(), len(dangers) > 0)
			p.Since = f.First
			all = append(all, p)
		}
	}

	for _, c := range v.Coverages(v.now) {
		if c.Behind || v.keepsFailing(c) {
			return append(all, v.captureProblem(c))
		}
	}
	return all
}

// causes returns the causes of the cluster's verdict. They name this host, because an alert is read elsewhere.
func (v view) causes() []status.Cause { return status.JudgeOn(v.instance, *v.Cluster, v.now).Causes }

// isDown reports whether etcd does not serve its data, as seen from this host.
func (v view) isDown() bool { return v.isLeaderless() || v.Lost != nil || v.Err != "" }

func (v view) isLeaderless() bool { return v.Emergency != nil || v.QuorumLost(v.now) }

// failedStores counts the stores whose last read has failed.
func (v view) failedStores() (n int) {
	for _, s := range v.Stores {
		if s.Err != "" {
			n++
		}
	}
	return n
}

func (v view) hasNoStore() bool { return len(v.Stores) > 0 && v.failedStores() == len(v.Stores) }

func (v view) seesStores() bool {
	return !slices.ContainsFunc(v.Stores, func(s status.Store) bool { return !s.InSight(v.now) })
}

// opensAlerts reports whether this instance opens alerts. A passive instance that can see the members and the backups leaves the
// alerts to the active instance, which reaches the same verdict.
func (v view) opensAlerts() bool {
	isPassive := v.Active != "" && !v.Here
	// A passive instance opens no alerts once its host has left the cluster. Its errors may only mean that its credentials were
	// revoked.
	if isPassive && v.Departure() != nil {
		return false
	}

	seesMembers := v.Err == "" && v.InSight(v.now) && !v.isLeaderless()
	seesBackups := v.seesStores() && v.KeyErr == ""
	return !isPassive || !seesMembers || !seesBackups
}

func (v view) dangerEvent(r status.Cause) notify.Event {
	hint := r.Hint.Or(advice.Hintf("on %s: %s", v.instance, advice.Command("etcdha status")))
	return notify.Event{
		Kind: notify.Failure, Subject: notify.Danger, Error: withDetails(r), Hint: hint,
		Text: fmt.Sprintf("%s is in danger: %s (seen on %s)", v.Name, r.Summary, v.instance),
	}
}

func withDetails(c status.Cause) string {
	return strings.Join(append([]string{c.Text}, c.Details...), "\n")
}

// downProblem returns the problem for a cluster that does not serve its data.
func (v view) downProblem(r status.Cause, inOutage bool) problem {
	if v.Err != "" && !v.IsDown {
		r.Hint = advice.Hintf("%s\nif %s has left the cluster, %s", r.Hint, v.instance, advice.CleanUp)
	}

	p := problem{Event: v.dangerEvent(r), reason: reasonEtcd, delay: dangerDelay}
	switch {
	case v.Lost != nil && v.Emergency == nil:
		p.Kind = notify.Emergency
		p.Subject = notify.Data
		p.reason = ""
		p.delay = 0
	case v.isLeaderless() || inOutage:
		// A recovery may stop the remaining members of a cluster that has no leader. inOutage keeps that from being reported as
		// a new outage.
		p.Kind = notify.Emergency
		p.Subject = notify.Member
	}
	return p
}

func (v view) dangerProblem(r status.Cause) problem {
	p := problem{Event: v.dangerEvent(r), reason: r.Kind, delay: dangerDelay, isSymptom: v.isDown()}
	switch {
	case r.Kind == status.ReasonTampered:
		p.isSymptom = false
		p.delay = 0
	case r.Kind == status.ReasonInactive:
		p.Subject = notify.Election
	case v.hasNoStore() && !v.hasCriticalFinding():
		p.reason = reasonStore
	case v.Unsaved():
		p.delay = v.delayUntilRun(v.Job(jobname.Snapshot))
	}
	return p
}

// delayUntilRun returns the delay for a problem that the job's next run will probably resolve. The job may be nil.
func (v view) delayUntilRun(job *status.Job) time.Duration {
	if job != nil && (job.Attempt == 1 || v.hasJustPassed(job)) {
		return runDelay
	}
	return settleDelay
}

// hasJustPassed reports whether a job succeeded so recently that the daemon may not have observed the result yet.
func (v view) hasJustPassed(job *status.Job) bool {
	return job.Last != nil && job.Last.Passed && v.now.Sub(job.Last.Finished) < dangerDelay
}

func (v view) hasCriticalFinding() bool {
	return slices.ContainsFunc(v.Findings, func(f status.Finding) bool { return f.Severity == "critical" })
}

func (v view) jobProblem(job *status.Job, inDanger bool) problem {
	r := job.Last
	outcome := "failed"
	if r.Kind == status.KindPutOff {
		outcome = "was put off"
	}

	p := problem{isSymptom: v.isDown() || v.isSymptom(job, inDanger), Event: notify.Event{
		Kind: notify.Failure, Job: string(job.Name), Error: r.Error, Hint: jobHint(job), Since: r.Started,
		Text: fmt.Sprintf("%s: %s %s: %s (seen on %s)", v.Name, job.Name, outcome, r.Error, cmp.Or(r.Instance, v.instance)),
	}}
	if job.Name == jobname.Health { // the error of the health job already names the member
		p.Text = fmt.Sprintf("%s: %s (seen on %s)", v.Name, r.Error, cmp.Or(r.Instance, v.instance))
	}

	p.mayBeOver = r.Started.Before(v.Since) || r.Started.Before(v.excused[job.Name])
	usesStores := job.Name != jobname.Health && job.Name != jobname.Defrag
	switch {
	case v.failedStores() > 0 && usesStores:
		p.reason = reasonStore
	case job.Name == jobname.Health && len(v.downMembers()) > 0:
		p.delay = downDelay
	case p.mayBeOver:
		p.delay = v.delayUntilRun(job)
	case job.Name == jobname.Health: // wait for the next observation, which may show that the cluster is in danger
		p.delay = judgePeriod
	}
	return p
}

// downMembers returns a problem for each member that is down. The health job also finds these members, but its next run may be
// minutes away.
func (v view) downMembers() (all []problem) {
	if v.isDown() || v.hasCriticalFinding() {
		return nil
	}

	causes := v.causes()
	isAtLimit := slices.ContainsFunc(v.Findings, func(f status.Finding) bool { return f.Code == finding.QuorumAtLimit })

	for _, f := range v.Findings {
		i := slices.IndexFunc(causes, func(c status.Cause) bool { return slices.Contains(c.Down, f.Member) })
		if f.Code != finding.MemberDown || f.Planned || i < 0 {
			continue
		}

		text := "etcd member " + f.Member + " is down"
		switch {
		case causes[i].Kind != finding.MemberDown:
			text = "etcd member " + f.Member + " does not answer: " + causes[i].Text
		// Warn that one more failure would cost quorum. The cluster's verdict attaches this warning to only one member, and the
		// alert for that member may have been sent already. So add the warning for this member too.
		case isAtLimit:
			text += ". " + finding.AtLimit
		}
		all = append(all, problem{reason: reasonDown + f.Member, isNews: true, delay: downDelay, Event: notify.Event{
			Kind: notify.Failure, Job: string(jobname.Health), Error: withDetails(causes[i]), Hint: causes[i].Hint,
			Text: fmt.Sprintf("%s: %s (seen on %s)", v.Name, text, v.instance),
		}})
	}
	return all
}

// jobHint returns the hint of a job's failed run, followed by the command that runs the job by hand. Many failures have no
// hint of their own. A hint of the health job already contains a command, so nothing is added to it.
func jobHint(job *status.Job) advice.Hint {
	if job.Name == jobname.Health {
		return job.Last.Advice().Or(status.ByHand(job.Name))
	}
	return advice.Lines(job.Last.Advice(), status.ByHand(job.Name))
}

// isSymptom reports whether another alert already describes the cause of a job's failure.
func (v view) isSymptom(job *status.Job, inDanger bool) bool {
	switch job.Name {
	case jobname.Health:
		return v.hasCriticalFinding()
	case jobname.Audit:
		health := v.Job(jobname.Health)
		return inDanger || health != nil && v.Fails(health)
	case jobname.Verify, jobname.Rehearse:
		return v.KeyErr != "" || v.Disproves(job)
	}
	return v.Disproves(job)
}

// recoveryText returns the recovery message for an alert whose problem this instance does not see. isKnown is false if this instance
// lacks the information to tell that the problem is over.
func (v view) recoveryText(a *alert) (text string, isKnown bool) {
	seesMembers := v.Err == "" && v.InSight(v.now)
	switch a.Event.Subject {
	case "": // the alert of a job
		name := jobname.Name(a.Event.Job)
		isHealthy := name == jobname.Health && seesMembers && v.isHealthySince(a.Since)
		isOver := isHealthy || v.hasRunSince(name, a.Since) && !v.mayBeExcused(name)
		return v.Name + ": " + v.jobRecoveryText(a), v.Here && isOver
	case notify.Capture:
		isUnknown := slices.ContainsFunc(v.Coverages(v.now), func(c status.Coverage) bool { return c.Complete.IsZero() || c.Err != "" })
		return v.Name + ": " + v.captureRecoveryText(), v.Here && !isUnknown
	case notify.Election:
		return fmt.Sprintf("%s: %s runs the jobs", v.Name, v.Active), v.Active != ""
	case notify.Member:
		return v.Name + ": the outage is over, and etcd has a leader" + a.problemSuffix(), seesMembers && !v.isLeaderless()
	case notify.Data:
		hasData := v.Revision > 0 && v.Lost == nil
		wasRead := slices.ContainsFunc(v.Stores, func(s status.Store) bool { return s.InSight(v.now) })
		return v.Name + ": the data loss is resolved: the data was restored, or a newer backup was accepted", hasData && wasRead
	}

	if isLastingWarning(a.Event.Subject) {
		return v.Name + ": " + v.dangerRecoveryText(a), v.hasWarningEnded(a.Event.Subject)
	}

	isUnread := slices.ContainsFunc(v.Stores, func(s status.Store) bool {
		return s.Read.IsZero() || s.Tampering.Err != "" && slices.Contains(a.Reasons, status.ReasonTampered)
	})
	return v.Name + ": " + v.dangerRecoveryText(a), seesMembers && !isUnread && !v.isDown()
}

// mayBeExcused reports whether a passed run of the health job may be misleading. During planned work, that job ignores findings
// that the work could explain. The result is true if the cluster currently has such a finding.
func (v view) mayBeExcused(name jobname.Name) bool {
	return name == jobname.Health && v.Job(name) != nil && slices.ContainsFunc(v.Findings, func(f status.Finding) bool {
		return !v.Notice(f) && membership.MayBePlanned(f.Code)
	})
}

// isHealthySince reports whether the members were observed after the given time and found healthy.
func (v view) isHealthySince(since time.Time) bool {
	return v.Observed.After(since) && !slices.ContainsFunc(v.Findings, func(f status.Finding) bool { return !v.Notice(f) })
}

// hasRunSince reports whether a job has finished a run at or after the given time. It also returns true if the job is turned
// off.
func (v view) hasRunSince(name jobname.Name, since time.Time) bool {
	job := v.Job(name)
	return job == nil || job.Last != nil && !job.Last.Finished.Before(since)
}

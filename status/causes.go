package status

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// Cause is one problem as shown to the user. It groups an underlying problem with all other problems that result from it.
type Cause struct {
	Reason
	Details []string // lines to show between the text and the hint
	Down    []string // members that do not answer because of this problem
}

// topic identifies the kind of a problem and the things that it affects. [finding.Group] uses topics to group related
// problems.
type topic struct {
	code     string
	subjects []string
}

// setTopic sets the topic of the most recently added reason. A reason without a topic is never grouped with other reasons.
func (j *judgement) setTopic(code string, subjects ...string) {
	j.topics[len(j.topics)-1] = topic{code, finding.Subjects(subjects...)}
}

// setNotYet marks the most recently added problem as one that is normal just after the daemon has started. It marks only
// problems of the level Warning.
func (j *judgement) setNotYet() {
	if j.reasons[len(j.reasons)-1].Level == Warning {
		j.setTopic(finding.NotYet)
	}
}

// failureCode returns the finding code for a job's failed run. It returns "" if neither etcd nor a store can have
// caused the failure.
func failureCode(job *Job) string {
	needsEtcd := slices.Contains([]jobname.Name{jobname.Snapshot, jobname.Defrag, jobname.Audit}, job.Name)

	switch {
	case job.Last.Kind == KindStore:
		return finding.JobFailedAtStore
	case needsEtcd && job.Last.Kind != KindPutOff:
		return finding.JobFailedAtEtcd
	}
	return ""
}

func (c Certificate) code(now time.Time) string {
	if c.Expires.After(now) {
		return finding.CertificateExpiring
	}
	return finding.CertificateExpired
}

// causes groups j.reasons by their root cause. Call it before sorting j.reasons: j.topics[i] describes j.reasons[i], and
// sorting would break that pairing.
func (j *judgement) causes() (all []Cause) {
	reasons := slices.Clone(j.reasons)
	topics := slices.Clone(j.topics)
	if j.hasJustStarted() {
		reasons = append(reasons, justStarted())
		topics = append(topics, topic{code: finding.DaemonStarting})
	}

	facts := make([]finding.Fact, len(reasons))
	for i, t := range topics {
		if t.code == finding.QuorumLost {
			reasons[i] = j.shortQuorumLost(reasons[i])
		}
		facts[i] = t.fact(reasons[i])
	}

	for _, group := range finding.Group(facts) {
		if group.Code == finding.DaemonStarting && len(group.Covers) == 1 {
			// A recent start of the daemon is not a problem in itself. Show it only if it explains another problem.
			continue
		}
		all = append(all, newCause(reasons[group.Root], group, facts))
	}
	return all
}

// MainCause returns the cause that a headline names. The verdict must have at least one cause.
//
// The main cause is usually the first one. A member that is down takes precedence over other causes of the same level,
// because some users read only the headline.
func (v Verdict) MainCause() Cause {
	for _, c := range v.Causes {
		if c.Level == v.Level && c.Kind == finding.MemberDown {
			return c
		}
	}
	return v.Causes[0]
}

func (t topic) fact(r Reason) finding.Fact {
	f := finding.Fact{Code: t.code, Subjects: t.subjects, Weight: finding.Warning, Text: r.Text, Remedy: r.Hint}
	if r.Level == Danger {
		f.Weight = finding.Danger
	}
	return f
}

func newCause(root Reason, group finding.Cause, facts []finding.Fact) Cause {
	c := Cause{Reason: root, Details: group.Details}
	c.Hint = group.Remedy
	if group.Text != root.Text {
		c.Text = group.Text
		c.Summary = group.Text
	}
	if group.Weight == finding.Danger {
		c.Level = Danger
	}

	for _, i := range group.Covers {
		if facts[i].Code == finding.MemberDown {
			c.Down = append(c.Down, facts[i].Subjects...)
		}
	}
	return c
}

// shortQuorumLost takes a reason r that reports a lost quorum, and returns a copy with a shorter text and hint. The copy
// omits the details for a manual recovery. Those remain available in j.Findings.
func (j *judgement) shortQuorumLost(r Reason) Reason {
	var unreachable []string
	for _, m := range j.Members {
		if !m.Answers() {
			unreachable = append(unreachable, m.label())
		}
	}

	r.Summary = j.Remedies.Outage()
	r.Hint = j.Remedies.Quorum()
	r.Text = r.Summary
	if j.Remedies.CutOff != "" {
		return r
	}

	if len(unreachable) > 0 {
		r.Summary += ": no answer from " + strings.Join(unreachable, ", ")
	}
	// Advise the user to start the stopped members, unless an etcdha command is working on the members. That command may
	// be a recovery, which stops members on purpose.
	if len(unreachable) > 0 && !j.HasPlannedWork {
		r.Hint = advice.Hintf("%s\notherwise, %s", advice.StartMajority, r.Hint)
	}
	r.Text = r.Summary + ". The cluster accepts no writes"
	return r
}

// startupPeriod is how long a daemon counts as just started. It is long enough for the daemons to elect the active one,
// and for that daemon to write the first etcd changes to a store.
const startupPeriod = time.Minute

// hasJustStarted reports whether this daemon, or the daemon that runs the cluster's jobs, has just started. If no daemon
// is known to run the jobs, a recent start of any of the cluster's daemons counts.
func (j *judgement) hasJustStarted() bool {
	isNew := func(since time.Time) bool { return j.now.Sub(since).Abs() < startupPeriod }

	return isNew(j.Since) || slices.ContainsFunc(j.Daemons, func(d Daemon) bool {
		return isNew(d.Since) && (j.Active == "" || j.Active == d.Name)
	})
}

func justStarted() Reason {
	const text = "the daemon has just started"
	hint := advice.Hintf("this is normal; wait a minute, then check again: %s\nif it lasts, %s", showStatus, daemonLogHint)

	return Reason{Level: Warning, Text: text, Summary: text, Brief: text, Hint: hint, Kind: finding.DaemonStarting}
}

// IsStarting reports whether the only problem is that the daemon has just started.
func (v Verdict) IsStarting() bool {
	return len(v.Causes) == 1 && v.Causes[0].Kind == finding.DaemonStarting
}

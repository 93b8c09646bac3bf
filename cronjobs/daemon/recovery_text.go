package daemon

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// problemSuffix returns the suffix " (was: ...)" for a recovery message. The suffix quotes the problem of the open alert.
func (a *alert) problemSuffix() string {
	problem := firstLine(a.Event.Error)
	if problem == "" {
		return ""
	}
	return " (was: " + problem + ")"
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// dangerRecoveryText returns the recovery message for an alert about a danger. The message says only what this daemon sees. It
// does not call the cluster safe, because other hosts may still be down.
func (v view) dangerRecoveryText(a *alert) string {
	isAboutEtcd := slices.Equal(a.Reasons, []string{reasonEtcd})
	isAboutStores := slices.Equal(a.Reasons, []string{reasonStore})
	hasHealthyMember := slices.ContainsFunc(v.Members, func(m status.Member) bool { return m.Local && m.Healthy })
	seenOn := " (seen on " + v.instance + ")"

	var readable []string
	for _, s := range v.Stores {
		if s.Err == "" {
			readable = append(readable, "store "+s.Name)
		}
	}

	switch {
	case isAboutEtcd && hasHealthyMember && a.Keeper == v.instance:
		return "etcd on " + v.instance + " answers again"
	case isAboutEtcd:
		return "etcd answers again" + seenOn
	case isAboutStores && len(readable) > 0:
		return strings.Join(readable, " and ") + " can be read again" + seenOn
	}
	return "daemon " + v.instance + " no longer sees this problem: " + firstLine(a.Event.Error)
}

// jobRecoveryText returns the recovery message for the alert of a job. For the health job, the message names the members that were
// down, if their state is known.
func (v view) jobRecoveryText(a *alert) string {
	if a.Event.Job != string(jobname.Health) {
		return a.Event.Job + " succeeds again" + a.problemSuffix()
	}

	var changes []string
	for _, reason := range a.Reasons {
		name, wasDown := strings.CutPrefix(reason, reasonDown)
		i := slices.IndexFunc(v.Members, func(m status.Member) bool { return m.Name == name })

		switch {
		case !wasDown || len(v.Members) == 0:
		case i < 0:
			changes = append(changes, name+" is no longer a member of etcd")
		case v.Members[i].Healthy:
			changes = append(changes, "etcd member "+name+" is back")
		}
	}

	switch {
	case len(changes) > 0:
		return strings.Join(changes, ", and ")
	case v.Job(jobname.Health) == nil:
		return "the job health was turned off" + a.problemSuffix()
	}
	return "the members are healthy again" + a.problemSuffix()
}

// captureRecoveryText returns the recovery message for an alert about the capture of changes.
func (v view) captureRecoveryText() string {
	var stores []string
	for _, c := range v.Captures {
		stores = append(stores, "store "+c.Store)
	}

	if len(stores) == 0 {
		return "the capture of changes was turned off"
	}
	return "changes are captured again in " + strings.Join(stores, " and ")
}

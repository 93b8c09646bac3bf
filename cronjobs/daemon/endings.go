package daemon

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// was returns the suffix " (was: ...)" for a recovery message. The suffix quotes the problem of the open alert.
func (a *alert) was() string {
	problem, _, _ := strings.Cut(a.Event.Error, "\n")
	if problem == "" {
		return ""
	}
	return " (was: " + problem + ")"
}

// jobEnding returns the recovery message for the alert of a job. For the health job, the message names the members that were
// down, if their state is known.
func (v view) jobEnding(a *alert) string {
	if a.Event.Job != string(jobname.Health) {
		return a.Event.Job + " succeeds again" + a.was()
	}

	var news []string
	for _, reason := range a.Reasons {
		name, wasDown := strings.CutPrefix(reason, reasonDown)
		i := slices.IndexFunc(v.Members, func(m status.Member) bool { return m.Name == name })

		switch {
		case !wasDown || len(v.Members) == 0:
		case i < 0:
			news = append(news, name+" is no longer a member of etcd")
		case v.Members[i].Healthy:
			news = append(news, "etcd member "+name+" is back")
		}
	}

	switch {
	case len(news) > 0:
		return strings.Join(news, ", and ")
	case v.Job(jobname.Health) == nil:
		return "the job health was turned off" + a.was()
	}
	return "the members are healthy again" + a.was()
}

// captureEnding returns the recovery message for an alert about the capture of changes.
func (v view) captureEnding() string {
	var stores []string
	for _, c := range v.Captures {
		stores = append(stores, "store "+c.Store)
	}

	if len(stores) == 0 {
		return "the capture of changes was turned off"
	}
	return "changes are captured again in " + strings.Join(stores, " and ")
}

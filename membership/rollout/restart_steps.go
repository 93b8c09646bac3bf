package rollout

import (
	"slices"

	"github.com/etcdha/etcdha/membership"
)

// The steps that can follow the last restart.
const (
	disarmStep  = "disarm the NOSPACE alarm"
	kubeadmStep = "change kubeadm's configuration"
)

// Steps returns the steps that [Restarts.Run] will report, in their order. Call it after [Restarts.Check].
// backup is the text of the step that takes the backup, or "" if no backup is taken.
func (r *Restarts) Steps(backup string) (steps []string) {
	for _, t := range r.tasks {
		if len(r.expired(t)) > 0 {
			steps = append(steps, t.expiredStep())
		}
	}

	for _, t := range r.due() {
		if backup != "" && !t.resumes() {
			steps = append(steps, backup)
			backup = ""
		}
		steps = append(steps, t.step())
	}

	disarms := r.endsAlarm() && r.willHaveRoom()
	if disarms {
		steps = append(steps, disarmStep)
	}

	// The API accepts no change while an alarm is raised.
	remains := func(a membership.Alarm) bool { return !disarms || a.Type != membership.NoSpace }
	if r.kubeadm != nil && !slices.ContainsFunc(r.seen.Alarms, remains) {
		steps = append(steps, kubeadmStep)
	}
	return steps
}

// willHaveRoom reports whether every db will be below its quota after the restarts. [Restarts.checkQuota] ensures this
// for the members that restart.
func (r *Restarts) willHaveRoom() bool {
	for _, m := range r.seen.Listed() {
		restarts := slices.ContainsFunc(r.due(), func(t *hostTask) bool { return t.member.ID == m.ID })
		if !restarts && !hasRoom(m) {
			return false
		}
	}
	return true
}

// hasRoom reports whether a member's db is known to be below its quota.
func hasRoom(m *membership.Member) bool { return m.Status != nil && !m.Status.Full() }

func (t *hostTask) step() string {
	if t.member.ID == 0 {
		return "renew the certificates on " + t.host.String()
	}
	return "restart " + t.member.Label()
}

func (t *hostTask) expiredStep() string {
	return "replace the expired certificates on " + t.host.String()
}

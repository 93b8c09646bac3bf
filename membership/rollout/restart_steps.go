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

	// Updating kubeadm's configuration needs a write to the Kubernetes API, which fails during an etcd alarm. So list that
	// step only if no alarm will remain.
	remains := func(a membership.Alarm) bool { return !disarms || a.Type != membership.NoSpace }
	if r.kubeadm != nil && !slices.ContainsFunc(r.seen.Alarms, remains) {
		steps = append(steps, kubeadmStep)
	}
	return steps
}

// willHaveRoom reports whether every member's db will be below its quota after the restarts. It examines only the members
// that do not restart, because [Restarts.checkQuota] has checked the others.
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

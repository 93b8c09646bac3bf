package rollout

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

	if r.endsAlarm() {
		steps = append(steps, disarmStep)
	}
	if r.kubeadm != nil {
		steps = append(steps, kubeadmStep)
	}
	return steps
}

func (t *hostTask) step() string {
	if t.member.ID == 0 {
		return "renew the certificates on " + t.host.String()
	}
	return "restart " + t.member.Label()
}

func (t *hostTask) expiredStep() string {
	return "replace the expired certificates on " + t.host.String()
}

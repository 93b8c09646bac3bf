package installer

// The methods of this file take nil for a cluster whose etcd no installer runs.

// Recover ends each hint for members that do not run. The command looks at their hosts, and asks before it changes anything.
const Recover = "run on a host of the cluster: etcdha recover"

// RecoverHint returns [Recover], or what takes its place where etcdha recover refuses.
func (i *Installer) RecoverHint() string {
	switch {
	case i == nil:
		return Recover
	case i.Recovery == nil:
		return "use the procedure of " + i.Name + ": " + i.Page
	}
	return "follow the steps for " + i.Name + " that this prints: etcdha restore runbook"
}

// QuorumHint returns the remedy for a cluster that does not serve. how is the result of [Installer.RecoverHint].
func QuorumHint(how string) string { return "to bring the cluster back with its newest data, " + how }

// MemberHint returns the remedy for a member that is down or missing. i must not be nil.
func (i *Installer) MemberHint() string {
	return "start " + i.Name + " where it is stopped, and read its log\n" + i.Members
}

// Remedy returns the remedy for a finding of package membership, by its code. The usual one may have commands that etcdha refuses here.
func (i *Installer) Remedy(code, usual string) string {
	if i == nil {
		return usual
	}
	switch code {
	case "quorum-lost":
		return QuorumHint(i.RecoverHint())
	case "quorum-at-limit", "member-down", "never-started":
		return i.MemberHint()
	case "even-voters", "learner-ready":
		return i.Members
	}
	return usual
}

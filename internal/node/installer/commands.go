package installer

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
)

// Commands provides the installer-specific parts of hints and remedies. Each result must be placed at the
// end of a line. The zero value suggests etcdha's own commands.
type Commands struct {
	manager  *Installer // nil unless an installer runs etcd
	renewal  advice.Hint
	recovery advice.Hint

	isKubernetes bool // whether etcd is known to serve Kubernetes
}

// Commands returns the commands to suggest for a cluster that this installer has set up. i may be nil.
func (i *Installer) Commands() Commands {
	switch {
	case i == nil:
		return Commands{}
	case i.RunsEtcd:
		return Commands{manager: i, renewal: i.Renew, isKubernetes: true}
	}
	return Commands{renewal: i.Renew, isKubernetes: true}
}

// ForKubernetes returns a copy of c without the advice that applies only to an etcd without Kubernetes.
func (c Commands) ForKubernetes() Commands {
	c.isKubernetes = true
	return c
}

// WithRecover returns a copy of c with custom advice for [Commands.Recover]. An empty hint selects the default.
func (c Commands) WithRecover(hint advice.Hint) Commands {
	c.recovery = hint
	return c
}

// IsManaged reports whether an installer runs etcd. If so, [Commands.Set] and [Commands.Restart] return a sentence
// instead of a command.
func (c Commands) IsManaged() bool { return c.manager != nil }

// Recover returns advice on recovering members that are down.
func (c Commands) Recover() advice.Hint { return c.recovery.Or(c.manager.RecoverHint()) }

// MemberHint returns the remedy for a member that is down. An installer must run etcd; see [Commands.IsManaged].
func (c Commands) MemberHint() advice.Hint { return c.manager.MemberHint() }

// RestorePage returns the page of the manual that explains how to restore all members from one snapshot.
func (c Commands) RestorePage() string {
	if c.IsManaged() {
		return c.manager.Page
	}
	return "docs/restore.md"
}

// NoQuorum returns the hint for a command that was refused because the cluster has no quorum.
func (c Commands) NoQuorum() advice.Hint {
	return advice.Hintf("to see which members are down: %s\n%s\notherwise, %s",
		advice.MemberStatus, advice.StartMajority, QuorumHint(c.Recover()))
}

// Renewal returns advice on renewing etcd's server and client certificates with the installer. It is empty if etcdha
// renews them.
func (c Commands) Renewal() advice.Hint { return c.renewal }

// RenewExpired returns advice on renewing an expired certificate.
func (c Commands) RenewExpired() advice.Hint { return c.renewal.Or(RenewExpired) }

// ReadLog returns the command that prints the log of etcd.
func (c Commands) ReadLog() advice.Command {
	if c.IsManaged() {
		return c.manager.Log
	}
	return ReadLog
}

// Stop returns advice on stopping etcd on one host.
func (c Commands) Stop() advice.Hint {
	switch {
	case !c.IsManaged():
		return Stop.Hint()
	case c.manager.Recovery == nil:
		return advice.Prose("see " + c.manager.Page)
	}
	return advice.Command(strings.Join(c.manager.Recovery.Stop, " && ")).Hint()
}

// Set returns advice on restarting one member with changed settings; see [Set].
func (c Commands) Set(member string, settings ...string) advice.Hint {
	if c.IsManaged() {
		return c.manager.Configure
	}
	return Set(member, settings...).Hint()
}

// Restart returns advice on restarting all members, one at a time. Each setting has the form NAME=VALUE, and is
// inserted without shell quoting.
func (c Commands) Restart(settings ...string) advice.Hint {
	if c.IsManaged() {
		return c.manager.Configure
	}

	command := Restart
	for _, setting := range settings {
		command = advice.Commandf("%s --set %s", command, setting)
	}
	return command.Hint()
}

// Upgrade returns the hint [Upgrade], which starts with a newline. It is empty if an installer upgrades etcd.
func (c Commands) Upgrade() advice.Hint {
	if c.IsManaged() {
		return advice.Hint{}
	}
	return Upgrade
}

// NeverCompacted returns a newline and the hint [NeverCompacted]. It is empty if etcd is known to serve Kubernetes.
func (c Commands) NeverCompacted() advice.Hint {
	if c.isKubernetes {
		return advice.Hint{}
	}
	return advice.Hintf("\n%s", NeverCompacted)
}

// NearQuota returns the remedy for a db that is almost full.
func (c Commands) NearQuota() advice.Hint { return advice.Lines(FreeSpace.Hint(), c.StillFull()) }

// StillFull returns what to do if [FreeSpace] does not help.
func (c Commands) StillFull() advice.Hint {
	return advice.Lines(
		advice.Hintf("if that frees little, live keys fill the db. To see which: %s", advice.Command("etcdha snapshot inspect --now")),
		advice.Hintf("raise the quota: %s", c.Restart("quota-backend-bytes=BYTES")),
		advice.Hintf("or stop what writes them, delete them, and compact again: %s", advice.Command("etcdctl del --prefix PREFIX")),
	)
}

// Remedy returns the advice for a finding of package membership, identified by its code. Normally, that is defaultAdvice. If
// an installer manages the members, Remedy may replace or extend that advice.
func (c Commands) Remedy(code string, defaultAdvice advice.Hint) advice.Hint {
	i := c.manager
	if i == nil {
		return defaultAdvice
	}

	if code == finding.QuorumLost {
		return advice.Hintf("%s\notherwise, %s", advice.StartMajority, QuorumHint(i.RecoverHint()))
	}
	if c.InPods() {
		return remedyInPods(code, defaultAdvice)
	}

	switch code {
	case finding.QuorumAtLimit, finding.MemberDown, finding.NeverStarted:
		return i.MemberHint()
	case finding.EvenVoters, finding.LearnerReady:
		return i.Members
	}

	if code == finding.ZoneQuorum || slices.Contains(wrongData, code) {
		return advice.Hintf("%s\netcdha does not replace or remove members in this kind of cluster; %s", defaultAdvice, i.Members)
	}
	return defaultAdvice
}

// wrongData lists the findings about a member that has other data than the rest.
var wrongData = []string{finding.AlarmCorrupt, finding.HashDiffers, finding.HistoriesDiffer, finding.TwoClusters, finding.OtherCluster}

package installer

import (
	"cmp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
)

// Commands provides the parts of a remedy that depend on who runs etcd. Each part ends a line.
// The zero value has the commands of etcdha.
type Commands struct {
	manager  *Installer // nil unless an installer runs etcd
	renewal  string
	recovery string
}

// Commands returns the commands for a cluster of this installer. i may be nil.
func (i *Installer) Commands() Commands {
	switch {
	case i == nil:
		return Commands{}
	case i.RunsEtcd:
		return Commands{manager: i, renewal: i.Renew}
	}
	return Commands{renewal: i.Renew}
}

// WithRecover returns commands that have other advice in place of [Recover], unless that advice is "".
func (c Commands) WithRecover(advice string) Commands {
	c.recovery = advice
	return c
}

// IsManaged reports whether an installer runs etcd. [Commands.Set] and [Commands.Restart] then return a sentence, not a command.
func (c Commands) IsManaged() bool { return c.manager != nil }

// Recover returns how to bring back members that do not run.
func (c Commands) Recover() string { return cmp.Or(c.recovery, c.manager.RecoverHint()) }

// NoQuorum returns the hint for a command that was refused because the cluster has no quorum.
func (c Commands) NoQuorum() string {
	return "to see which members are down: etcdha member status\n" + advice.StartMajority + "\notherwise, " + QuorumHint(c.Recover())
}

// Renewal returns how the installer renews the certificates of etcd and of its clients. It returns "" if etcdha renews them.
func (c Commands) Renewal() string { return c.renewal }

// RenewExpired returns how to renew a certificate that has expired.
func (c Commands) RenewExpired() string { return cmp.Or(c.renewal, RenewExpired) }

// ReadLog returns the command that prints the log of etcd.
func (c Commands) ReadLog() string {
	if c.IsManaged() {
		return c.manager.Log
	}
	return ReadLog
}

// Stop returns how to stop the etcd of one host.
func (c Commands) Stop() string {
	switch {
	case !c.IsManaged():
		return Stop
	case c.manager.Recovery == nil:
		return "see " + c.manager.Page
	}
	return strings.Join(c.manager.Recovery.Stop, " && ")
}

// Set returns how to restart one member with other settings; see [Set].
func (c Commands) Set(member string, settings ...string) string {
	if c.IsManaged() {
		return c.manager.Configure
	}
	return Set(member, settings...)
}

// Restart returns how to restart all members in turn. Each setting is NAME=VALUE, and is not quoted.
func (c Commands) Restart(settings ...string) string {
	if c.IsManaged() {
		return c.manager.Configure
	}
	return strings.Join(append([]string{Restart}, settings...), " --set ")
}

// Upgrade returns the further line [Upgrade], or "" if the installer upgrades etcd.
func (c Commands) Upgrade() string {
	if c.IsManaged() {
		return ""
	}
	return Upgrade
}

// NeverCompacted returns [NeverCompacted] as a further line, or "" if the cluster is known to have Kubernetes.
func (c Commands) NeverCompacted() string {
	if c.IsManaged() {
		return ""
	}
	return "\n" + NeverCompacted
}

// NearQuota returns the remedy for a db that is almost full.
func (c Commands) NearQuota() string { return FreeSpace + "\n" + c.StillFull() }

// StillFull returns what to do if [FreeSpace] does not help.
func (c Commands) StillFull() string {
	return "if that frees little, live keys fill the db. To see which: etcdha snapshot inspect --now\n" +
		"raise the quota: " + c.Restart("quota-backend-bytes=BYTES") + "\n" +
		"or stop what writes them, delete them, and compact again: etcdctl del --prefix PREFIX"
}

// Remedy returns the remedy for a finding of package membership, by its code. It differs from the usual one if the
// installer has to change the members.
func (c Commands) Remedy(code, usual string) string {
	i := c.manager
	if i == nil {
		return usual
	}
	switch code {
	case finding.QuorumLost:
		return advice.StartMajority + "\notherwise, " + QuorumHint(i.RecoverHint())
	case finding.QuorumAtLimit, finding.MemberDown, finding.NeverStarted:
		return i.MemberHint()
	case finding.EvenVoters, finding.LearnerReady:
		return i.Members
	case finding.AlarmCorrupt, finding.HashDiffers, finding.TwoClusters, finding.OtherCluster, finding.ZoneQuorum:
		usual += "\netcdha does not replace or remove members in this kind of cluster; " + i.Members
	}
	return usual
}

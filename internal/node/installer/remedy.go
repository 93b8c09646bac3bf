package installer

import (
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// The methods of this file take nil for a cluster whose etcd no installer runs.

// Recover ends each hint for members that do not run. The command looks at their hosts, and asks before it changes anything.
const Recover = "run on a host of the cluster: etcdha recover"

// Commands for the etcd of one host. Where an installer may run etcd, ask [Commands] instead.
const (
	ReadLog = "etcdha host log etcd"
	Stop    = "etcdha host stop etcd"
)

// Commands for all members in turn. Upgrade follows a remedy that names the version.
const (
	Restart = "etcdha member restart --ssh"
	Renew   = Restart + " --renew-certificates"
	Upgrade = "\nfor an external etcd: " + Restart + " --etcd BINARY"
)

// RenewExpired is for every expired certificate, because those of kubeadm expire on the same day.
const RenewExpired = "an expired certificate loses no data. To renew the certificates of kubeadm's nodes, " + Recover + "\n" +
	"to renew those of an external etcd: " + Renew

// Set returns the command that restarts a member with settings, each as NAME=VALUE or as a flag.
func Set(member string, settings ...string) string {
	line := "etcdha member restart " + text.Quote(member) + " --ssh"
	for _, s := range settings {
		line += " --set " + text.Quote(strings.TrimPrefix(s, "--"))
	}
	return line
}

// Remedies that the findings of the members and the verdict share.
const (
	FreeSpace      = "etcdha compact && etcdha member defrag"
	NeverCompacted = "without Kubernetes, etcd never compacts unless you set: " + Restart + " --set auto-compaction-retention=1h"
	CheckPeers     = "check the network between the members, and their peer certificates"
	AskElsewhere   = "on a host that reaches every member: etcdha member status"
)

// RecoverHint returns [Recover], or what takes its place where etcdha recover refuses.
func (i *Installer) RecoverHint() string {
	switch {
	case i == nil:
		return Recover
	case i.Recovery == nil:
		return "use the procedure of " + i.Name + ": " + i.Page
	}
	return "follow the steps for " + i.Name + " in the output of: etcdha restore runbook"
}

// QuorumHint returns the remedy for a cluster that does not serve. how is the result of [Installer.RecoverHint].
func QuorumHint(how string) string { return "to bring the cluster back with its newest data, " + how }

// MemberHint returns the remedy for a member that is down or missing. i must not be nil.
func (i *Installer) MemberHint() string {
	hint := "to see why a member is failing: " + i.Log + "\n" + i.Members
	if i.Recovery == nil {
		return hint
	}
	return "start " + i.Name + " on each host where it is stopped: " + strings.Join(i.Recovery.Start, " && ") + "\n" + hint
}

// KeepKeys is the hint for a backup whose files do not decrypt its objects.
const KeepKeys = "run as root on each control-plane node: etcdha init\n" +
	"if the key is still missing, put the file of --encryption-provider-config on each host that takes backups,\n" +
	"make sure that it lists all keys in use, and add its path to files in etcdha's configuration, or to --with-files\n" +
	"a removed key may be in an older backup: etcdha restore files ID --print FILE\n" +
	"then restart the daemons, and run: etcdha snapshot save && etcdha restore rehearse latest"

// SetUpAgain ends a restore on new hosts.
const SetUpAgain = "Once the cluster serves, bring back the service of etcdha: etcdha init --store URL --recovery-key FILE"

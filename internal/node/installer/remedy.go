package installer

import (
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// In this file, a nil *Installer stands for a cluster whose etcd is not run by an installer.

// Recover is the last part of every hint about members that are down. The suggested command inspects their hosts, and
// asks for confirmation before it changes anything.
const Recover = "run on a host of the cluster: etcdha recover"

// These commands act on the etcd of one host. If an installer may be running etcd, use [Commands] instead.
const (
	ReadLog = "etcdha host log etcd"
	Stop    = "etcdha host stop etcd"
)

// These commands act on all members, one at a time. Upgrade starts with a newline, because callers append it to advice
// that recommends another etcd version.
const (
	Restart = "etcdha member restart --ssh"
	Renew   = Restart + " --renew-certificates"
	Upgrade = "\nfor an external etcd: " + Restart + " --etcd BINARY"
)

// RenewExpired is the hint for an expired certificate. One hint covers all certificates, because kubeadm's certificates
// expire on the same day.
const RenewExpired = "an expired certificate loses no data. To renew the certificates of kubeadm's nodes, " + Recover + "\n" +
	"to renew those of an external etcd: " + Renew

// Set returns the command that restarts a member with changed settings. Each setting has the form NAME=VALUE or --NAME=VALUE.
func Set(member string, settings ...string) string {
	command := "etcdha member restart " + text.Quote(member) + " --ssh"
	for _, s := range settings {
		command += " --set " + text.Quote(strings.TrimPrefix(s, "--"))
	}
	return command
}

// These remedies appear both in findings about members and in the daemon's verdict.
const (
	FreeSpace      = "etcdha compact && etcdha member defrag"
	NeverCompacted = "without Kubernetes, etcd never compacts unless you set: " + Restart + " --set auto-compaction-retention=1h"
	CheckPeers     = "check the network between the members, and their peer certificates"
	AskElsewhere   = "on a host that reaches every member: etcdha member status"
)

// RecoverHint returns advice on recovering the cluster. If i is nil, the advice is [Recover]. Otherwise it points to
// the installer's procedure, because "etcdha recover" refuses such clusters.
func (i *Installer) RecoverHint() string {
	switch {
	case i == nil:
		return Recover
	case i.Recovery == nil:
		return "use the procedure of " + i.Name + ": " + i.Page
	}
	return "follow the steps for " + i.Name + " in the output of: etcdha restore runbook"
}

// QuorumHint returns the remedy for a cluster that has stopped serving requests. how is the result of [Installer.RecoverHint].
func QuorumHint(how string) string { return "to bring the cluster back with its newest data, " + how }

// EmptiedHint returns the remedy for an etcd that is down and whose data directory is empty. If that etcd were started, it
// could bootstrap a new, empty cluster. how is the result of [Installer.RecoverHint].
func EmptiedHint(how string) string {
	return "do not start etcd on the empty directory; if a disk belongs there, mount it\n" +
		"to get the data back from another host, or else from the backups, " + how
}

// MemberHint returns the remedy for a member that is down or missing. i must not be nil.
func (i *Installer) MemberHint() string {
	hint := "to see why a member is failing: " + i.Log + "\n" + i.Members
	if i.Recovery == nil {
		return hint
	}
	return "start " + i.Name + " on each host where it is stopped: " + strings.Join(i.Recovery.Start, " && ") + "\n" + hint
}

// KeepKeys is the hint for a backup whose host files lack the key to its encrypted Kubernetes objects.
const KeepKeys = "run as root on each control-plane node: etcdha init\n" +
	"if the key is still missing, put the file of --encryption-provider-config on each host that takes backups,\n" +
	"make sure that it lists all keys in use, and add its path to files in etcdha's configuration, or to --with-files\n" +
	"a removed key may be in an older backup: etcdha restore files ID --print FILE\n" +
	"then restart the daemons, and run: etcdha snapshot save && etcdha restore rehearse latest"

// SetUpAgain is the hint to reinstall etcdha's service after a restore on new hosts.
const SetUpAgain = "Once the cluster serves, bring back the service of etcdha: etcdha init --store URL --recovery-key FILE"

package installer

import (
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

// In this file, a nil *Installer stands for a cluster whose etcd is not run by an installer.

// Recover is the last part of every hint about members that are down. The suggested command inspects their hosts, and
// asks for confirmation before it changes anything.
var Recover = RecoverWith(advice.Command("etcdha recover"))

// RecoverWith is like [Recover], for a call of "etcdha recover" that has flags.
func RecoverWith(command advice.Command) advice.Hint {
	return advice.Hintf("run on a host of the cluster: %s", command)
}

// These commands act on the etcd of one host. If an installer may be running etcd, use [Commands] instead.
const (
	ReadLog advice.Command = "etcdha host log etcd"
	Stop    advice.Command = "etcdha host stop etcd"
)

// These commands act on all members, one at a time.
const (
	Restart advice.Command = "etcdha member restart --ssh"
	Renew   advice.Command = "etcdha member restart --ssh --renew-certificates"
)

// Upgrade starts with a newline, because callers append it to advice that recommends another etcd version.
var Upgrade = advice.Hintf("\nfor an external etcd: %s", advice.Command("etcdha member restart --ssh --etcd BINARY"))

// RenewExpired is the hint for an expired certificate. One hint covers all certificates, because kubeadm's certificates
// expire on the same day.
var RenewExpired = advice.Hintf("an expired certificate loses no data. To renew the certificates of kubeadm's nodes, %s\n"+
	"to renew those of an external etcd: %s", Recover, Renew)

// Set returns the command that restarts a member with changed settings. Each setting has the form NAME=VALUE or --NAME=VALUE.
func Set(member string, settings ...string) advice.Command {
	flags := ""
	for _, s := range settings {
		flags += " --set " + text.Quote(strings.TrimPrefix(s, "--"))
	}
	return advice.Command("etcdha member restart " + text.Quote(member) + " --ssh" + flags)
}

// The remedies below appear both in findings about members and in the daemon's verdict.

// FreeSpace is the remedy for a db that is full.
const FreeSpace advice.Command = "etcdha compact && etcdha member defrag"

// CheckPeers is the remedy for members that do not reach each other.
const CheckPeers = "check the network between the members, and their peer certificates"

// NeverCompacted is the remedy for an etcd that keeps its whole history.
var NeverCompacted = advice.Hintf("without Kubernetes, etcd never compacts unless you set: %s",
	advice.Command("etcdha member restart --ssh --set auto-compaction-retention=1h"))

// AskElsewhere is the remedy for members that this host does not reach.
var AskElsewhere = advice.Hintf("on a host that reaches every member: %s", advice.MemberStatus)

// RecoverHint returns advice on recovering the cluster. If i is nil, the advice is [Recover]. Otherwise it points to
// the installer's procedure, because "etcdha recover" refuses such clusters.
func (i *Installer) RecoverHint() advice.Hint {
	switch {
	case i == nil:
		return Recover
	case i.Recovery == nil:
		return advice.Hintf("use the procedure of %s: %s", i.Name, i.Page)
	}
	return advice.Hintf("follow the steps for %s in the output of: %s", i.Name, advice.Command("etcdha restore runbook"))
}

// QuorumHint returns the remedy for a cluster that has stopped serving requests. how is the result of [Installer.RecoverHint].
func QuorumHint(how advice.Hint) advice.Hint {
	return advice.Hintf("to bring the cluster back with its newest data, %s", how)
}

// EmptiedHint returns the remedy for an etcd that is down and whose data directory is empty. If that etcd were started, it
// could bootstrap a new, empty cluster. how is the result of [Installer.RecoverHint].
func EmptiedHint(how advice.Hint) advice.Hint {
	return advice.Hintf("do not start etcd on the empty directory; if a disk belongs there, mount it\n"+
		"to get the data back from another host, or else from the backups, %s", how)
}

// MemberHint returns the remedy for a member that is down or missing. i must not be nil.
func (i *Installer) MemberHint() advice.Hint {
	hint := advice.Hintf("to see why a member is failing: %s\n%s", i.Log, i.Members)
	if i.Recovery == nil {
		return hint
	}

	start := advice.Command(strings.Join(i.Recovery.Start, " && "))
	return advice.Hintf("start %s on each host where it is stopped: %s\n%s", i.Name, start, hint)
}

// KeepKeys is the hint for a backup whose host files lack the key to its encrypted Kubernetes objects.
var KeepKeys = advice.Lines(
	advice.Hintf("run as root on each control-plane node: %s", advice.Command("etcdha init")),
	advice.Prose("if the key is still missing, put the file of --encryption-provider-config on each host that takes backups,"),
	advice.Prose("make sure that it lists all keys in use, and add its path to files in etcdha's configuration, or to --with-files"),
	advice.Hintf("a removed key may be in an older backup: %s", advice.Command("etcdha restore files ID --print FILE")),
	advice.Hintf("then restart the daemons, and run: %s", advice.Command("etcdha snapshot save && etcdha restore rehearse latest")),
)

// SetUpAgain is the hint to reinstall etcdha's service after a restore on new hosts.
var SetUpAgain = advice.Hintf("Once the cluster serves, bring back the service of etcdha: %s",
	advice.Command("etcdha init --store URL --recovery-key FILE"))

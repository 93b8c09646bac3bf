package status

import (
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/status/jobname"
)

// Hint prepares a hint about the named cluster for display. If the user has named the configuration, or it has several
// clusters, the commands in the result select that cluster.
func (f *Fleet) Hint(cluster string, hint advice.Hint) advice.Hint {
	if len(f.Clusters) < 2 && !f.Config.IsNamed {
		return hint
	}
	return ForCluster(hint, f.Config.File, cluster, f.Config.IsNamed)
}

// Commands that several hints share.
const (
	acceptLatest advice.Command = "etcdha snapshot accept latest"
	checkDaemon  advice.Command = "etcdha daemon check"
	initHost     advice.Command = "etcdha init --hosts HOST"
	saveSnapshot advice.Command = "etcdha snapshot save"
	showStatus   advice.Command = "etcdha status"
)

func verifyBackup(id string) advice.Command { return advice.Commandf("etcdha snapshot verify %s", id) }

// Hints that several reasons share.
var (
	daemonLogHint    = advice.Hintf("check the daemon's log (or its pod's log): %s", advice.Command("journalctl -u etcdha"))
	memberStatusHint = advice.Hintf("to see the cause, and what to do: %s", advice.MemberStatus)
)

// damageHint says how to inspect and replace a damaged backup. The damaged backup can be deleted only after a newer
// backup is verified.
func damageHint(id string) advice.Hint {
	replace := advice.Commandf("etcdha snapshot save && etcdha snapshot verify latest && etcdha snapshot delete %s", id)
	return advice.Hintf("to see what is wrong: %s\nif you have no intact copy, replace the backup: %s", verifyBackup(id), replace)
}

// Remedies holds advice for situations in which the default hints do not apply. There are three: an installer such as k3s
// runs etcd, a recovery is in progress, or the network is partitioned.
type Remedies struct {
	// Recover, if set, is shown instead of the default advice to run "etcdha recover". Callers append it to the start of
	// a sentence, so it must be worded to complete that sentence.
	Recover advice.Hint

	// Renew says how to renew a certificate.
	Renew advice.Hint

	// NearQuota says what to do about a database that is almost full.
	NearQuota advice.Hint

	// CutOff names the members that cannot reach the rest of the cluster. It is set only if the rest of the cluster is
	// known to still serve requests.
	CutOff string

	// StoreEnd is the argument to pass to "etcdha recover --at" to restore the newest state that the stores hold. It is
	// set after the cluster has lost data.
	StoreEnd string
}

// Outage describes why this host sees no quorum: either the host is cut off, or the cluster has lost quorum.
func (r Remedies) Outage() string {
	if r.CutOff != "" {
		return "the etcd of " + r.CutOff + " is cut off from the other members, which still serve"
	}
	return "quorum is lost"
}

// Quorum says what to do about [Remedies.Outage].
func (r Remedies) Quorum() advice.Hint {
	if r.CutOff != "" {
		return advice.Hintf("restore nothing: %s\n%s", installer.CheckPeers, installer.AskElsewhere)
	}
	return installer.QuorumHint(r.Recover.Or(installer.Recover))
}

// Lost returns the advice for a cluster that has lost data; see the type [Lost].
func (r Remedies) Lost() advice.Hint {
	hint := advice.Hintf("to recover the data before clients write anything new, %s", r.Recover.Or(installer.Recover))
	if r.Recover.IsZero() && r.StoreEnd != "" {
		hint = advice.Hintf("%s\nif its disks were reverted, as to a snapshot of the VMs: %s",
			hint, advice.Commandf("etcdha recover --at %s", r.StoreEnd))
	}
	return advice.Hintf("%s\nif the cluster was restored or created again on purpose: %s and then %s",
		hint, saveSnapshot, advice.Command("etcdha snapshot accept ID"))
}

func (j *judgement) testStoreHint() advice.Hint {
	return advice.Hintf("to test the store and its credentials from %s: %s", j.host(), checkDaemon)
}

func (j *judgement) testConnectionHint() advice.Hint {
	return advice.Hintf("to test the connection from %s: %s", j.host(), checkDaemon)
}

// KeyHint says what to do about [Observation.KeyErr].
var KeyHint = advice.Hintf("give the private key of one of the recipients; %s prints the recipient of a key",
	advice.Command("age-keygen -y FILE"))

// quorumFirstHint is the hint for a problem that follows from the loss of quorum.
var quorumFirstHint = advice.Prose("bring quorum back first")

// manualRunHint returns a hint with the command that runs a job manually; see [ByHand]. While quorum is lost, that
// command would block, so manualRunHint instead advises restoring quorum first.
func (j *judgement) manualRunHint(job jobname.Name) advice.Hint {
	if j.QuorumLost(j.now) {
		return quorumFirstHint
	}
	return ByHand(job)
}

// ByHand returns a hint that names the command for running a job manually while the daemon is running. The hint is a
// sentence fragment.
func ByHand(job jobname.Name) advice.Hint {
	switch job {
	case jobname.Prune:
		return advice.Hintf("run %s to prune now (add your store flags)", advice.Command("etcdha snapshot prune"))
	case jobname.Defrag:
		return advice.Hintf("run %s to defragment now (add your connection flags)", advice.Command("etcdha member defrag"))
	case jobname.Health:
		return advice.Hintf("run %s to check the members now (add your connection flags)", advice.MemberStatus)
	default:
		return advice.Hintf("to run the job now, add the daemon's --config to: %s", advice.Commandf("etcdha daemon --once %s", job))
	}
}

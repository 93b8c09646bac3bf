package status

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/status/jobname"
)

// Hint prepares a hint about the named cluster for display. If the user has named the configuration, or it has several
// clusters, the commands in the result select that cluster.
func (f *Fleet) Hint(cluster, hint string) string {
	if len(f.Clusters) < 2 && !f.Config.IsNamed {
		return hint
	}
	return advice.ForCluster(hint, f.Config.File, cluster, f.Config.IsNamed)
}

// Hints that several reasons share.
const (
	daemonLogHint    = "check the daemon's log (or its pod's log): journalctl -u etcdha"
	memberStatusHint = "to see the cause, and what to do: etcdha member status"
)

// damageHint says how to inspect and replace a damaged backup. The damaged backup can be deleted only after a newer
// backup is verified.
func damageHint(id string) string {
	return "to see what is wrong: etcdha snapshot verify " + id + "\n" +
		"if you have no intact copy, replace the backup: etcdha snapshot save && etcdha snapshot verify latest && etcdha snapshot delete " + id
}

// lines joins two hints with a newline. Either hint may be empty. A typical use is to append a suggested command to the
// hint that came with an error.
func lines(first, second string) string { return strings.TrimSpace(first + "\n" + second) }

// Remedies holds advice for situations in which the default hints do not apply. There are three: an installer such as k3s
// runs etcd, a recovery is in progress, or the network is partitioned.
type Remedies struct {
	// Recover, if set, is shown instead of the default advice to run "etcdha recover". Callers append it to the start of
	// a sentence, so it must be worded to complete that sentence.
	Recover string

	// Renew says how to renew a certificate.
	Renew string

	// NearQuota says what to do about a database that is almost full.
	NearQuota string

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
func (r Remedies) Quorum() string {
	if r.CutOff != "" {
		return "restore nothing: " + installer.CheckPeers + "\n" + installer.AskElsewhere
	}
	return installer.QuorumHint(cmp.Or(r.Recover, installer.Recover))
}

// Lost returns the advice for a cluster that has lost data; see the type [Lost].
func (r Remedies) Lost() string {
	hint := "to recover the data before clients write anything new, " + cmp.Or(r.Recover, installer.Recover)
	if r.Recover == "" && r.StoreEnd != "" {
		hint += "\nif its disks were reverted, as to a snapshot of the VMs: etcdha recover --at " + r.StoreEnd
	}
	return hint + "\nif the cluster was restored or created again on purpose: etcdha snapshot save, and then etcdha snapshot accept ID"
}

func (j *judgement) testStoreHint() string {
	return "to test the store and its credentials from " + j.host() + ": etcdha daemon check"
}

func (j *judgement) testConnectionHint() string {
	return "to test the connection from " + j.host() + ": etcdha daemon check"
}

// KeyHint says what to do about [Observation.KeyErr].
const KeyHint = "give the private key of one of the recipients; age-keygen -y FILE prints the recipient of a key"

// quorumFirstHint is the hint for a problem that follows from the loss of quorum.
const quorumFirstHint = "bring quorum back first"

// manualRunHint returns a hint with the command that runs a job manually; see [ByHand]. While quorum is lost, that
// command would block, so manualRunHint instead advises restoring quorum first.
func (j *judgement) manualRunHint(job jobname.Name) string {
	if j.QuorumLost(j.now) {
		return quorumFirstHint
	}
	return ByHand(job)
}

// ByHand returns a hint that names the command for running a job manually while the daemon is running. The hint is a
// sentence fragment.
func ByHand(job jobname.Name) string {
	return cmp.Or(job.Traits().ByHand, fmt.Sprintf("etcdha daemon --once %s, with the daemon's --config, runs the job now", job))
}

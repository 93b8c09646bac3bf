package status

import (
	"cmp"
	"strings"

	"github.com/etcdha/etcdha/internal/node/installer"
)

// Hints that several reasons share.
const (
	daemonLogHint      = "check the daemon's log (or its pod's log): journalctl -u etcdha"
	testStoreHint      = "to test the store and its credentials from this host: etcdha daemon check"
	testConnectionHint = "to test the connection from this host: etcdha daemon check"
	memberStatusHint   = "to see the cause, and what to do: etcdha member status"
)

// damageHint says how to inspect and replace a damaged backup. The damaged backup can be deleted only after a newer
// backup is verified.
func damageHint(id string) string {
	return "to see what is wrong: etcdha snapshot verify " + id + "\n" +
		"if you have no intact copy, replace the backup: etcdha snapshot save && etcdha snapshot verify latest && etcdha snapshot " +
		"delete " + id
}

// lines joins two hints with a newline. Either hint may be empty. Callers use it to add a command to the hint of an error.
func lines(first, second string) string { return strings.TrimSpace(first + "\n" + second) }

// Remedies holds advice that replaces the default hints. The advice differs if an installer such as k3s runs etcd,
// while a recovery is running, and during a network partition.
type Remedies struct {
	// Recover replaces the advice to run etcdha recover. It is worded as the end of a sentence.
	Recover string

	// Renew says how to renew a certificate.
	Renew string

	// NearQuota says what to do about a database that is almost full.
	NearQuota string

	// CutOff names the members that are cut off from the quorum. It is set only if the other members are known to serve.
	CutOff string

	// StoreEnd is the value for etcdha recover --at that selects the newest state in the stores. It is set after a loss of data.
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

// Lost says what to do about [Lost].
func (r Remedies) Lost() string {
	hint := "to recover the data before clients write anything new, " + cmp.Or(r.Recover, installer.Recover)
	if r.Recover == "" && r.StoreEnd != "" {
		hint += "\nif its disks were reverted, as to a snapshot of the VMs: etcdha recover --at " + r.StoreEnd
	}
	return hint + "\n" +
		"if the cluster was restored or created again on purpose: etcdha snapshot save, and then etcdha snapshot accept ID"
}

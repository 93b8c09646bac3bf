package status

import (
	"cmp"
	"strings"

	"github.com/etcdha/etcdha/internal/node/installer"
)

// Hints that several reasons share.
const (
	daemonLog    = "check the daemon's log (or its pod's log): journalctl -u etcdha"
	checkStore   = "to test the store and its credentials from this host: etcdha daemon check"
	checkMembers = "to test the connection from this host: etcdha daemon check"
	askMembers   = "to see the cause, and what to do: etcdha member status"
)

// damageHint says how to end the danger of a damaged backup. It can be deleted only after a newer one is proven.
func damageHint(id string) string {
	return "to see what is wrong: etcdha snapshot verify " + id + "\n" +
		"if you have no intact copy, replace the backup: etcdha snapshot save && etcdha snapshot verify latest && etcdha snapshot " +
		"delete " + id
}

// lines joins two hints. The hint of an error may be "", and often has no command.
func lines(first, second string) string { return strings.TrimSpace(first + "\n" + second) }

// Remedies replace the usual advice: where an installer such as k3s runs etcd, while a recovery runs, and in a partition.
type Remedies struct {
	Recover   string // in place of etcdha recover; the end of a sentence
	Renew     string // for a certificate
	NearQuota string // for a db that is almost full
	CutOff    string // the members without a quorum, if the others are known to serve
	StoreEnd  string // after a loss of data, the value of recover --at for the newest state in the stores
}

// Outage says what it means that this host sees no quorum.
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

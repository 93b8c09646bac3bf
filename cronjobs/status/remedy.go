package status

import (
	"cmp"

	"github.com/etcdha/etcdha/internal/installer"
)

// Remedies are those of an installer that runs etcd, such as k3s. They are empty for any other cluster.
type Remedies struct {
	Recover string // in place of etcdha recover; the end of a sentence
	Renew   string // for a certificate
}

// Quorum says what to do about the loss of quorum.
func (r Remedies) Quorum() string { return installer.QuorumHint(cmp.Or(r.Recover, installer.Recover)) }

// Lost says what to do about [Lost].
func (r Remedies) Lost() string {
	return "to bring the data back before anything is written, " + cmp.Or(r.Recover, installer.Recover) + "\n" +
		"if the cluster was restored or created again on purpose: etcdha snapshot save, and then etcdha snapshot accept ID"
}

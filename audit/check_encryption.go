package audit

import (
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
)

// judgeEncryption checks that the apiservers encrypt Secrets, which would otherwise be readable in every etcd backup.
//
// It can read the encryption configuration only on this host. That is enough, because all apiservers need the same configuration.
func judgeEncryption(o *observation, r *Result) {
	remedy := advice.Prose("https://kubernetes.io/docs/tasks/administer-cluster/encrypt-data/")
	servers := o.instancesOf(r, apiserverName)
	known := slices.ContainsFunc(servers, func(c component) bool { return c.encryption != "" })

	for _, c := range servers {
		switch value, _ := c.flag("encryption-provider-config"); {
		case value == "":
			r.warn(remedy, "kube-apiserver on %s stores Secrets as plain text", c.node)
		case c.encryption == identity:
			r.warn(remedy, "%s on %s leaves new Secrets unencrypted: it has no rule for Secrets, or its first provider is identity",
				value, c.node)
		case !known:
			r.needs("the encryption configuration %s on %s: run etcdha there, as root", value, c.node)
		}
	}
}

package audit

import "slices"

// judgeEncryption is a check of etcd: what is not encrypted there is readable in every backup. The files of other hosts
// cannot be read. All apiservers need the same configuration, so one file is enough.
func judgeEncryption(o *observation, r *Result) {
	const remedy = "https://kubernetes.io/docs/tasks/administer-cluster/encrypt-data/"
	servers := o.named(r, apiserverName)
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

package audit

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
)

const topicKeys = "keys"

var keyChecks = []Check{
	{ID: "encryption-keys", Topic: topicKeys, judge: judgeEncryptionKeys,
		Title: "the apiservers have the same encryption configuration",
		Why:   "If an apiserver is missing an encryption key, it cannot read the Secrets encrypted with that key."},
	{ID: "service-account-keys", Topic: topicKeys, judge: judgeAccountKeys,
		Title: "the apiservers accept the same service-account keys",
		Why:   "An apiserver returns 401 Unauthorized if it lacks the key that signed a Pod's token."},
	{ID: "ca-certificates", Topic: topicKeys, judge: judgeAuthorities,
		Title: "no control-plane CA expires within 180 days",
		Why: "When a CA expires, all certificates that it has signed become invalid. " +
			"kubeadm's CAs are valid for ten years, and nothing renews them."},
}

// groupServers groups apiservers by the result of value. It returns the largest group and the remaining groups. In a
// tie, the earlier group wins.
func groupServers(servers []server, value func(server) string) (usual []server, others [][]server) {
	for _, s := range servers {
		i := slices.IndexFunc(others, func(group []server) bool { return value(group[0]) == value(s) })
		if i < 0 {
			i = len(others)
			others = append(others, nil)
		}
		others[i] = append(others[i], s)
	}

	slices.SortStableFunc(others, func(a, b []server) int { return len(b) - len(a) })
	if len(others) == 0 {
		return nil, nil
	}
	return others[0], others[1:]
}

func hostsOf(servers []server) (hosts []string) {
	for _, s := range servers {
		hosts = append(hosts, s.host())
	}
	return hosts
}

// serversWithKeys returns the apiservers that have provided information about their keys. If any apiserver has not, it
// marks the check as not checked.
func (o *observation) serversWithKeys(r *Result, errOf func(keyring) error) (servers []server) {
	if o.lacks(r, kubernetes) {
		return nil
	}
	o.needsServers(r)

	all := slices.Clone(o.servers)
	for _, s := range o.unlisted {
		// This apiserver is missing from the Service, but has presented a certificate. It is therefore running, although
		// not ready.
		if s.cert != nil {
			all = append(all, s)
		}
	}

	for _, s := range all {
		if err := errOf(s.keys); err != nil {
			r.needs("information about the keys of the apiserver at %s: %v", s.label(), err)
		} else {
			servers = append(servers, s)
		}
	}
	return servers
}

// encryptionHashSince is the first Kubernetes version whose metrics include the hash of the encryption configuration.
const encryptionHashSince = "1.34.0"

// hidesEncryption reports whether an apiserver may be too old to publish the hash of its encryption configuration.
func (s server) hidesEncryption() bool {
	v := parseVersion(s.version)
	return s.keys.encryption == "" && (v == nil || v.LessThan(*parseVersion(encryptionHashSince)))
}

func judgeEncryptionKeys(o *observation, r *Result) {
	servers := o.serversWithKeys(r, func(k keyring) error { return k.encryptionErr })

	fails := func(s server) string { return strings.Join(s.keys.unreadable, ", ") }
	value := func(s server) string { return s.keys.encryption }
	if slices.ContainsFunc(servers, server.hidesEncryption) {
		// Older apiservers do not publish the hash of their encryption configuration. Compare the resource types that they
		// fail to decrypt instead.
		value = fails
	}

	usual, others := groupServers(servers, value)
	if len(others) == 1 && len(others[0]) == len(usual) && fails(others[0][0]) == "" {
		// The two groups have the same size. Treat the group without decryption failures as the correct one.
		usual, others[0] = others[0], usual
	}

	for _, own := range others {
		theirs := strings.Join(hostsOf(usual), ", ")
		hosts := strings.Join(hostsOf(own), ", ")
		remedy := advice.Hintf("collect the keys from all hosts in one --encryption-provider-config file. Put the keys from %s first. "+
			"Copy the file to every host, then restart the kube-apiservers one at a time", usual[0].host())

		if failed := fails(own[0]); failed != "" {
			r.down(remedy, "the apiserver on %s cannot decrypt %s: its encryption configuration differs from the one on %s", hosts,
				failed, theirs).on(hostsOf(own)...)
		} else {
			r.warn(remedy, "the apiservers on %s and on %s have different encryption configurations: they may be unable to read each other's data",
				hosts, theirs).on(hostsOf(own)...)
		}
	}
}

func judgeAccountKeys(o *observation, r *Result) {
	servers := o.serversWithKeys(r, func(k keyring) error { return k.accountsErr })
	usual, others := groupServers(servers, func(s server) string { return strings.Join(s.keys.accounts, " ") })

	for _, own := range others {
		theirs := strings.Join(hostsOf(usual), ", ")
		hosts := strings.Join(hostsOf(own), ", ")
		remedy := advice.Hintf("copy the files named by --service-account-key-file and --service-account-signing-key-file from %s to %s "+
			"(with kubeadm: sa.pub and sa.key in /etc/kubernetes/pki). Then restart kube-apiserver and kube-controller-manager there",
			usual[0].host(), hosts)

		if slices.ContainsFunc(own[0].keys.accounts, func(id string) bool { return slices.Contains(usual[0].keys.accounts, id) }) {
			r.warn(remedy, "the apiservers on %s and on %s share only some service-account keys: some tokens may get 401 Unauthorized. "+
				"The keys should differ only during a key rotation", hosts, theirs).on(hostsOf(own)...)
		} else {
			r.down(remedy,
				"the apiservers on %s and on %s have different service-account keys: they reject each other's tokens with 401 Unauthorized",
				hosts, theirs).on(hostsOf(own)...)
		}
	}
}

package audit

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
)

// keyFlags lists the flags for the key and CA files that a restored cluster needs.
var keyFlags = []string{
	"client-ca-file", "requestheader-client-ca-file", "etcd-cafile", "root-ca-file", "cluster-signing-cert-file", "cluster-signing-key-file",
	"service-account-key-file", "service-account-signing-key-file", "service-account-private-key-file", "encryption-provider-config",
}

// keyFiles returns the host paths of the files that c names in its [keyFlags].
func (c component) keyFiles() (files []string) {
	for _, flag := range keyFlags {
		for _, name := range c.values(flag) {
			onHost, _ := c.mounts.OnHost(name)
			files = append(files, cmp.Or(onHost, name))
		}
	}
	return files
}

func judgeKeys(o *observation, r *Result) {
	c := o.cluster(o.stores)
	for _, reason := range status.JudgeEncryption(*c) {
		r.fail(reason.Hint, "%s", reason.Text)
	}

	judgeKeptFiles(o, r)

	if stage := c.Encryption(); stage.Verdict == string(snapshot.NotComparable) {
		r.needs("your confirmation: pass --skip %s=WHERE if you have copies of all the keys that a replacement host needs: %s", r.ID,
			stage.Detail)
	}
}

// judgeKeptFiles checks that the key files of the control plane are included in a backup that is stored outside this host.
// The operator may instead keep copies of these files elsewhere. The audit cannot see such copies, so the operator has to
// confirm that they exist.
func judgeKeptFiles(o *observation, r *Result) {
	if slices.ContainsFunc(o.stores, func(s store) bool { return s.hasKeys && !s.directory }) {
		return
	}

	if i := o.installer; o.isManaged() && len(i.Keep) > 0 {
		r.needs("a backup outside of this host that includes %s (on this host: %s). "+
			"If you have copies elsewhere, pass --skip %s=WHERE", strings.Join(i.Keep, ", "), saveEncrypted, r.ID)
		return
	}

	var files []string
	for _, c := range o.components {
		if c.name != apiserverName && c.name != controllerName {
			continue
		}
		files = append(files, c.keyFiles()...)
	}
	if len(files) == 0 {
		o.instancesOf(r, apiserverName)
		r.needs("the %s command line, to locate its key files", apiserverName)
		return
	}

	slices.Sort(files)
	files = slices.Compact(files)
	list := strings.Join(files, ", ")

	mayHaveCopy := slices.ContainsFunc(o.stores, func(s store) bool { return s.hasFiles && !s.directory })
	if hosts := o.controlPlaneHosts(); len(hosts) == 1 && !mayHaveCopy {
		remedy := advice.Hintf("on this host: %s\n"+
			"the daemon's encrypted backups include these files too. If it cannot read a file, run: %s\n"+
			"if you have copies elsewhere, skip this check and name their location: --skip %s=WHERE",
			saveEncrypted+" --store s3://BUCKET/PREFIX", advice.Command("etcdha init"), r.ID)
		r.warn(remedy, "%s has the only known copy of the CA private keys and of these files: %s", hosts[0], list)
		return
	}

	r.needs("a backup outside of this host with the private key of each CA and these files: %s (to take one: %s). "+
		"If you have copies elsewhere, pass --skip %s=WHERE", list, saveEncrypted, r.ID)
}

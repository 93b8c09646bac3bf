//go:build linux

package nodes

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A form is a way in which a public guide sets up a cluster; see testdata/forms. An archive has the files of the first members, those of
// a package on every host, and these parts, which are all optional:
//
//	members       how many members there are at first; the default is 1
//	grows         the flags of etcdctl member add, if the guide starts one member at a time
//	new-host      how the operator names a new host; the default is @NAME
//	unit          the name of the unit; the default is etcd. If it is empty, setup starts etcd.
//	extra-args    for the static pod that kubeadm writes
//	data          the directories that a disaster removes; the default is /var/lib/etcd
//	package       a script for every host
//	certificates  a script for every host, if etcdha cannot reach the key of the CA
//	setup         a script for each of the first members, before etcd starts
//	started       a script for the first host, after etcd has started
//	flags         for each command that connects to etcd
//	member-flags  for each etcdha member command
//	add-prints    a text that etcdha member add has to print
//	store         the directory for the backups; the default is /var/backups/etcd
//	sudo          if it is not empty, the operator logs in as a user with sudo
//	check         a script for each new host
//
// @NAME, @ADDRESS and @NUMBER stand for the name of a host, its address, and the last number of that. @STATE is "new" on the first
// host, and "existing" on the others. @ALL(TEXT) is a list with TEXT for each member.
type form struct {
	*cluster
	name    string
	version string // of etcd, such as 3.7
	parts   map[string]string
	members []*node
}

func newForm(t *testing.T, name string) *form {
	parts := map[string]string{"members": "1", "unit": "etcd", "data": "/var/lib/etcd", "store": "/var/backups/etcd", "new-host": "@NAME"}
	return &form{cluster: newLab(t), name: name, version: "3.7", parts: parts}
}

func readForm(t *testing.T, name string) *form {
	archive, err := txtar.ParseFile(filepath.Join("testdata/forms", name+".txtar"))
	expect.NoError(t, err)

	f := newForm(t, name)
	for _, file := range archive.Files {
		f.parts[file.Name] = string(file.Data)
	}
	return f
}

// ipv6Prefix and the last number of its IPv4 address give the IPv6 address of a host, if its form has one (RFC 3849).
const ipv6Prefix = "2001:db8::"

func lastNumber(n *node) string { return path.Ext(n.address)[1:] }

var forAllMembers = regexp.MustCompile(`@ALL\((.*?)\)`)

// expand replaces the placeholders in a text for a host.
func (f *form) expand(n *node, text string) string {
	text = forAllMembers.ReplaceAllStringFunc(text, func(list string) string {
		var items []string
		for _, member := range f.members {
			items = append(items, f.expand(member, forAllMembers.FindStringSubmatch(list)[1]))
		}
		return strings.Join(items, ",")
	})

	state := "existing"
	if n == f.nodes[0] {
		state = "new"
	}
	return strings.NewReplacer("@NAME", n.name, "@ADDRESS", n.address, "@NUMBER", lastNumber(n), "@STATE", state).Replace(text)
}

func (f *form) part(n *node, name string) string { return f.expand(n, f.parts[name]) }

// line returns a part of one line, without its newline.
func (f *form) line(n *node, name string) string { return strings.TrimSpace(f.part(n, name)) }

// write writes the files whose names have a prefix.
func (f *form) write(n *node, prefix string) {
	for name := range f.parts {
		if file, isFile := strings.CutPrefix(f.expand(n, name), prefix+"/"); isFile {
			n.write("/"+file, f.part(n, name))
			n.must("chmod 644 /" + file + "; chmod a+rx " + path.Dir("/"+file))
		}
	}
}

// certificates defines the function issue CERT KEY [MORE NAMES], and copies the CA to /root/ca. The first host makes that CA, and a
// certificate for [form.etcdctl].
const certificates = `key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900'
issue() {
  openssl req -x509 $key -CA /share/ca/ca.pem -CAkey /share/ca/ca-key.pem -keyout $2 -out $1 -subj /O=etcd \
    -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=${usages:-serverAuth,clientAuth} \
    -addext subjectAltName=IP:127.0.0.1,IP:@ADDRESS${3:+,$3}
}
if mkdir /share/ca; then
  openssl req -x509 $key -keyout /share/ca/ca-key.pem -out /share/ca/ca.pem -subj /CN=ca
  issue /share/client.pem /share/client-key.pem
fi
cp -r /share/ca /root
`

// probes are the scripts with which the tests observe the member of a host. They do not rely on etcdha.
var probes = map[string]string{
	// own-unit prints the name of etcd's unit.
	"own-unit": `ls /etc/systemd/system/multi-user.target.wants | grep etcd | grep -v etcdha || echo etcd`,

	// start-record prints the settings that etcd has logged at its last start, as JSON.
	"start-record": `exec 2>/dev/null
{ journalctl -u $(own-unit) -o cat; cat /dev/null $(ls -tr /var/log/etcd/*.log /var/log/pods/*etcd*/etcd/*.log); } |
  grep 'starting an etcd server' | tail -1 | grep -o '{.*'`,

	// own-url prints the first client URL of the member.
	"own-url": `start-record | grep -oP '"advertise-client-urls":\["\K[^"]*'`,

	// own-etcdctl runs etcdctl with that URL.
	"own-etcdctl": `url=${url:-$(own-url)} &&
etcdctl --endpoints=$url --cacert=/share/ca/ca.pem --cert=/share/client.pem --key=/share/client-key.pem \
  --dial-timeout=30s --command-timeout=30s "$@"`,
}

// bootHost boots the next host, which has no member yet.
func (f *form) bootHost() *node { return f.prepare(f.nextHost()) }

func (f *form) nextHost() *node { return f.node(fmt.Sprint("w", len(f.nodes)+1)) }

// prepare boots a host, and gives it what every host of the form has.
func (f *form) prepare(n *node) *node {
	n.powerOn()
	for name, script := range probes {
		n.write("/usr/local/bin/"+name, "#!/bin/sh\n"+script+"\n")
		n.must("chmod +x /usr/local/bin/" + name)
	}

	if f.hasStaticPods() {
		n.runKubeletAlone()
		n.must(f.part(n, "package"))
		return n
	}

	n.must("systemctl disable --now kubelet containerd; cp /usr/bin/etcd /var/tmp; rm -r /etc/kubernetes /usr/bin/etcd /usr/local/bin/etcd")
	f.write(n, "package:")
	n.must("systemctl daemon-reload\n" + f.part(n, "package"))
	if script := f.parts["certificates"]; script != "" {
		n.must(f.expand(n, certificates+script) + "rm -r /root/ca")
	}
	if f.parts["sudo"] != "" {
		n.allowOnlySudo()
	}
	return n
}

// startMembers sets up the cluster as its guide does.
func (f *form) startMembers() {
	for range f.number(f.parts["members"]) {
		f.members = append(f.members, f.nextHost())
	}

	all, first := f.members, f.members[0]
	grows := f.parts["grows"] != ""
	for i, n := range all {
		f.prepare(n)
		if grows {
			f.members = all[:i+1]
		}
		if grows && n != first {
			first.eventually("own-etcdctl member add " + n.name + " " + f.line(n, "grows"))
		}
		f.startEtcd(n)
	}

	if strings.Contains(f.parts["grows"], "--learner") {
		f.finishJoin(all[len(all)-1])
	}
	for _, n := range all {
		n.eventually("own-etcdctl endpoint health")
	}
	first.must(f.part(first, "started"))
}

// finishJoin types commands on the host of a learner, which itself answers almost no request. The last command promotes it.
func (f *form) finishJoin(n *node) {
	first := f.members[0]
	first.eventually("etcdha member status | grep 'has caught up'")

	n.prints("etcdha member status", 0, first.name, "is still a learner")
	n.prints("etcdha member list", 0, first.name, n.name)
	n.prints("etcdha snapshot save /var/tmp/from-learner.db", 0)
	n.prints("etcdha member remove "+n.name+" --dry-run", 0, "remove "+n.name)
	n.prints("etcdha member promote "+n.name, 0, "2 voters, 2 healthy")
}

// hasStaticPods reports whether kubeadm writes the members of the form.
func (f *form) hasStaticPods() bool { return strings.HasPrefix(f.name, "kubeadm") }

func (f *form) startEtcd(n *node) {
	if f.hasStaticPods() {
		f.startStaticPod(n)
		return
	}

	f.write(n, "")
	n.must(f.expand(n, certificates+f.parts["setup"]))
	if unit := f.line(n, "unit"); unit != "" {
		n.must("systemctl daemon-reload; systemctl enable --now --no-block " + unit)
	}
}

// startStaticPod lets kubeadm write the certificates and the manifest. Only the first host keeps the key of the CA.
func (f *form) startStaticPod(n *node) {
	first, args := f.members[0], f.line(n, "extra-args")
	phases := []string{"certs etcd-ca", "certs etcd-server", "certs etcd-peer", "certs etcd-healthcheck-client", "etcd local"}
	if n == first {
		n.kubeadmPhases(args, phases...)
		n.must("cd " + etcdPKI + "; install -D ca.crt /share/ca/ca.pem; cp peer.crt /share/client.pem; cp peer.key /share/client-key.pem")
		return
	}

	n.must(fmt.Sprintf(`mkdir -p %s; scp "%s:%[1]s/ca.*" %[1]s`, etcdPKI, first.name))
	n.kubeadmPhases(args, phases...)
	n.must("rm " + etcdPKI + "/ca.key")
}

// etcdctl runs a command of etcdctl at the member of a host, and returns its output.
func (f *form) etcdctl(n *node, command string) string {
	f.t.Helper()
	return n.must("set -o pipefail; own-etcdctl " + f.userFlag() + " " + command)
}

func (f *form) userFlag() string {
	return regexp.MustCompile(`--user=\S+`).FindString(f.parts["flags"])
}

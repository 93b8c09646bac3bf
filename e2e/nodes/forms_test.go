//go:build linux

package nodes

import (
	"encoding/json"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
)

func TestThreeFormsOfAMember(t *testing.T) { playForms(t, "3.7", "centos", "sample", "hard-way") }

func TestFormsOfEtcd37(t *testing.T) {
	playForms(t, "3.7", "loopback", "cfssl", "debian", "playbook", "pigsty", "kubeadm")
}

func TestFormsOfEtcd35(t *testing.T) {
	playForms(t, "3.5", "hard-way", "loopback", "cfssl", "debian", "centos", "playbook", "sample", "pigsty", "kubeadm")
}

// A form is a way in which a public guide sets up a member; see testdata/forms. An archive has the files of the first host, those of
// a package on every host, and these parts, which are all optional:
//
//	package  a script for every host
//	setup    a script for the first host, before etcd starts
//	started  a script for the first host, after etcd has started
//	flags    for each command
//	check    a script for each new host
type form struct {
	*cluster
	name  string
	parts map[string]string
}

// Each form gets a member, two settings, new certificates, and a member in place of the second one.
func playForms(t *testing.T, version string, names ...string) {
	t.Parallel()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := readForm(t, name)
			w1, w2, w3 := f.bootHost("w1"), f.bootHost("w2"), f.bootHost("w3")
			f.startFirst(w1)
			run := func(line string, code int) string {
				return w1.prints("etcdha member "+line+" --ssh "+strings.TrimSpace(f.part(w1, "flags")), code)
			}
			if name == "debian" || name == "loopback" {
				lines := regexp.MustCompile(`(?m)etcdha member (update|restart) .*`).FindAllString(run("add w2", 11), -1)
				w1.must(strings.Join(lines, "\n"))
			}
			run("add w2", 0)
			f.isCopy(w2, w1)

			run("restart --set quota-backend-bytes=3000000000 --set auto-compaction-retention=2h", 0)
			want := map[string]any{"quota-backend-bytes": 3e9, "auto-compaction-retention": "2h0m0s", "etcd-version": version}
			got := w2.effectiveSettings()
			got["etcd-version"] = got["etcd-version"].(string)[:len(version)]
			for key := range want {
				if got[key] != want[key] {
					t.Errorf("%s is %v, want %v", key, got[key], want[key])
				}
			}
			if strings.Contains(w1.must("etcdha member list "+f.part(w1, "flags")), "https:") {
				run("restart --renew-certificates", 0)
			}
			run("replace w2 w3", 0)
			f.isCopy(w3, w1)
			w2.must(`test -z "$(pgrep -x etcd)"`)
		})
	}
}

func readForm(t *testing.T, name string) *form {
	archive, err := txtar.ParseFile(filepath.Join("testdata/forms", name+".txtar"))
	check(t, err)
	f := &form{cluster: newLab(t), name: name, parts: make(map[string]string)}
	for _, file := range archive.Files {
		f.parts[file.Name] = string(file.Data)
	}
	return f
}

func lastNumber(n *node) string { return path.Ext(n.address)[1:] }

func (f *form) part(n *node, name string) string {
	return strings.NewReplacer("@NAME", n.name, "@ADDRESS", n.address, "@NUMBER", lastNumber(n)).Replace(f.parts[name])
}

// write writes the files whose names have a prefix.
func (f *form) write(n *node, prefix string) {
	for name := range f.parts {
		if file, isFile := strings.CutPrefix(name, prefix+"/"); isFile {
			n.write("/"+file, f.part(n, name))
			n.must("chmod 644 /" + file + "; chmod a+rx " + path.Dir("/"+file))
		}
	}
}

func (f *form) bootHost(name string) *node {
	n := f.boot(name)
	if f.name == "kubeadm" {
		n.runKubeletAlone()
		return n
	}
	n.must("systemctl disable --now kubelet containerd; cp /usr/bin/etcd /var/tmp; rm -r /etc/kubernetes /usr/bin/etcd /usr/local/bin/etcd")
	f.write(n, "package:")
	n.must("systemctl daemon-reload\n" + f.part(n, "package"))
	return n
}

// certificates makes a CA, and defines the function issue CERT KEY [MORE NAMES].
const certificates = `key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900'
mkdir ca; openssl req -x509 $key -keyout ca/ca-key.pem -out ca/ca.pem -subj /CN=ca
issue() {
  openssl req -x509 $key -CA /root/ca/ca.pem -CAkey /root/ca/ca-key.pem -keyout $2 -out $1 -subj /O=etcd -addext basicConstraints=CA:FALSE \
    -addext extendedKeyUsage=serverAuth,clientAuth -addext subjectAltName=IP:127.0.0.1,IP:$address${3:+,$3}
}
`

func (f *form) startFirst(n *node) {
	if f.name == "kubeadm" {
		n.kubeadmPhases("", "certs etcd-ca", "certs etcd-server", "certs etcd-peer", "certs etcd-healthcheck-client", "etcd local")
	} else {
		f.write(n, "")
		n.must("address=" + n.address + "\n" + certificates + f.part(n, "setup") + "systemctl daemon-reload; systemctl enable --now etcd")
	}
	n.eventually("etcdha endpoint health " + regexp.MustCompile(`--user=\S+`).ReplaceAllString(f.part(n, "flags"), ""))
	n.must(f.part(n, "started"))
}

// effectiveSettings returns what etcd has logged at its last start, without what belongs to its host or to its first start.
func (n *node) effectiveSettings() (settings map[string]any) {
	n.t.Helper()
	const logs = `{ journalctl -u etcd -o cat; cat /dev/null $(ls -tr /var/log/etcd/*.log /var/log/pods/*etcd*/etcd/*.log); } 2>/dev/null`
	record := n.must(logs + ` | grep 'starting an etcd server' | tail -1 | grep -o '{.*'`)
	record = regexp.MustCompile(`\.`+lastNumber(n)+`:|\b(`+n.name+`|controller)\b`).ReplaceAllString(record, "HOST")
	check(n.t, json.Unmarshal([]byte(record), &settings))
	for _, key := range []string{"ts", "initial-cluster", "initial-cluster-state", "initial-cluster-token", "member-initialized"} {
		delete(settings, key)
	}
	return settings
}

// isCopy compares the settings, the user, and the owners and modes of the files.
func (f *form) isCopy(n, model *node) {
	f.t.Helper()
	if diff := cmp.Diff(model.effectiveSettings(), n.effectiveSettings()); diff != "" {
		f.t.Errorf("the settings differ (-%s +%s):\n%s", model.name, n.name, diff)
	}
	line := "ps -o user= -C etcd"
	for name := range f.parts {
		if strings.HasPrefix(name, "/") && !strings.HasPrefix(name, "/usr/lib") {
			line += "; stat -c '%n %U:%G %a' " + name
		}
	}
	if want, got := model.must(line), n.must(line); got != want {
		f.t.Errorf("%s has\n%s\nwant\n%s", n.name, got, want)
	}
	n.must(f.part(n, "check"))
}

// A new host has a firewall, cannot run etcd, and has a unit of its own with a small quota. None of that costs the cluster a write.
func TestFaultsOfANewHost(t *testing.T) {
	t.Parallel()
	f := readForm(t, "pigsty")
	w1, w2 := f.bootHost("w1"), f.bootHost("w2")
	f.startFirst(w1)
	const add, firewall = "etcdha member add w2 --ssh", " pref 1 iif eth0 ipproto tcp dport 2380 prohibit"

	w2.must("ip rule add pref 2 lookup local; ip rule del pref 0; ip rule add" + firewall)
	w1.prints(add, 11, "cannot connect to http://"+w2.address+":2380", "firewall")
	w2.must("ip rule del" + firewall)

	w2.write(etcdUnitFile+".d/site.conf", "[Service]\nReadOnlyPaths=/data\n")
	w1.prints(add, 1, "read-only file system", "the learner is removed")
	w1.lists(memberNames, "w1")
	w2.must("test ! -e " + etcdUnitFile + "; test ! -e /etc/etcd/etcd.conf; ! systemctl is-active etcd")
	if status := w1.must("etcdha member status"); strings.Contains(status, "not finished") {
		t.Errorf("work is left:\n%s", status)
	}

	w2.must("rm " + etcdUnitFile + ".d/site.conf")
	w1.must(`for i in 1 2 3 4; do head -c 1000000 /dev/zero | tr '\0' x | etcdctl put large$i; done`)
	f.write(w2, "")
	w2.must("sed -i s/0.0.0.0:2379/127.0.0.1:2379/ /etc/etcd/etcd.conf; echo 'quota-backend-bytes: 2000000' >>/etc/etcd/etcd.conf")
	w1.prints(add, 11, "would not listen at "+w2.address)
	w2.must("sed -i s/127.0.0.1:2379/0.0.0.0:2379/ /etc/etcd/etcd.conf")
	w1.prints(add, 0, "set --quota-backend-bytes=", "2 voters, 2 healthy")
	w1.must(`etcdctl put a b; test -z "$(etcdctl alarm list)"`)
	w2.must("systemctl show etcd --property=TimeoutStartUSec | grep infinity")
}

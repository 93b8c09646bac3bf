//go:build linux

package nodes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

const (
	apiserverFile = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	etcdFile      = "/etc/kubernetes/manifests/etcd.yaml"
	stackedServer = "https://127.0.0.1:2379"
	firstExternal = "https://192.0.2.11:2379"
	// patiently gives an apiserver more than the default time to restart, because other stories use the cores, too.
	patiently = " --timeout=8m"
)

// A control plane moves from stacked to external etcd and back, by the lines of external-etcd.md, while a client writes. Two nodes and one
// host for etcd are the fewest that do so without an outage.
func TestStackedToExternalAndBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, lab.Kubeadm{Init: "patches: null", Join: "patches: null"}) // kubeadm upgrade diff takes no patches
	m := &move{cluster: c, planes: []*node{c.node("cp1"), c.node("cp2")}, external: c.boot("w1")}
	m.external.must("systemctl disable --now kubelet; rm -r /etc/kubernetes") // a host without Kubernetes
	m.writer = c.startWriter(m.planes[0])
	m.toExternal()
	m.toStacked()
	m.writer.stop(m.planes...)

	cp1 := m.planes[0]
	before := cp1.read(apiserverFile)
	refused := cp1.run("etcdha apiserver rollback --endpoints=" + stackedServer)
	if refused.code != 11 {
		t.Errorf("a rollback to the removed member has the exit code %d, want 11: %+v", refused.code, refused)
	}
	expect.Contains(t, refused.stderr, firstExternal)
	expect.Equal(t, "manifest after a refused rollback", cp1.read(apiserverFile), before)
}

// A move is a cluster whose etcd changes its hosts.
type move struct {
	*cluster
	planes   []*node // the control-plane nodes
	external *node   // the page's etcd1
	writer   *writer
}

// lines returns the commands of a step, for one external host.
func (m *move) lines(heading string) string {
	m.t.Helper()
	oneHost := strings.NewReplacer("etcd1", m.external.name, " etcd2 etcd3", "",
		",https://192.0.2.12:2379,https://192.0.2.13:2379", "", "apiserver rewire", "apiserver rewire"+patiently)
	return oneHost.Replace(blocks(m.t, "external-etcd.md", heading)[0])
}

// on runs a step on one node after the other. If it has kubeadm upgrade diff, that must show no difference.
func (m *move) on(heading string, nodes ...*node) {
	m.t.Helper()
	for _, n := range nodes {
		if out := n.must(m.lines(heading)); strings.Contains(out, "+++ new manifest") {
			m.t.Errorf("kubeadm would write another manifest on %s:\n%s", n.name, out)
		}
	}
}

func (m *move) toExternal() {
	t, cp1 := m.t, m.planes[0]
	cp1.must(m.lines("1. Add the new members"))
	m.external.must("test ! -e /etc/kubernetes/pki/etcd/ca.key")
	if r := cp1.run(m.lines("3. Tell kubeadm")); r.code != 11 ||
		!strings.Contains(r.stderr, "is still using etcd on this host") {
		t.Errorf("kubeadm was told before the apiservers were changed: %+v", r)
	}
	m.on("2. Change the apiservers", m.planes...)
	cp1.must("etcdha apiserver kubeadm --topology external --dry-run")
	if diff := cp1.must("kubeadm upgrade diff"); !strings.Contains(diff, "+    - --etcd-servers="+stackedServer) {
		t.Errorf("kubeadm was not told yet, and does not want its stacked etcd back:\n%s", diff)
	}
	cp1.must(m.lines("3. Tell kubeadm"))
	m.on("4. Remove the old members", m.planes...)

	cp1.lists(memberNames, m.external.name)
	for _, n := range m.planes {
		n.usesServers("external", firstExternal)
		n.must("test ! -e " + etcdFile + "; test ! -e /var/lib/etcd/member")
	}
	m.until("the audit finds the external etcd without flags", func() error {
		return cp1.run(
			`etcdha audit --only=etcd-members -w json > audit.json; cat audit.json; grep -q 'external etcd.*"verdict":"ok"' audit.json`).err()
	})
	m.writer.mayPause.Store(true) // the only member restarts
	defer m.writer.mayPause.Store(false)
	const clientCert = "/etc/kubernetes/pki/apiserver-etcd-client.crt"
	old := cp1.read(clientCert)
	if out := cp1.must(blocks(t, "certificates.md", "Renew etcd's certificates")[0]); cp1.read(clientCert) == old {
		t.Errorf("%s was not renewed: %s", clientCert, out)
	}
}

func (m *move) toStacked() {
	t, cp1 := m.t, m.planes[0]
	manual.Shows(t, "docs/external-etcd.md", "etcdha apiserver kubeadm", cp1.must(m.lines("1. Tell kubeadm first")))
	m.on("2. Add a member on each node", m.planes...)

	// The last step is run too early. It says what to run, and waits for the apiservers.
	m.external.must("touch removal.log")
	removal := m.external.start("set -e; exec 2>removal.log\n" + m.lines("4. Remove the external members"))
	m.until("the removal says what to run on each node", func() error {
		return m.external.run(
			"cat removal.log; grep 'apiserver rewire .*# on cp1' removal.log && grep 'apiserver rewire .*# on cp2' removal.log").err()
	})
	for _, n := range m.planes {
		cp1.lists(memberNames, "cp1", "cp2", m.external.name)
		m.on("3. Change the apiservers back", n)
	}
	if err := removal.wait().err(); err != nil {
		t.Fatalf("%v%s", err, m.external.read("removal.log"))
	}

	cp1.lists(memberNames, "cp1", "cp2")
	state := m.external.run("systemctl is-active etcd; systemctl is-enabled etcd").stdout
	if strings.HasPrefix(state, "activ") || !strings.Contains(state, "disabled") {
		t.Errorf("the unit of the external etcd is %s", state)
	}
	for _, n := range m.planes {
		n.usesServers("stacked", stackedServer)
		n.hasKubeadmsEtcd()
	}
}

// hasKubeadmsEtcd checks that kubeadm upgrade would write the manifest of etcd as it is, except for the members that it has joined.
func (n *node) hasKubeadmsEtcd() {
	n.t.Helper()
	n.must(`mkdir again; KUBEADM_INIT_DRYRUN_DIR=$PWD/again kubeadm init phase etcd local --config /etc/kubernetes/kubeadm.yaml --dry-run
		diff -I --initial-cluster= "$(find again -name etcd.yaml)" ` + etcdFile)
	n.runsWith("etcd", "--election-timeout=3000", "--initial-cluster-state=existing")
}

// usesServers checks the list of the running apiserver, and what apiserver show prints.
func (n *node) usesServers(topology, list string) {
	n.t.Helper()
	n.runsWith("kube-apiserver", "--etcd-servers="+list)
	type file struct {
		File, Form, Flag, Topology string
		Servers                    []string
	}
	var shown file
	expect.NoError(n.t, json.Unmarshal([]byte(n.must("etcdha apiserver show -w json")), &shown))
	if diff := cmp.Diff(file{apiserverFile, "static-pod", "--etcd-servers", topology, strings.Split(list, ",")}, shown); diff != "" {
		n.t.Errorf("apiserver show on %s (-want +got):\n%s", n.name, diff)
	}
}

// runsWith checks that one process of a program runs, and that it has these flags.
func (n *node) runsWith(program string, flags ...string) {
	n.t.Helper()
	processes := n.must("pgrep -ax " + program)
	for _, flag := range flags {
		if strings.Count(processes, "\n") != 1 || !slices.Contains(strings.Fields(processes), flag) {
			n.t.Errorf("%s does not run one %s with %s:\n%s", n.name, program, flag, processes)
		}
	}
}

// memberNames prints the names of the members of etcd.
const memberNames = "etcdha member list | cut -d , -f 3"

// lists waits until a line prints these words, in any order.
func (n *node) lists(line string, want ...string) {
	n.t.Helper()
	n.cluster.until(fmt.Sprint(line, " prints ", want), func() error {
		r := n.run(line)
		if got := slices.Sorted(slices.Values(strings.Fields(r.stdout))); !slices.Equal(got, want) {
			return fmt.Errorf("it prints %v %s", got, r.stderr)
		}
		return nil
	})
}

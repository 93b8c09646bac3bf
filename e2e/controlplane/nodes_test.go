//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A control plane grows from one node to three, and shrinks again, by the lines of docs/control-plane-nodes.md. Then the
// certificates of the last node run out, and in the end the node is lost. docs/disasters.md has the way out.
func TestFromOneNodeToThreeAndBack(t *testing.T) {
	t.Parallel()
	g := newGrowing(t)
	cp1 := g.cps[0]
	g.follow(t, "An address for all of them")
	if config := g.clusterConfig(t); !strings.Contains(config, "controlPlaneEndpoint: "+g.lb.address+":6443\n") {
		t.Errorf("kubeadm's configuration in the cluster:\n%s", config)
	}
	g.follow(t, "Add two nodes")
	g.consistsOf(t, "cp1", "cp2", "cp3")
	g.nodes["cp3"].stop()
	g.nodes["cp3"] = nil
	g.follow(t, "Remove a lost node")
	g.consistsOf(t, "cp1", "cp2")
	g.known = strings.NewReplacer("cp3", "cp2")
	g.follow(t, "Remove a node")
	g.consistsOf(t, "cp1")

	cp1.must("sh", "-c", "echo 'certificateValidityPeriod: 1s' >> "+kubeadmConfig)
	cp1.must(tool("kubernetes/kubeadm"), "certs", "renew", "all", "--config="+kubeadmConfig)
	cp1.ends(unix.SIGTERM, "etcd", "kube-apiserver")
	wait.Until(t, "etcd refuses its clients", func(context.Context) error {
		return contains(cp1.run(tool("etcdha"), "endpoint", "health").stderr, "expired")
	})
	g.recover(t, cp1, "Certificates that ran out")
	g.consistsOf(t, "cp1")

	g.creates(t, "kept")
	key, err := age.GenerateX25519Identity()
	check(t, err)
	store := t.TempDir()
	id := backupID.FindString(cp1.etcdha("snapshot", "save", "--store="+store, "--encrypt-to="+key.Recipient().String(), "--with-files=kubeadm").stdout)
	cp1.stop()
	cp2 := g.nodes["cp2"]
	cp2.write("/etc/kubernetes/key.txt", key.String()+"\n")
	g.settings[""] = "export ETCDHA_IDENTITY=/etc/kubernetes/key.txt\n"
	g.balance(cp2.etcdha("loadbalancer", "--render=haproxy", "--server="+cp2.address).stdout)
	g.recover(t, cp2, "All control-plane nodes are lost", "URL", store, "ID ", id+" ", "ADDRESS", cp2.address, "kubeadm init", "kubeadm init "+withoutKubelet)
	g.cps = []*host{cp2}
	g.serves(t, cp2, configMaps+"/kept")
	g.lb.leadsTo(t, "6443", "cp2 ok")
}

// growing is a control plane of one node, with new hosts that can join it. They have no container runtime and no kubelet that
// could join. So kubeadm leaves out what waits for these, and the lab writes what a kubelet would write.
type growing struct {
	*book
	nodes map[string]*host // nil: lost
	lb    *host
	proxy *command
}

func newGrowing(t *testing.T) *growing {
	t.Helper()
	page, err := os.ReadFile("../../docs/control-plane-nodes.md")
	check(t, err)
	network := newNetwork(t)
	g := &growing{book: readRunbook(string(page)), nodes: make(map[string]*host), lb: newHost(t, "lb", network+".30")}
	g.site = &site{t: t}
	for i, name := range []string{"cp1", "cp2", "cp3"} {
		h := newHost(t, name, fmt.Sprintf("%s.%d", network, 10+i))
		h.installSystemctl()
		h.must("ip", "route", "add", "default", "via", network+".1") // kubeadm advertises the address of this route
		h.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")        // it asks for the newest version, and need not wait for an answer
		g.nodes[name] = h
		g.cps = append(g.cps, h)
	}
	g.endQuickly()
	g.cps = g.cps[:1]
	g.settings[""] = "export KUBECONFIG=" + adminConfig + "\n"
	g.known = strings.NewReplacer("192.0.2.20", g.lb.address)
	g.initialize()
	return g
}

// initialize starts the first node as kubeadm init does, without an address for all.
func (g *growing) initialize() {
	cp1 := g.cps[0]
	config := regexp.MustCompile(`(?m)^controlPlaneEndpoint:.*\n`).ReplaceAllString(cp1.clusterConfiguration(singleEtcd), "")
	config = strings.Replace(config, "value: serviceaccount-controller", `value: "serviceaccount-controller,bootstrap-signer-controller"`, 1)
	cp1.write(kubeadmConfig, initConfiguration(cp1)+"---\n"+config)
	kubeadm := func(args ...string) {
		g.t.Helper()
		cp1.must(append([]string{tool("kubernetes/kubeadm"), "init", "--config=" + kubeadmConfig}, args...)...)
	}
	kubeadm(withoutKubelet)
	g.client = newClient(g.t, cp1.read(superAdmin))
	g.awaitReady(g.t, cp1)
	g.register(cp1)
	g.mirrorAll()
	kubeadm("phase", "upload-config", "all")
	kubeadm("phase", "bootstrap-token")
	g.lb.write("/etc/haproxy/kubernetes-ca.crt", cp1.read(pki+"/ca.crt"))
	g.balance(cp1.etcdha("loadbalancer", "--render=haproxy").stdout)
}

// mirrorAll brings the Pods of all manifests up to date, as kubelets do.
func (g *growing) mirrorAll() {
	for node, h := range g.nodes {
		for _, name := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
			_, _, err := g.ask(g.t.Context(), g.cps[0], http.MethodDelete, "/api/v1/namespaces/kube-system/pods/"+name+"-"+node+"?gracePeriodSeconds=0", "")
			check(g.t, err)
		}
		if h != nil {
			g.mirror(h)
		}
	}
}

// balance starts the load balancer with a new file.
func (g *growing) balance(config string) {
	g.lb.write(haproxyConfig, config)
	if g.proxy != nil {
		g.proxy.signal(syscall.SIGTERM)
		g.proxy.wait()
	}
	g.proxy = g.lb.start("haproxy", "-db", "-f", haproxyConfig)
}

// follow types everything below a title, and does what the page says in between.
func (g *growing) follow(t *testing.T, title string) {
	t.Helper()
	for _, step := range g.steps(t, title) {
		r := g.typeOn(g.nodes[g.known.Replace(string(step.on))], step.lines).waitDone()
		g.mirrorAll()
		if join := regexp.MustCompile(`(?m)^kubeadm join .*`).FindString(r.stdout); join != "" {
			for _, name := range []string{"cp2", "cp3"} {
				g.typeOn(g.nodes[name], join+" --patches="+patches+" --skip-phases=preflight,kubelet-start,kubelet-wait-bootstrap,control-plane-join").waitDone()
				g.register(g.nodes[name])
				g.mirrorAll()
			}
		}
	}
	g.balance(g.cps[0].etcdha("loadbalancer", "--render=haproxy").stdout)
}

// recover types a script of docs/disasters.md on a host, whose apiserver then gets ready.
func (g *growing) recover(t *testing.T, h *host, heading string, words ...string) {
	t.Helper()
	g.typeOn(h, strings.NewReplacer(words...).Replace(strings.Join(script(t, heading), "\n"))).waitDone()
	g.client = newClient(t, h.read(superAdmin))
	g.awaitReady(t, h)
}

// consistsOf checks that the members of etcd, the nodes, and the apiservers behind all addresses are these.
func (g *growing) consistsOf(t *testing.T, names ...string) {
	t.Helper()
	var addresses, behind []string
	for _, name := range names {
		addresses, behind = append(addresses, g.nodes[name].address), append(behind, name+" ok")
	}
	g.lb.leadsTo(t, "6443", behind...)
	for list, want := range map[string][]string{
		`etcdha member list | cut -d , -f 3`:                                           names,
		`kubectl get nodes -o name | cut -d / -f 2`:                                    names,
		`kubectl get endpoints kubernetes -o jsonpath='{.subsets[*].addresses[*].ip}'`: addresses,
	} {
		wait.Until(t, fmt.Sprintf("%s prints %s", list, want), func(context.Context) error { // a lost apiserver has an address for some time
			got := sorted(strings.Fields(g.typeOn(g.cps[0], list).waitDone().stdout))
			return wait.That(slices.Equal(got, want), "%s", got)
		})
	}
}

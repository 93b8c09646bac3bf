//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The audit of a control plane with two nodes and three members of etcd, behind a load balancer. Each failure changes exactly
// the expected findings. A failure that does not affect the next step is not repaired.
func TestAudit(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	prefer(t, niceOfAudit, s.hosts()...)
	cp1, cp2, e1 := s.cps[0], s.cps[1], s.etcds[0]
	etcd := localEtcd("", "new")
	s.startEtcds(s.hosts()...)
	s.startAPIServers(etcd)
	cp2.startElected(etcd)
	s.uploadConfig(etcd)
	s.register(s.cps...)
	s.eventuallyLeads(t, cp2)
	cp1.startElected(etcd)
	s.mirror(cp1)
	s.mirror(cp2)
	s.moveBehind(t, e1)
	laptop := s.newLaptop(t)

	findings := []string{"encryption-at-rest", "endpoint-redundant", "etcd-disk-loss", "nodes-count"}
	s.finds(t, "as installed", findings)
	s.seenFrom(t, laptop)

	admin := cp1.read(adminConfig)
	cp1.write(adminConfig, strings.ReplaceAll(admin, e1.address, cp2.address))
	s.finds(t, "a kubeconfig has the address of one apiserver", findings, "api-endpoint")
	cp1.write(adminConfig, admin)

	s.losesLeader(t)
	// If the same components lose their leader again, the audit warns of that for some minutes.
	findings = append(findings, "election-changes?")
	s.finds(t, "a leader has ended", findings)

	apiserver := cp2.read(manifest)
	s.fails(t, cp2, func() {
		s.finds(t, "a node has failed", findings, "apiservers-ready", "etcd-members", "etcd-quorum")
		if health := s.seenFrom(t, laptop).verdict("endpoint-health"); health != "ok" {
			t.Errorf("haproxy leaves out the apiserver that is down, and endpoint-health is %s", health)
		}
		expect.NoError(t, os.Remove(cp2.path(manifest)))
		// Without etcd, it would take 30 s to end.
		expect.NoError(t, cp2.call("Signal", SignalArgs{cp2.pid("kube-apiserver"), unix.SIGKILL}, nil))
	})
	s.finds(t, "the node is back without its apiserver", findings, "apiservers-ready")
	s.seenWithoutServer(t, cp2)
	shown := cp1.must(tool("etcdha"), "topology", "--kubeconfig="+superAdmin).stdout
	for _, want := range []string{
		`(?m)^  cp1 +ok +(ok|leader) +leader +leader$`, `(?m)^  cp2 +DOWN +(ok|leader) +`,
		`(?m)^IF THIS FAILS +API +ETCD +CONTROLLERS +SCHEDULER +BACKUPS$`, `(?m)^cp1 +STOPS +`,
		`(?m)^` + e1.address + ` +STOPS +`, // it has the load balancer
	} {
		if !regexp.MustCompile(want).MatchString(shown) {
			t.Errorf("the topology does not match %s:\n%s", want, shown)
		}
	}

	cp2.expireCertificate()
	cp2.write(manifest, apiserver)
	findings = append(findings, "apiserver-certificates", "endpoint-servers?") // the load balancer may leave it out
	s.finds(t, "the apiserver is back with an expired certificate", findings)

	scheduler := manifests + "/kube-scheduler.yaml"
	cp2.write(scheduler, strings.Replace(cp2.read(scheduler), "--leader-elect=true", "--leader-elect=false", 1))
	s.mirror(cp2)
	findings = append(findings, "election-enabled", "election-standby", "settings-differ")
	s.finds(t, "a scheduler works without an election", findings)

	member := e1.read(etcdManifest)
	expect.NoError(t, os.Remove(e1.path(etcdManifest)))
	s.finds(t, "a member of etcd is down", findings, "etcd-members", "etcd-quorum")
	e1.write(etcdManifest, strings.ReplaceAll(member, e1.clientURL(), "http://"+e1.address+":2379"))
	s.finds(t, "the member is back without TLS", findings, "etcd-tls")
}

// adminConfig is the kubeconfig for people on a control-plane node.
const adminConfig = "/etc/kubernetes/admin.conf"

// moveBehind starts a load balancer on a host, and gives its address to all clients.
func (s *site) moveBehind(t *testing.T, lb *host) *command {
	t.Helper()
	haproxy := lb.balances()
	old := s.cps[0].address
	for _, h := range s.cps {
		for _, file := range []string{superAdmin, adminConfig} {
			h.write(file, strings.ReplaceAll(h.read(file), old+":6443", lb.address+":6443"))
		}
	}
	config := strings.ReplaceAll(s.clusterConfig(t), "controlPlaneEndpoint: "+old, "controlPlaneEndpoint: "+lb.address)
	s.send(http.MethodPut, "/api/v1/namespaces/kube-system/configmaps/kubeadm-config", map[string]any{
		"metadata": map[string]any{"name": "kubeadm-config"}, "data": map[string]any{"ClusterConfiguration": config},
	})
	// This phase publishes the address.
	s.cps[0].must(tool("kubernetes/kubeadm"), "init", "phase", "bootstrap-token", "--config="+kubeadmConfig, "--kubeconfig="+superAdmin)
	lb.leadsTo(t, "6443", "cp1 ok", "cp2 ok")
	return haproxy
}

// newLaptop boots a host that is not part of the cluster. It has a kubeconfig with the address of the load balancer, and an
// etcd of its own at the default endpoint.
func (s *site) newLaptop(t *testing.T) *host {
	t.Helper()
	cp1 := s.cps[0]
	laptop := newHost(t, "laptop", strings.TrimSuffix(cp1.address, ".10")+".200")
	laptop.write("/etc/kubernetes/.kube/config", cp1.read(superAdmin)) // in its home directory
	laptop.start(tool("etcd37/etcd"), "--data-dir=/var/lib/etcd/own")
	wait.Until(t, "the etcd of the laptop serves", func(context.Context) error { return laptop.probe(t, "http://127.0.0.1:2379/health") })
	return laptop
}

// seenFrom runs the audit on a laptop. It finds the same as on a node, except for what only the members of etcd show: that is
// not checked.
func (s *site) seenFrom(t *testing.T, laptop *host) (outside auditReport) {
	t.Helper()
	ofMembers := []string{"endpoint-redundant", "etcd-disk-loss", "etcd-members", "etcd-quorum", "etcd-tls"}
	agree(t, func(differ func(string, ...any)) {
		inside := s.audit(t)
		outside = laptop.audit(t)
		want := slices.DeleteFunc(inside.findings(), func(id string) bool { return slices.Contains(ofMembers, id) })
		if got := outside.findings(); !slices.Equal(got, want) {
			differ("findings on a laptop: %v, expected %v", got, want)
		}
		for _, r := range outside.Results {
			if r.Verdict != "not-checked" && (slices.Contains(ofMembers, r.ID) || r.Verdict != inside.verdict(r.ID)) {
				differ("%s is %s on a laptop, and %s on a node", r.ID, r.Verdict, inside.verdict(r.ID))
			}
		}
	})
	return outside
}

// agree repeats a comparison of audits until they do not differ: the control plane can change between two of them.
func agree(t *testing.T, compare func(differ func(format string, args ...any))) {
	t.Helper()
	err := wait.For(t.Context(), wait.Patience, func(context.Context) error {
		var differences []error
		compare(func(format string, args ...any) { differences = append(differences, fmt.Errorf(format, args...)) })
		return errors.Join(differences...)
	})
	if err != nil {
		t.Error(err)
	}
}

// seenWithoutServer runs the audit with a kubeconfig that has the address of an apiserver that is down. The others are found, and every
// check is made as with the address of the load balancer. On the host of that apiserver, only etcd knows the others.
func (s *site) seenWithoutServer(t *testing.T, down *host) {
	t.Helper()
	const kubeconfig = "/etc/kubernetes/down.conf"
	cp1 := s.cps[0]
	content := regexp.MustCompile(`server: https://.*`).ReplaceAllString(cp1.read(superAdmin), "server: https://"+down.address+":6443")
	cp1.write(kubeconfig, content)
	down.write(kubeconfig, content)
	agree(t, func(differ func(string, ...any)) {
		inside := s.audit(t)
		for _, r := range cp1.audit(t, "--kubeconfig="+kubeconfig).Results {
			if want := inside.verdict(r.ID); r.Verdict != want && r.ID != "api-endpoint" { // which has this address as a finding
				differ("%s is %s with the address of %s, and %s otherwise", r.ID, r.Verdict, down.name, want)
			}
		}
		if got := down.audit(t, "--kubeconfig="+kubeconfig).verdict("nodes-count"); got != inside.verdict("nodes-count") {
			differ("nodes-count is %s on the host whose apiserver is down", got)
		}
	})
}

// auditReport is what audit -w json prints.
type auditReport struct {
	Results []struct {
		ID, Verdict string
		Findings    []struct{ Text, Remedy string }
	}
	Losses []audit.Loss
}

// audit runs the audit on the first host.
func (s *site) audit(t *testing.T) auditReport {
	t.Helper()
	return s.cps[0].audit(t, "--kubeconfig="+superAdmin)
}

func (h *host) audit(t *testing.T, flags ...string) (report auditReport) {
	t.Helper()
	r := h.must(append([]string{tool("etcdha"), "audit", "-w=json"}, flags...)...)
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil {
		t.Fatalf("%v: %v", r, err)
	}
	return report
}

// verdict returns the verdict of a check.
func (r auditReport) verdict(id string) string {
	for _, result := range r.Results {
		if result.ID == id {
			return result.Verdict
		}
	}
	return ""
}

// findings returns the sorted ids of the checks that warn or fail. It omits etcd-disks: on a busy machine, writes are slow.
func (r auditReport) findings() []string {
	var found []string
	for _, result := range r.Results {
		if result.ID != "etcd-disks" && (result.Verdict == "warn" || result.Verdict == "fail") {
			found = append(found, result.ID)
		}
	}
	return sorted(found)
}

// costs returns what the failure of a host costs, the shortest time first.
func (r auditReport) costs(h *host) []audit.Cost {
	i := slices.IndexFunc(r.Losses, func(l audit.Loss) bool { return l.Of == h.name })
	return slices.SortedFunc(slices.Values(r.Losses[i].Costs), func(a, b audit.Cost) int { return a.Seconds - b.Seconds })
}

// finds waits until exactly these checks warn or fail. Those with a question mark may.
func (s *site) finds(t *testing.T, when string, findings []string, more ...string) {
	t.Helper()
	ids := append(slices.Clone(findings), more...)
	began := time.Now()
	wait.Until(t, when, func(context.Context) error {
		report := s.audit(t)
		var want []string
		for _, id := range ids {
			if name, optional := strings.CutSuffix(id, "?"); !optional || slices.Contains(report.findings(), name) {
				want = append(want, name)
			}
		}
		return wait.That(slices.Equal(report.findings(), sorted(want)), "%v, expected %v: %+v", report.findings(), want, report.Results)
	})
	t.Logf("%s: found after %v", when, time.Since(began).Round(time.Millisecond))
}

// expireCertificate makes kubeadm write a certificate for the apiserver that has expired when it starts.
func (h *host) expireCertificate() {
	h.t.Helper()
	expect.NoError(h.t, os.Remove(h.path(pki+"/apiserver.crt")))
	expect.NoError(h.t, os.Remove(h.path(pki+"/apiserver.key")))
	h.kubeadm(localEtcd("", "new")+"\ncertificateValidityPeriod: 1s", "certs", "apiserver")
}

// register adds the nodes, as kubelet does.
func (s *site) register(hosts ...*host) {
	s.t.Helper()
	for _, h := range hosts {
		metadata := map[string]any{"name": h.name, "labels": map[string]any{"node-role.kubernetes.io/control-plane": ""}}
		s.create("/api/v1/nodes", map[string]any{
			"metadata": metadata,
			"spec":     map[string]any{"taints": []any{map[string]any{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}}},
		})
		s.send(http.MethodPut, "/api/v1/nodes/"+h.name+"/status", map[string]any{
			"metadata": metadata,
			"status": map[string]any{
				"addresses":  []any{map[string]any{"type": "InternalIP", "address": h.address}},
				"conditions": []any{map[string]any{"type": "Ready", "status": "True"}},
				"nodeInfo":   map[string]any{"kubeletVersion": kubeadmVersion},
			},
		})
	}
}

// mirror replaces the Pods of the manifests on a host, as kubelet does.
func (s *site) mirror(h *host) {
	s.t.Helper()
	const pods = "/api/v1/namespaces/kube-system/pods"
	for _, file := range h.list(manifests) {
		var pod map[string]any
		expect.NoError(s.t, yaml.Unmarshal([]byte(h.read(manifests+"/"+file)), &pod))
		name := strings.TrimSuffix(file, ".yaml") + "-" + h.name
		metadata := pod["metadata"].(map[string]any)
		annotations, _ := metadata["annotations"].(map[string]any)
		if annotations == nil {
			annotations = make(map[string]any)
		}
		annotations["kubernetes.io/config.mirror"] = "manifest"
		metadata["name"], metadata["annotations"] = name, annotations
		pod["spec"].(map[string]any)["nodeName"] = h.name
		s.answer(s.t, s.cps[0], http.MethodDelete, pods+"/"+name+"?gracePeriodSeconds=0", "") // it may not exist
		s.create(pods, pod)
	}
}

func (s *site) create(path string, object map[string]any) {
	s.t.Helper()
	s.send(http.MethodPost, path, object)
}

func (s *site) send(method, path string, object map[string]any) {
	s.t.Helper()
	data, err := json.Marshal(object)
	expect.NoError(s.t, err)
	if code, body := s.answer(s.t, s.cps[0], method, path, string(data)); code >= http.StatusBadRequest {
		s.t.Fatalf("%s %s: %d %s", method, path, code, body)
	}
}

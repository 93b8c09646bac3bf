//go:build linux

package controlplane

import (
	"context"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// breakage is a way in which a control plane breaks.
type breakage struct {
	name   string
	breaks func()
	cause  string // begins the first finding on every control-plane node, after the id of its check

	// mend does what the remedy says. typed runs the commands in it on a host.
	mend func(typed func(*host) *command)
}

// TestCauses breaks the topology of a control plane.
func TestCauses(t *testing.T) {
	t.Parallel()
	s := newAudited(t)
	cp1, cp2, e1 := s.cps[0], s.cps[1], s.etcds[0]
	const schedulerManifest = manifests + "/kube-scheduler.yaml"
	scheduler, apiserver, member := cp2.read(schedulerManifest), cp2.read(manifest), cp2.read(etcdManifest)

	schedules := func(flag string) func() {
		return func() {
			cp2.write(schedulerManifest, strings.Replace(scheduler, "--leader-elect=true", flag, 1))
			s.mirror(cp2)
		}
	}
	restored := func(func(*host) *command) { schedules("--leader-elect=true")() }

	balanced := e1.read(haproxyConfig)
	balances := func(config string) {
		s.haproxy.signal(unix.SIGTERM)
		s.haproxy.wait()
		e1.write(haproxyConfig, config)
		s.haproxy = e1.start("haproxy", "-db", "-f", haproxyConfig)
	}

	s.findsCauses(t,
		breakage{
			name: "as kubeadm starts etcd", cause: "etcd-disk-loss: if cp1 loses its disk, etcd on that host will bootstrap a new, " +
				"empty cluster (also cp2)", breaks: func() {},
			mend: func(typed func(*host) *command) {
				for _, h := range s.cps {
					typed(h).waitDone()
					s.mirror(h)
				}
			},
		},
		breakage{
			name:   "a webhook for all objects has no Pods",
			cause:  "webhooks: changes to all objects are being rejected because webhook guard.example.com is not responding: ",
			breaks: func() { s.create("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", guard) },
			mend:   func(typed func(*host) *command) { typed(cp1).waitDone() },
		},
		breakage{
			name: "two schedulers lead",
			cause: "election-enabled: two kube-scheduler instances are both acting as leader: " +
				"the instance on cp2 uses the lease default/kube-scheduler",
			breaks: schedules("--leader-elect-resource-namespace=default"), mend: restored,
		},
		breakage{
			name: "the standby scheduler cannot start", cause: "election-standby: kube-scheduler on cp2 is not ready to take over: CrashLoopBackOff",
			breaks: func() {
				schedules("--no-such-flag")()
				s.crashes("kube-scheduler-cp2")
			},
			mend: restored,
		},
		breakage{
			name:  "an apiserver is missing behind the load balancer",
			cause: "endpoint-servers: the apiserver at " + cp2.address + ":6443 (cp2) is not reachable through ",
			breaks: func() {
				balances(regexp.MustCompile(`(?m)^.* `+cp2.address+`:6443.*\n`).ReplaceAllString(balanced, ""))
			},
			mend: func(func(*host) *command) { balances(balanced) },
		},
		breakage{
			name:  "an apiserver knows a removed member",
			cause: "etcd-servers: kube-apiserver on cp2 is not using any current etcd member: ",
			breaks: func() {
				cp2.write(manifest,
					regexp.MustCompile(`--etcd-servers=\S+`).ReplaceAllString(apiserver, "--etcd-servers=https://"+cp2.address+"9:2379"))
				s.mirror(cp2)
			},
			mend: func(typed func(*host) *command) {
				typed(cp2).waitDone()
				s.mirror(cp2)
			},
		},
		breakage{
			name: "an etcd has bootstrapped a cluster of its own", cause: "etcd-cluster: cp2 has bootstrapped a cluster of its own: ",
			breaks: func() {
				cp2.stopsEtcd()
				cp2.write(etcdManifest, regexp.MustCompile(`--initial-cluster=\S+`).ReplaceAllString(member, "--initial-cluster="+cp2.peer()))
			},
			mend: func(typed func(*host) *command) {
				expect.NoError(t, os.Remove(cp2.path(manifest)))
				cp2.stopsEtcd()
				replace := typed(cp1)
				var settings []string
				wait.Until(t, "the settings of the new member are printed", func(context.Context) error {
					out := replace.stdout()
					settings = regexp.MustCompile(`ETCD_INITIAL_CLUSTER="(.+)"`).FindStringSubmatch(out)
					return wait.That(settings != nil, "%s%s", out, replace.stderr())
				})
				cp2.startEtcd(settings[1], "existing")
				replace.waitDone()
				cp2.etcdha("member", "guard", "--yes") // the audit warns of a member that has just joined
				cp2.write(manifest, apiserver)
			},
		},
		breakage{
			name: "a member has another election timeout", cause: "etcd-settings: ",
			breaks: func() {
				member = cp2.read(etcdManifest)
				cp2.write(etcdManifest, strings.Replace(member, "    - etcd\n", "    - etcd\n    - --election-timeout=2000\n", 1))
			},
			mend: func(func(*host) *command) { cp2.write(etcdManifest, member) },
		})
}

// guard is a webhook whose Service does not exist.
var guard = map[string]any{
	"metadata": map[string]any{"name": "guard"},
	"webhooks": []any{map[string]any{
		"name": "guard.example.com", "admissionReviewVersions": []any{"v1"}, "sideEffects": "None",
		"clientConfig": map[string]any{"service": map[string]any{"namespace": "default", "name": "guard"}},
		"rules": []any{
			map[string]any{"apiGroups": []any{"*"}, "apiVersions": []any{"*"}, "resources": []any{"*"}, "operations": []any{"*"}},
		},
	}},
}

// audited is a control plane with everything that the audit looks at.
type audited struct {
	*site
	haproxy *command
}

// newAudited starts a control plane behind a load balancer on its third host.
func newAudited(t *testing.T) *audited {
	t.Helper()
	s := newSite(t, 1)
	s.endQuickly()
	s.startEtcds(append(slices.Clone(s.cps), s.etcds[0])...)
	etcd := localEtcd("", "new")
	s.startAPIServers(etcd)
	s.uploadConfig(etcd)
	s.register(s.cps...)
	for _, h := range s.cps {
		h.startElected(etcd)
		s.mirror(h)
	}
	return &audited{s, s.moveBehind(t, s.etcds[0])}
}

// findsCauses breaks a control plane in each way. The first finding is the cause, on every control-plane node. After its remedy,
// nothing is found.
func (s *audited) findsCauses(t *testing.T, all ...breakage) {
	t.Helper()
	for _, b := range all {
		b.breaks()
		remedy := s.eventuallyFinds(t, b.name, b.cause)
		b.mend(func(h *host) *command {
			var lines []string
			for line := range strings.Lines(remedy) {
				if strings.HasPrefix(line, "etcdha ") || strings.HasPrefix(line, "kubectl ") {
					lines = append(lines, strings.Replace(strings.TrimSpace(line), " --ssh", "", 1)) // these hosts have no sshd
				}
			}
			return h.start("sh", "-exc", "export KUBECONFIG="+superAdmin+" PATH="+bin+":"+tool("kubernetes")+":$PATH; cd /etc/kubernetes; "+
				strings.Join(lines, " && "))
		})
		s.eventuallyFinds(t, b.name+": mended", "")
	}
}

// eventuallyFinds waits until the first finding on every control-plane node begins like this, and returns its remedy. "" is none.
func (s *audited) eventuallyFinds(t *testing.T, when, cause string) (remedy string) {
	t.Helper()
	flags := []string{"--kubeconfig=" + superAdmin}
	for _, design := range []string{"nodes-count", "encryption-at-rest", "endpoint-redundant", "election-changes"} {
		flags = append(flags, "--skip="+design+"=the lab is like this")
	}

	for _, h := range s.cps {
		err := wait.For(t.Context(), wait.Patience, func(context.Context) error {
			first := ""
			if r := h.audit(t, flags...).Results[0]; len(r.Findings) > 0 {
				first, remedy = r.ID+": "+r.Findings[0].Text, r.Findings[0].Remedy
			}
			return wait.That(strings.HasPrefix(first, cause) && (cause != "" || first == ""), "%q", first)
		})
		if err != nil {
			t.Fatalf("%s: the first finding on %s is not %q: %v\n%v",
				when, h.name, cause, err, h.run(append([]string{tool("etcdha"), "audit"}, flags...)...))
		}
	}

	t.Logf("%s: found %q", when, cause)
	return remedy
}

// stopsEtcd removes the etcd of a host with its data.
func (h *host) stopsEtcd() {
	h.t.Helper()
	expect.NoError(h.t, os.Remove(h.path(etcdManifest)))
	wait.Until(h.t, "etcd has ended", func(context.Context) error { return h.hasLives("etcd.yaml", 0) })
	expect.NoError(h.t, os.RemoveAll(h.path("/var/lib/etcd/member")))
}

// crashes says of a Pod what kubelet says if its container ends again and again.
func (s *site) crashes(pod string) {
	s.t.Helper()
	s.send(http.MethodPut, "/api/v1/namespaces/kube-system/pods/"+pod+"/status", map[string]any{
		"metadata": map[string]any{"name": pod, "annotations": map[string]any{"kubernetes.io/config.mirror": "manifest"}},
		"status": map[string]any{
			"conditions": []any{map[string]any{"type": "Ready", "status": "False"}},
			"containerStatuses": []any{map[string]any{
				"name":    "kube-scheduler",
				"image":   "",
				"imageID": "",
				"state":   map[string]any{"waiting": map[string]any{"reason": "CrashLoopBackOff"}},
			}},
		},
	})
}

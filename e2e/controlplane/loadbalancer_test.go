//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	haproxyConfig = "/etc/haproxy/haproxy.cfg"
	nginxConfig   = "/etc/nginx/nginx.conf"
)

// Clients use the apiservers through haproxy and nginx, while one after the other is stopped. Then an apiserver loses its
// etcd. haproxy leaves it out, and nginx, which has no health checks, does not: check and the audit say so.
func TestLoadBalancer(t *testing.T) {
	t.Parallel()
	s := stacked(t, 1)
	s.areStacked(t)
	lb := s.etcds[0] // it has no apiserver
	lb.acceptsConfigurations(t)
	lb.balances()
	lb.write(nginxConfig, lb.etcdha("loadbalancer", "--render=nginx", "--kubeconfig="+superAdmin, "--listen=:7443").stdout)
	lb.start(nginx...)
	s.register(s.cps...)
	for _, port := range []string{"6443", "7443"} {
		lb.leadsTo(t, port, "cp1 ok", "cp2 ok")
		for _, r := range lb.auditBehind(t, port, "--only=endpoint-servers", "--only=endpoint-certificate").Results {
			if r.Verdict != "ok" {
				t.Errorf("the audit behind port %s: %+v", port, r)
			}
		}
	}

	// Somebody renders the file of a load balancer again that is down. Only etcd knows the apiservers then.
	again := s.cps[0].etcdha("loadbalancer", "--render=haproxy", s.cps[0].behind("7443")).stdout
	for _, h := range s.cps {
		if !strings.Contains(again, " "+h.address+":6443\n") {
			t.Errorf("%s is missing:\n%s", h.name, again)
		}
	}

	u := s.use(lb, "6443")
	for _, h := range s.cps {
		behindNginx := s.use(lb, "7443") // until the apiserver starts: nginx would lead them to it before it is ready
		u.flow(t)
		behindNginx.flow(t)
		pod := h.read(manifest)
		expect.NoError(t, os.Remove(h.path(manifest)))
		wait.Until(t, "the apiserver of "+h.name+" has ended", func(context.Context) error { return h.hasLives("kube-apiserver.yaml", 0) })
		u.flow(t)
		behindNginx.stop(t, 1)
		h.write(manifest, pod)
		s.awaitReady(t, h)
		lb.leadsTo(t, "6443", "cp1 ok", "cp2 ok")
		lb.leadsTo(t, "7443", "cp1 ok", "cp2 ok")
	}
	u.stop(t, len(s.cps))

	expect.NoError(t, os.Remove(s.cps[1].path(etcdManifest)))
	lb.leadsTo(t, "7443", "cp1 ok", "cp2 fail")
	lb.leadsTo(t, "6443", "cp1 ok")
	for port, want := range map[string]string{"6443": "ok", "7443": "fail"} {
		// The audit itself may be led to the apiserver without etcd. Then it cannot make the check.
		wait.Until(t, "endpoint-health behind port "+port+" is "+want, func(context.Context) error {
			verdict := lb.auditBehind(t, port, "--only=endpoint-health").verdict("endpoint-health")
			if verdict != want && verdict != "not-checked" {
				t.Fatalf("endpoint-health behind port %s: %s, expected %s", port, verdict, want)
			}
			return wait.That(verdict == want, "it is %s", verdict)
		})
	}
	r := lb.run(tool("etcdha"), "loadbalancer", "check", lb.address+":7443")
	if r.code != 10 {
		t.Errorf("exit code %d, want 10: %v", r.code, r)
	}
	expect.Contains(t, r.stdout, "not ready: etcd")
	expect.Contains(t, r.stderr, "--render haproxy")
}

// auditBehind runs the audit on the host, through the load balancer at one of its ports.
func (h *host) auditBehind(t *testing.T, port string, flags ...string) auditReport {
	t.Helper()
	return h.audit(t, append(flags, h.behind(port))...)
}

// behind returns the flag with a kubeconfig that leads to the load balancer at a port of the host.
func (h *host) behind(port string) string {
	const balanced = "/etc/kubernetes/balanced.conf"
	direct := regexp.MustCompile(`server: https://\S+`)
	h.write(balanced, direct.ReplaceAllString(h.read(superAdmin), "server: https://"+h.address+":"+port))
	return "--kubeconfig=" + balanced
}

// nginx leaves no files on the machine.
var nginx = []string{"nginx", "-c", nginxConfig, "-e", "stderr", "-g", "daemon off; pid /etc/kubernetes/nginx.pid;"}

// balances starts haproxy on the host, with the file that etcdha writes.
func (h *host) balances() *command {
	h.t.Helper()
	h.write("/etc/haproxy/kubernetes-ca.crt", h.read(pki+"/ca.crt"))
	h.write(haproxyConfig, h.etcdha("loadbalancer", "--render=haproxy", "--kubeconfig="+superAdmin).stdout)
	return h.start("haproxy", "-db", "-f", haproxyConfig)
}

// acceptsConfigurations makes sure that haproxy and nginx accept all files that etcdha is known to write. The host gets
// the certificates that these files name.
func (h *host) acceptsConfigurations(t *testing.T) {
	t.Helper()
	h.write("/etc/haproxy/kubernetes-ca.crt", h.read(pki+"/ca.crt"))
	h.write("/etc/haproxy/kubernetes-client.pem", h.read(pki+"/apiserver-kubelet-client.crt")+h.read(pki+"/apiserver-kubelet-client.key"))
	for _, program := range []struct {
		files, config string
		accept        []string
	}{
		{"*.cfg", haproxyConfig, []string{"haproxy", "-c", "-f", haproxyConfig}},
		{"*.conf", nginxConfig, append(slices.Clone(nginx), "-t")},
	} {
		files, err := filepath.Glob("../../internal/loadbalancer/testdata/" + program.files)
		expect.NoError(t, err)
		if len(files) == 0 {
			t.Errorf("there is no %s", program.files)
		}
		for _, file := range files {
			data, err := os.ReadFile(file)
			expect.NoError(t, err)
			h.write(program.config, string(data))
			h.must(program.accept...)
		}
	}
}

// leadsTo waits until check finds exactly these apiservers behind a port of the host, each with its verdict.
func (h *host) leadsTo(t *testing.T, port string, want ...string) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("port %s leads to %q", port, want), func(context.Context) error {
		r := h.run(tool("etcdha"), "loadbalancer", "check", "-w=json", h.address+":"+port)
		var checked struct {
			Servers []struct {
				Names   []string
				Verdict string
			}
		}
		if err := json.Unmarshal([]byte(r.stdout), &checked); err != nil {
			t.Fatalf("%v: %v", r, err)
		}
		var got []string
		for _, s := range checked.Servers {
			got = append(got, strings.Join(s.Names, " ")+" "+s.Verdict)
		}
		return wait.That(strings.Join(got, ", ") == strings.Join(want, ", "), "%q", got)
	})
}

//go:build linux

package controlplane

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The pods of a stacked control plane work: on a host with kubeadm's files, in a container of the image, with
// only the user, the files and the variables of the manifest. The printed commands create the Secrets.
func TestPodsRun(t *testing.T) {
	t.Parallel()
	s := stacked(t, 1)
	h := s.cps[0]
	k := &kubernetes{h}
	dir := "/etc/kubernetes/operator"
	writeSigningKeys(h, dir+"/secrets/signing/")
	identity := writeAgeKeys(h, dir+"/secrets/age/")
	h.write(dir+"/etcdha.env", "ON_CALL_URL=https://127.0.0.1:9/on-call\n")
	h.write(dir+"/etcdha.yaml", stackedConfig)
	h.must("mkdir", "-p", "-m", "0700", "/var/lib/backups")

	printed := h.etcdha("cronjob", "manifest", "--config="+dir+"/etcdha.yaml", "--image="+image)
	for line := range strings.Lines(printed.stderr) {
		h.must("env", "KUBECONFIG="+superAdmin, "PATH="+path.Dir(tool("kubernetes/kubectl"))+":/usr/bin:/bin",
			"sh", "-ec", "cd "+dir+"; "+line)
	}
	k.apply(t, printed.stdout)
	for _, job := range []string{"snapshot", "verify-sample", "verify", "rehearse", "prune"} {
		p := k.podOf(t, "cronjob", "etcdha-production-"+job)
		p.mount(t, k)
		h.startPod(p, p.env(t, k), "").waitDone()
		if records := h.list("/var/lib/backups/production/jobs/" + job); len(records) != 1 {
			t.Errorf("%s left %v", job, records)
		}
	}

	var backups []struct {
		ID string `json:"id"`
	}
	list := h.etcdha("snapshot", "list", "--store=/var/lib/backups", "--cluster=production", "--verify-key="+dir+"/secrets/signing/verify.pem", "-w", "json")
	check(t, json.Unmarshal([]byte(list.stdout), &backups))
	if len(backups) != 1 {
		t.Errorf("want one backup: %v", list)
	}
	h.etcdha("snapshot", "verify", "latest-rehearsed", "--store=/var/lib/backups", "--cluster=production", identity)
	h.keepsItsKeys(dir+"/secrets/age/recipient", identity)

	k.apply(t, h.etcdha("daemon", "manifest", "--config="+dir+"/etcdha.yaml", "--image="+image).stdout)
	p := k.podOf(t, "daemonset", "etcdha")
	p.mount(t, k)
	daemon := h.startPod(p, p.env(t, k), "")
	for name, probe := range map[string]probe{"liveness": p.Containers[0].LivenessProbe, "readiness": p.Containers[0].ReadinessProbe} {
		wait.Until(t, "the "+name+" probe passes", func(context.Context) error { return probe.passes(t, h) })
	}
	wait.Until(t, "the daemon is active", func(context.Context) error { return contains(daemon.stderr(), "this instance is active") })
	daemon.signal(syscall.SIGTERM)
	if r := daemon.wait(); r.code != 0 {
		t.Error(r)
	}
}

// keepsItsKeys checks that the backup of the pod, and one that is taken on the host, have what kubeadm's documentation copies to
// other hosts.
func (h *host) keepsItsKeys(recipient, identity string) {
	h.t.Helper()
	h.etcdha("snapshot", "save", "--store=/var/lib/backups", "--cluster=by-hand", "--recipients-file="+recipient, "--with-files=kubeadm")
	for _, cluster := range []string{"production", "by-hand"} {
		kept := h.etcdha("restore", "files", "latest", "--store=/var/lib/backups", "--cluster="+cluster, identity)
		for _, name := range shared {
			if !strings.Contains(kept.stdout, "same  "+pki+"/"+name+"\n") {
				h.t.Errorf("%s of %s is not in the backup: %v", name, h.name, kept)
			}
		}
	}
}

// probe is a probe of a container.
type probe struct {
	HTTPGet struct {
		Scheme, Host, Path string
		Port               any // a number, or a name in manifests of kubeadm
	}
}

func (p probe) passes(t *testing.T, h *host) error {
	t.Helper()
	get := p.HTTPGet
	return h.probe(t, fmt.Sprintf("%s://%s:%v%s", strings.ToLower(get.Scheme), get.Host, get.Port, get.Path))
}

const stackedConfig = `
server: {listen: "127.0.0.1:2391"}
spoolDir: /var/lib/spool
webhooks:
- {name: on-call, url: "${ON_CALL_URL}"}
stores:
  disk: {url: /var/lib/backups}
clusters:
- name: production
  endpoints: [https://127.0.0.1:2379]
  local: https://127.0.0.1:2379
  tls:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
    keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
  stores: [disk]
  files: kubeadm
  encryption:
    recipientsFiles: [secrets/age/recipient]
    identityFiles: [secrets/age/identity]
    signKeyFile: secrets/signing/sign.pem
    verifyKeyFiles: [secrets/signing/verify.pem]
  keep: {last: 3}
  rehearsal: {members: 1, kubernetes: true}
  jobs:
    snapshot: {schedule: "0 * * * *"}
    verify-sample: {schedule: "@daily"}
    verify: {schedule: "@weekly"}
    rehearse: {schedule: "@weekly"}
    prune: {schedule: "@daily"}
`

func writeSigningKeys(h *host, dir string) {
	h.t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	check(h.t, err)
	for name, marshal := range map[string]func() ([]byte, error){
		"sign":   func() ([]byte, error) { return x509.MarshalPKCS8PrivateKey(private) },
		"verify": func() ([]byte, error) { return x509.MarshalPKIXPublicKey(public) },
	} {
		der, err := marshal()
		check(h.t, err)
		kind := map[string]string{"sign": "PRIVATE KEY", "verify": "PUBLIC KEY"}[name]
		h.write(dir+name+".pem", string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
}

// writeAgeKeys returns the flag of the identity.
func writeAgeKeys(h *host, dir string) string {
	h.t.Helper()
	key, err := age.GenerateX25519Identity()
	check(h.t, err)
	h.write(dir+"identity", key.String()+"\n")
	h.write(dir+"recipient", key.Recipient().String()+"\n")
	return "--identity=" + dir + "identity"
}

func (k *kubernetes) podOf(t *testing.T, kind, name string) (p podSpec) {
	t.Helper()
	path := map[string]string{"cronjob": "{.spec.jobTemplate.spec.template.spec}", "daemonset": "{.spec.template.spec}"}[kind]
	check(t, json.Unmarshal([]byte(k.kubectl(t, "-n", "kube-system", "get", kind, name, "-o", "jsonpath="+path).stdout), &p))
	return p
}

// mount creates what kubelet mounts into the pod, at the same paths of the host. Files of the node have to
// exist.
func (p podSpec) mount(t *testing.T, k *kubernetes) {
	t.Helper()
	at := map[string]string{}
	for _, m := range p.Containers[0].VolumeMounts {
		at[m.Name] = m.MountPath
	}
	for _, v := range p.Volumes {
		switch {
		case v.HostPath != nil:
			k.h.hasVolume(v.HostPath.Path, v.HostPath.Type)
			if at[v.Name] != v.HostPath.Path {
				t.Errorf("%s of the node is at %s", v.HostPath.Path, at[v.Name])
			}
		case v.EmptyDir != nil:
			k.h.must("mkdir", "-p", at[v.Name])
		case v.Projected != nil:
			k.h.must("rm", "-rf", at[v.Name])
			for _, source := range v.Projected.Sources {
				for _, item := range source.ConfigMap.Items {
					k.h.write(at[v.Name]+"/"+item.Path, k.data(t, "configmap", source.ConfigMap.Name, item.Key))
				}
				for _, item := range source.Secret.Items {
					k.h.write(at[v.Name]+"/"+item.Path, k.data(t, "secret", source.Secret.Name, item.Key))
				}
			}
		default:
			t.Errorf("the volume %s has an unknown kind", v.Name)
		}
	}
}

// data returns the value of a key of a ConfigMap or a Secret.
func (k *kubernetes) data(t *testing.T, kind, name, key string) string {
	t.Helper()
	var o struct{ Data map[string]string }
	check(t, json.Unmarshal([]byte(k.kubectl(t, "-n", "kube-system", "get", kind, name, "-o", "json").stdout), &o))
	value, ok := o.Data[key]
	if !ok {
		t.Fatalf("%s %s has no %s", kind, name, key)
	}
	if kind == "configmap" {
		return value
	}
	decoded, err := base64.StdEncoding.DecodeString(value)
	check(t, err)
	return string(decoded)
}

// env returns the variables of the container, with those from Secrets.
func (p podSpec) env(t *testing.T, k *kubernetes) []string {
	t.Helper()
	var env []string
	for _, e := range p.Containers[0].Env {
		if ref := e.ValueFrom.SecretKeyRef; ref.Name != "" {
			e.Value = k.data(t, "secret", ref.Name, ref.Key)
		}
		env = append(env, e.Name+"="+e.Value)
	}
	return env
}

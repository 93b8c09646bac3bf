package provision_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/membership/provision"
)

const (
	apiserverManifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	encryptionKeys    = "/etc/kubernetes/encryption.yaml"
	patch             = "/etc/kubernetes/patches/etcd.yaml"
	// givenConfig gets the file that kubeadm has last read with --config.
	givenConfig = "/run/given.yaml"

	clusterConfiguration = `apiVersion: kubeadm.k8s.io/v1beta4
controlPlaneEndpoint: api.example.org
etcd:
  local:
    dataDir: /var/lib/etcd
kind: ClusterConfiguration`
)

// manifestOf returns a static pod that has /etc and /var/lib of its host.
func manifestOf(program string, flags ...string) string {
	return fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata: {name: %[1]s, namespace: kube-system}
spec:
  containers:
  - name: %[1]s
    image: registry.example.org/%[1]s:3.7.0
    command:
    - %[1]s
    - %[2]s
    volumeMounts: [{name: etc, mountPath: /etc}, {name: lib, mountPath: /var/lib}]
  volumes: [{name: etc, hostPath: {path: /etc}}, {name: lib, hostPath: {path: /var/lib}}]
`, program, strings.Join(flags, "\n    - "))
}

// installKubeadm installs a kubeadm that keeps its configuration and then runs a script, and a kubectl that prints the ConfigMap.
func (m *machine) installKubeadm(script string) {
	m.program("kubeadm", `for arg; do case $arg in --config=*) cp "${arg#*=}" `+givenConfig+" ;; esac; done\n"+script)
	m.program("kubectl", "echo '"+clusterConfiguration+"'")
}

func TestExistingNodeDescribesItselfAndInvites(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		refusal(m, provision.DescribeNode, none, "it has no kube-apiserver")
		m.installKubeadm(`case $1 in
			init) echo '[upload-certs] Using certificate key:'; echo c0ffee ;;
			token) echo 'kubeadm join api.example.org:7443 --token abc.def --discovery-token-ca-cert-hash sha256:12 ' ;;
			esac`)
		write(t, apiserverManifest, manifestOf("kube-apiserver", "--etcd-servers="+clientURL, "--secure-port=7443",
			"--encryption-provider-config="+encryptionKeys, "--tls-private-key-file=/etc/kubernetes/pki/apiserver.key"))
		write(t, "/etc/kubernetes/pki/apiserver.key", "kubeadm makes this")
		write(t, encryptionKeys, "keys")
		write(t, patch, "patch")

		node := do(m, provision.DescribeNode, none)
		expect.Equal(t, "files", pathsOf(node.Files), []string{encryptionKeys, patch})
		node.Files = nil
		expect.Equal(t, "node", node, provision.Node{
			API: "kubeadm.k8s.io/v1beta4", Endpoint: "api.example.org:7443", Port: 7443, OmitsEncryption: true,
		})
		expect.Equal(t, "invitation", do(m, provision.Invite, none),
			provision.Invitation{Token: "abc.def", CAHash: "sha256:12", CertificateKey: "c0ffee"})
		expect.Equal(t, "configuration for upload-certs", read(t, givenConfig), clusterConfiguration)
		expect.Contains(t, m.commands(), "kubeadm init phase upload-certs --upload-certs", "--ttl=1h")
	})
}

var join = provision.Join{
	Node: provision.Node{
		API: "kubeadm.k8s.io/v1beta4", Endpoint: "api.example.org:7443", Port: 7443,
		Files: []provision.NodeFile{
			{Path: encryptionKeys, Content: []byte("keys"), Sum: fmt.Sprintf("%x", sha256.Sum256([]byte("keys"))), Mode: 0o600},
			{Path: patch, Content: []byte("patch"), Mode: 0o600, IsPerHost: true},
		},
	},
	Invitation: provision.Invitation{Token: "abc.def", CAHash: "sha256:12", CertificateKey: "c0ffee"},
	Name:       "cp2", Address: otherAddress, DataDir: "/var/lib/etcd", HasSameKernel: true,
}

const joinConfiguration = `apiVersion: kubeadm.k8s.io/v1beta4
controlPlane:
  certificateKey: c0ffee
  localAPIEndpoint:
    advertiseAddress: 192.0.2.2
    bindPort: 7443
discovery:
  bootstrapToken:
    apiServerEndpoint: api.example.org:7443
    caCertHashes:
    - sha256:12
    token: abc.def
kind: JoinConfiguration
nodeRegistration:
  criSocket: unix:///run/crio/crio.sock
  ignorePreflightErrors:
  - DirAvailable--var-lib-etcd
  - SystemVerification
  name: cp2
patches:
  directory: /etc/kubernetes/patches
`

// systemdRun runs the command to its end, and leaves a failed unit if that fails.
const systemdRun = `while [ "${1#--}" != "$1" ]; do shift; done
` + programsDir + `/"$@" || { mkdir -p ` + unitsDir + `; echo ActiveState=failed >` + unitsDir + "/" + provision.JoinUnit + `; }`

func TestNewNodeIsPreparedAndJoins(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.installKubeadm("")
		m.program("systemd-run", systemdRun)
		write(t, "/etc/crictl.yaml", "runtime-endpoint: unix:///run/crio/crio.sock\n")
		write(t, "/run/crio/crio.sock", "")
		write(t, encryptionKeys, "old keys")
		write(t, patch, "own patch")

		do(m, provision.PrepareNode, join)
		do(m, provision.PrepareNode, join) // the command is repeated
		expect.Contains(t, m.commands(), "kubeadm join phase preflight --config=")
		expect.Equal(t, "configuration for the preflight", read(t, givenConfig), joinConfiguration)
		expect.Equal(t, "keys, old keys and patch", []string{read(t, encryptionKeys), readSetAside(t, encryptionKeys), read(t, patch)},
			[]string{"keys", "old keys", "own patch"})
		expectMode(t, encryptionKeys, 0o600)

		write(t, givenConfig, "")
		do(m, provision.JoinNode, join)
		expect.Contains(t, m.commands(), "systemd-run --unit="+provision.JoinUnit,
			"ExecStopPost=/bin/rm -rf /run/", "kubeadm join --config=/run/")
		expect.Equal(t, "configuration for the join", read(t, givenConfig), joinConfiguration)
	})
}

func TestNewNodeStartsGuarded(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.installKubeadm("")
		m.program("systemd-run", systemdRun)
		guarded := join
		guarded.EtcdDir, guarded.Learner = "/var/lib/etcd", datadir.Owner{Cluster: 1, Member: 2}
		do(m, provision.PrepareNode, guarded)
		do(m, provision.JoinNode, guarded)
		guarded.Learner.Member++ // that attempt was given up before its etcd ran
		do(m, provision.JoinNode, guarded)

		const patches = "/run/etcdha-kubeadm-join.yaml.d"
		expect.Contains(t, read(t, givenConfig), "directory: "+patches)
		expect.Contains(t, read(t, patches+"/etcd!guard+json.json"), `"--initial-cluster=cp2=https://`+join.Address+`:2380"`)
		expect.Equal(t, "the patch of the model", read(t, patches+"/"+filepath.Base(patch)), "patch")
		owner, err := datadir.In(guarded.EtcdDir).Owner()
		expect.NoError(t, err)
		expect.Equal(t, "owner of the WAL", owner, guarded.Learner)
	})
}

func TestNewNodeIsAwaitedUntilItsApiserverIsReady(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		refusal(m, provision.AwaitNode, 0, "it has no kube-apiserver")

		var probes atomic.Int32
		ca := newCA(t, "/etc/kubernetes/pki")
		server := http2test.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if probes.Add(1) <= 3 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_, _ = fmt.Fprintln(w, "[+]etcd ok")
		}), ca.Pair(t, "apiserver"))
		port := server.URL[strings.LastIndexByte(server.URL, ':')+1:]
		write(t, apiserverManifest, manifestOf("kube-apiserver", "--etcd-servers="+clientURL, "--secure-port="+port, "--client-ca-file="+ca.File))

		refusal(m, provision.ProbeAPI, none, "status 503")
		refusal(m, provision.AwaitNode, 0, "kube-apiserver is not ready: after 0s")
		do(m, provision.AwaitNode, m.Control.Wait)
		expect.Equal(t, "address", do(m, provision.ProbeAPI, none), "127.0.0.1:"+port)
	})
}

func TestFailedJoinIsReportedAndReset(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const stopped = "/etc/kubernetes/kube-scheduler.yaml"
		m.installKubeadm(`[ $1 != join ] || { echo 'port 10250 is in use' >&2; exit 1; }`)
		m.program("systemd-run", systemdRun)
		m.program("journalctl", "echo the token has expired")
		write(t, "/run/containerd/containerd.sock", "")
		write(t, stopped, "manifest")

		refusal(m, provision.PrepareNode, join, "kubeadm join: exit status 1: port 10250 is in use")
		refusal(m, provision.JoinNode, join, "kubeadm join has failed:\nthe token has expired")
		expect.Equal(t, "the join has failed", do(m, provision.Look, otherPeerURL).JoinFailed, true)

		m.commands()
		do(m, provision.ResetNode, none)
		expect.Contains(t, m.commands(), "systemctl reset-failed "+provision.JoinUnit,
			"kubeadm reset --force --skip-phases=remove-etcd-member --cri-socket=unix:///run/containerd/containerd.sock")
		expect.Equal(t, "stopped manifest", readSetAside(t, stopped), "manifest")
	})
}

// serveConfigMap starts an apiserver whose only object is kubeadm's ConfigMap. The result returns the configuration in that.
func serveConfigMap(t *testing.T) (configuration func() string) {
	var mu sync.Mutex
	var object struct {
		Data map[string]string `json:"data"`
	}
	object.Data = map[string]string{"ClusterConfiguration": clusterConfiguration}

	ca := newCA(t, "/etc/kubernetes/pki")
	server := http2test.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Method == http.MethodPut && json.NewDecoder(r.Body).Decode(&object) != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
		_ = json.NewEncoder(w).Encode(object)
	}), ca.Pair(t, "apiserver"))
	write(t, provision.AdminConfig, fmt.Sprintf(`current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority: %s}}]
users: [{name: u, user: {token: secret}}]`, server.URL, ca.File))

	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return object.Data["ClusterConfiguration"]
	}
}

func TestSettingIsWrittenIntoTheConfigurationOfKubeadm(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		configuration := serveConfigMap(t)
		c := provision.KubeadmChange{Settings: setQuota, IsDryRun: true}
		expect.Equal(t, "differs in a dry run", do(m, provision.SetForKubeadm, c), true)
		expect.Equal(t, "configuration after a dry run", configuration(), clusterConfiguration)

		c.IsDryRun = false
		expect.Equal(t, "differs", do(m, provision.SetForKubeadm, c), true)
		expect.Contains(t, configuration(), "name: quota-backend-bytes", `value: "3221225472"`, "dataDir: /var/lib/etcd")
		expect.Equal(t, "differs afterwards", do(m, provision.SetForKubeadm, c), false)
	})
}

//go:build linux

package controlplane

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// cluster is etcd, a kube-apiserver with every stable API, and a kube-controller-manager with all its controllers. There are no
// nodes. All run in the network of the lab, so there can be one at a time.
type cluster struct {
	t    *testing.T
	dir  string
	etcd etcdclient.Config
}

// encryptedAtRest encrypts some types in each way, and leaves the others plain.
const encryptedAtRest = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{aescbc: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}, {identity: {}}]
- resources: [configmaps, deployments.apps]
  providers: [{aesgcm: {keys: [{name: key1, secret: YWJjZGVmMDEyMzQ1Njc4OTAxMjM0NTY3ODlhYmNkZWY=}]}}]
- resources: [orders.example.com, namespaces]
  providers: [{secretbox: {keys: [{name: key2, secret: ZmVkY2JhOTg3NjU0MzIxMDAxMjM0NTY3ODlhYmNkZWY=}]}}]
`

const apiServer = "https://127.0.0.1:16443"

// startCluster starts a cluster with an EncryptionConfiguration. It ends with the test.
func startCluster(t *testing.T, encryption string) *cluster {
	t.Helper()
	dir := t.TempDir()
	etcd, err := throwaway.New(throwaway.Options{
		Parent:  dir,
		Members: 1,
		Command: []string{tool("etcd37/etcd")},
		Token:   "objects",
		Quota:   1 << 30,
		Now:     time.Now,
	})
	expect.NoError(t, err)
	t.Cleanup(func() { etcd.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	expect.NoError(t, etcd.Start(ctx))

	c := &cluster{t: t, dir: dir, etcd: etcd.Config()}
	for name, content := range map[string]string{
		"encryption.yaml": encryption,
		"tokens":          "lab,admin,1,system:masters\n",
		"kubeconfig": `{apiVersion: v1, kind: Config, current-context: lab, contexts: [{name: lab, context: {cluster: lab, user: admin}}],
  users: [{name: admin, user: {token: lab}}], clusters: [{name: lab, cluster: {server: "` +
			apiServer + `", insecure-skip-tls-verify: true}}]}`,
	} {
		expect.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	_, err = output("openssl", "genrsa", "-out", filepath.Join(dir, "accounts.key"), "2048")
	expect.NoError(t, err)

	c.start("kube-apiserver", "--etcd-servers="+c.etcd.Endpoints[0], "--etcd-cafile="+c.etcd.CACert, "--etcd-certfile="+c.etcd.Cert,
		"--etcd-keyfile="+c.etcd.Key, "--bind-address=127.0.0.1", "--advertise-address=192.0.2.1", "--secure-port=16443", "--cert-dir="+dir,
		"--token-auth-file="+filepath.Join(dir, "tokens"), "--authorization-mode=RBAC",
		"--service-account-issuer=https://lab", "--service-account-key-file="+filepath.Join(dir, "accounts.key"),
		"--service-account-signing-key-file="+filepath.Join(dir, "accounts.key"),
		"--service-cluster-ip-range=198.18.0.0/16", "--encryption-provider-config="+filepath.Join(dir, "encryption.yaml"))
	wait.Until(t, "the apiserver is ready", func(context.Context) error { return withOutput(c.try("kubectl", "get", "--raw", "/readyz")) })

	c.start("kube-controller-manager", "--kubeconfig="+filepath.Join(dir, "kubeconfig"), "--bind-address=127.0.0.1",
		"--secure-port=0", "--leader-elect=true", "--service-account-private-key-file="+filepath.Join(dir, "accounts.key"))
	return c
}

// start starts a program of Kubernetes, which ends with the test.
func (c *cluster) start(name string, args ...string) {
	c.t.Helper()
	log, err := os.Create(filepath.Join(c.t.ArtifactDir(), name+".log"))
	expect.NoError(c.t, err)
	cmd := exec.Command(tool("kubernetes/"+name), args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = lab.FrugalGo, log, log
	expect.NoError(c.t, cmd.Start())
	c.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGKILL)
		_ = cmd.Wait()
		_ = log.Close()
	})
}

// command returns a command line of kubectl or etcdha, connected to the cluster.
func (c *cluster) command(name string, args ...string) *exec.Cmd {
	if name == "kubectl" {
		name = "kubernetes/kubectl"
	}
	cmd := exec.Command(tool(name), args...)
	cmd.Env = c.env()
	return cmd
}

// env returns the environment of an operator who is connected to the cluster.
func (c *cluster) env() []string {
	return append(os.Environ(), "PATH="+bin+":"+tool("kubernetes")+":"+os.Getenv("PATH"),
		"HOME="+c.dir, "KUBECONFIG="+filepath.Join(c.dir, "kubeconfig"),
		"ETCDCTL_ENDPOINTS="+c.etcd.Endpoints[0], "ETCDCTL_CACERT="+c.etcd.CACert, "ETCDCTL_CERT="+c.etcd.Cert, "ETCDCTL_KEY="+c.etcd.Key,
		"ETCDHA_ENCRYPTION_CONFIG="+filepath.Join(c.dir, "encryption.yaml"))
}

// withOutput adds the output of a command to its error, which may be nil.
func withOutput(out string, err error) error { return wait.That(err == nil, "%w: %s", err, out) }

// try runs a command, and returns all its output.
func (c *cluster) try(name string, args ...string) (string, error) {
	out, err := c.command(name, args...).CombinedOutput()
	return string(out), err
}

// must runs a command that has to succeed.
func (c *cluster) must(name string, args ...string) string {
	c.t.Helper()
	out, err := c.try(name, args...)
	if err != nil {
		c.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

// stdout is [cluster.must] without what the command writes to stderr.
func (c *cluster) stdout(name string, args ...string) string {
	c.t.Helper()
	cmd := c.command(name, args...)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, errs.String())
	}
	return string(out)
}

package provision_test

import (
	"os"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/provision"
)

const (
	kubernetesPKI = "/etc/kubernetes/pki/"
	secretsDir    = "/etc/secrets/"
)

func pathsOf(files []provision.NodeFile) (paths []string) {
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return paths
}

// describeCustomNode makes the host a node with files of its own, and describes it.
func describeCustomNode(t *testing.T, m *machine) provision.Node {
	m.installKubeadm("")
	write(t, apiserverManifest, manifestOf("kube-apiserver", "--etcd-servers="+clientURL, "--audit-log-path=/var/lib/audit",
		"--service-account-key-file="+kubernetesPKI+"second.pub", "--service-account-key-file="+kubernetesPKI+"sa.pub",
		"--kubelet-client-key="+kubernetesPKI+"apiserver-kubelet-client.key", "--tls-cert-file="+kubernetesPKI+"own.crt",
		"--tls-sni-cert-key="+secretsDir+"sni.crt,"+secretsDir+"sni.key:example.org"))
	write(t, "/etc/kubernetes/manifests/kube-controller-manager.yaml", manifestOf("kube-controller-manager",
		"--kubeconfig=/etc/kubernetes/controller-manager.conf", "--cloud-config", secretsDir+"binary"))
	write(t, "/etc/kubernetes/manifests/kube-scheduler.yaml", manifestOf("kube-scheduler", "--config="+secretsDir+"scheduler.yaml"))

	for _, name := range []string{"second.pub", "sa.pub", "apiserver-kubelet-client.key", "own.crt", "../controller-manager.conf"} {
		write(t, kubernetesPKI+name, "of the model")
	}
	for _, name := range []string{"sni.crt", "sni.key", "extender.crt", "unused"} {
		write(t, secretsDir+name, "of the model")
	}
	write(t, "/var/lib/audit", "a log")
	write(t, secretsDir+"binary", "\x00")
	write(t, secretsDir+"scheduler.yaml", "caFile: extender.crt\nkeyFile: /etc/lost.key")
	expect.NoError(t, os.Chmod(secretsDir, 0o700))
	expect.NoError(t, os.Chmod(secretsDir+"sni.key", 0o440))

	return do(m, provision.DescribeNode, none)
}

func TestNewNodeGetsTheFilesThatKubeadmDoesNotMake(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const second, own = kubernetesPKI + "second.pub", kubernetesPKI + "own.crt"
		shared := []string{
			second, secretsDir + "binary", secretsDir + "extender.crt", secretsDir + "scheduler.yaml",
			secretsDir + "sni.crt", secretsDir + "sni.key",
		}
		request := join
		request.Node = describeCustomNode(t, m)
		expect.Equal(t, "files", pathsOf(request.Files), slices.Concat(shared, []string{own}))
		expect.Equal(t, "omitted", request.Omitted, []string{"/etc/lost.key: missing here"})

		// The same host now plays the new one.
		expect.NoError(t, os.RemoveAll(secretsDir))
		expect.NoError(t, os.Chmod(kubernetesPKI, 0o710))
		write(t, second, "of the host")
		write(t, own, "of the host")
		expect.Equal(t, "plan", do(m, provision.PlanNodeFiles, request.Files),
			provision.NodeFilePlan{Written: shared, Replaced: []string{second}})

		do(m, provision.PrepareNode, request)
		expect.Equal(t, "key, old key and certificate", []string{read(t, second), readSetAside(t, second), read(t, own)},
			[]string{"of the model", "of the host", "of the host"})
		expectMode(t, kubernetesPKI, 0o710)
		expectMode(t, secretsDir, 0o700)
		expectMode(t, secretsDir+"sni.key", 0o400)
		expect.Equal(t, "plan afterwards", do(m, provision.PlanNodeFiles, request.Files), provision.NodeFilePlan{})

		refusal(m, provision.PlanNodeFiles, []provision.NodeFile{{Path: secretsDir}}, "is a directory")
	})
}

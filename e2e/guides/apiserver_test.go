package guides

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

const apiserverOfGuide = `apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver}
spec:
  containers:
  - name: kube-apiserver
    command:
    - kube-apiserver
    - --advertise-address=%s
    - --secure-port=%s
    - --etcd-cafile=%s
    - --etcd-certfile=%s
    - --etcd-keyfile=%s
    - --etcd-servers=%s
`

// The manifest names two of three members. No apiserver runs.
func TestApiserverGuide(t *testing.T) {
	t.Parallel()
	config := e2etest.StartCluster(t, "37", 3).Config()
	s := newShell(t, "docs/apiserver.md")
	file := filepath.Join(s.dir, "kube-apiserver.yaml")
	address, port, _ := strings.Cut(e2etest.FreeAddress(t), ":")
	servers := strings.Join(config.Endpoints[:2], ",")
	e2etest.WriteFile(t, file, fmt.Sprintf(apiserverOfGuide, address, port, config.CACert, config.Cert, config.Key, servers))
	for i, endpoint := range config.Endpoints {
		s.replace(fmt.Sprintf("https://192.0.2.%d:2379", i+1), endpoint)
	}
	s.replace("/etc/kubernetes/manifests/kube-apiserver.yaml", file)
	s.replace("apiserver show", "apiserver show --file="+file)
	s.replace("apiserver rewire", "apiserver rewire --file="+file+" --copies="+t.TempDir())
	s.repeats("etcdha apiserver show")
	s.repeats("etcdha apiserver rewire")
}

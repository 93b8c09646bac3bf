//go:build linux

package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

var etcdPods = []string{"etcd-0", "etcd-1", "etcd-2"}

// spareVolumes is enough for the first pods, one replacement, and the loss of all claims.
const spareVolumes = 3 + 1 + 3

// corefile serves the names of Services and pods. Its port is that of testdata/coredns.yaml.
const corefile = `.:1053 {
  kubernetes cluster.local {
    kubeconfig /etc/kubernetes/admin.conf kubernetes-admin@kubernetes
  }
}
`

// serveClusterDNS runs CoreDNS as a process on cp1, behind the address that pods use for DNS.
func (n *node) serveClusterDNS() {
	n.t.Helper()
	program, err := os.ReadFile(filepath.Join(bin, "coredns"))
	expect.NoError(n.t, err)
	expect.NoError(n.t, os.WriteFile(n.disk("/root/coredns"), program, 0o755))

	n.write("Corefile", corefile)
	n.write("coredns.yaml", n.testdata("coredns.yaml"))
	n.must("systemd-run --unit dns /root/coredns -conf /root/Corefile; kubectl apply -f coredns.yaml")
}

func (n *node) testdata(name string) string {
	n.t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	expect.NoError(n.t, err)
	return string(text)
}

// A statefulSet is the etcd that statefulset.md assumes, with its operator.
type statefulSet struct {
	operator
	password string // of etcd's user root
}

// deploy starts the StatefulSet, enables authentication, and writes some keys.
func (s *statefulSet) deploy() {
	s.t.Helper()
	var objects strings.Builder
	for i := range spareVolumes {
		name := fmt.Sprint("volume-", i)
		s.must("mkdir -p -m 0700 /var/lib/volumes/" + name + "/lost+found")
		objects.WriteString(strings.ReplaceAll(s.testdata("volume.yaml"), "VOLUME", name))
	}

	etcdImage := strings.TrimSpace(s.must("awk '/image:/ { print $2 }' /etc/kubernetes/manifests/etcd.yaml"))
	objects.WriteString(strings.ReplaceAll(s.testdata("statefulset.yaml"), "ETCD_IMAGE", etcdImage))
	s.write("statefulset.yaml", objects.String())
	s.must(`kubectl patch node cp1 -p '{"spec": {"taints": null}}'
kubectl apply -f statefulset.yaml
kubectl -n db rollout status --timeout=5m statefulset/etcd`)

	s.types(fmt.Sprintf(`kubectl -n db create secret generic etcd-root --from-literal=password=%s
export ETCDCTL_ENDPOINTS=%s ETCDCTL_COMMAND_TIMEOUT=20s
for i in $(seq 20); do etcdctl put /app/$i value-$i; done
etcdctl user add root:%[1]s
etcdctl user grant-role root root
etcdctl auth enable`, s.password, s.endpoints("etcd-0")))
}

// endpoints returns the addresses of pods, because the node cannot resolve their names.
func (s *statefulSet) endpoints(pods ...string) string {
	s.t.Helper()
	addresses := s.types("kubectl -n db get -o jsonpath='{..status.podIP}' pods " + strings.Join(pods, " "))
	return strings.Join(strings.Fields(addresses), ":2379,") + ":2379"
}

// etcdctl returns the beginning of a command that connects to the pods as root.
func (s *statefulSet) etcdctl(pods ...string) string {
	s.t.Helper()
	return fmt.Sprintf("etcdctl --endpoints=%s --user=root:%s --dial-timeout=20s --command-timeout=20s ", s.endpoints(pods...), s.password)
}

// content returns the keys that the story has written, with their values, from the db of one member.
func (s *statefulSet) content(pod string) string {
	s.t.Helper()
	return s.types(s.etcdctl(pod) + "get --consistency=s --prefix /app/")
}

// volumeOf returns the directory of the node that a pod mounts as its data directory.
func (s *statefulSet) volumeOf(pod string) string {
	s.t.Helper()
	return "/var/lib/volumes/" + s.types("kubectl -n db get -o jsonpath='{.spec.volumeName}' pvc data-"+pod)
}

// startWriting writes keys to the pods until stop is called, which returns the acknowledged keys.
//
// An election on a busy machine can fail one write. Two failures in a row mean that the cluster has stopped serving, and fail the test.
func (s *statefulSet) startWriting(pods ...string) (stop func() []string) {
	s.t.Helper()
	writer := s.start(`for ((i = 0; ; i++)); do
  [ ! -e stop-writing ] || break
  if ` + s.etcdctl(pods...) + `put /app/written/$i value >/dev/null; then echo /app/written/$i; else echo failed; fi
  sleep 0.2
done`)

	return func() (acknowledged []string) {
		s.t.Helper()
		s.must("touch stop-writing")
		r := writer.wait()
		expect.NoError(s.t, r.err())
		if strings.Contains(r.stdout, "failed\nfailed\n") {
			s.t.Errorf("etcd has stopped serving:\n%s", r.stderr)
		}

		acknowledged = strings.Fields(strings.ReplaceAll(r.stdout, "failed", ""))
		s.cluster.logf("%d writes were acknowledged, and %d have failed", len(acknowledged), strings.Count(r.stdout, "failed"))
		if len(acknowledged) == 0 {
			s.t.Error("no write was acknowledged")
		}
		return acknowledged
	}
}

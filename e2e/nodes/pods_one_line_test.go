//go:build linux

package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/snapshot"
)

// offersStores creates a claim, and a Service for the S3 server of w1. The lab has no CoreDNS, so dnsmasq resolves its name.
func (c *cluster) offersStores(cp1, w1 *node) {
	c.t.Helper()
	w1.must("systemd-run --unit dns dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/" +
		" --host-record=minio.default.svc.cluster.local,203.0.113.10")
	cp1.must("mkdir -p -m 0700 /var/lib/claim/lost+found")
	for _, name := range []string{"claim.yaml", "service.yaml"} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		expect.NoError(c.t, err)
		cp1.write(name, string(text))
	}
	cp1.must("kubectl apply -f claim.yaml -f service.yaml")
}

// follows types the examples under a heading of kubernetes.md.
func (o operator) follows(heading string) {
	o.t.Helper()
	o.manual(heading) // ends the test if the heading has no examples
	for _, example := range manual.Examples(o.t, "docs/kubernetes.md") {
		if example.Heading == heading {
			o.typesExample(example)
		}
	}
}

func (o operator) typesExample(example manual.Example) {
	o.t.Helper()
	printed := o.types("exec 2>&1\n" + example.Command)
	o.t.Log(printed)
	example.Check(o.t, printed)
}

// bucket returns the flag with which the node reads the bucket of the examples.
func (o operator) bucket() string {
	return fmt.Sprintf(" --store 's3://backups/etcd?endpoint=http://%s:9000&path-style=true'", o.cluster.node("w1").address)
}

// runsOneLine takes a backup without a configuration file. Only the Secret names the server.
func (o operator) runsOneLine() {
	o.t.Helper()
	o.write(o.dir+"/s3.env", fmt.Sprintf(`AWS_ACCESS_KEY_ID=%s
AWS_SECRET_ACCESS_KEY=%[1]s
AWS_REGION=us-east-1
AWS_ENDPOINT_URL=http://%s:9000
AWS_EC2_METADATA_DISABLED=true
`, s3Key, o.cluster.node("w1").address))
	o.follows("Schedule backups with a CronJob")
	o.sees("etcdha restore files latest --identity etcdha-key"+o.bucket(), "same  /etc/kubernetes/pki/ca.key")
	o.removesCronJobs()

	o.types("rm etcdha-key etcdha-key.pub")
	for _, example := range manual.Examples(o.t, "README.md") {
		o.typesExample(example)
	}
	o.removesCronJobs()
}

// savesThroughAService adds a backup to the bucket of runsOneLine, and runs the job prune there.
func (o operator) savesThroughAService() {
	o.t.Helper()
	o.types("rm -f etcdha-key etcdha-key.pub; " + string(snapshot.NewKeyCommand))
	o.follows("Save to S3 in the cluster")
	o.types(strings.Replace(o.manual("Save to S3 in the cluster")[0], "--image", "--keep-last 1 --image", 1))
	o.completes("snapshot", "prune")
	o.types("etcdha snapshot verify latest --identity etcdha-key" + o.bucket())
	o.cluster.node("w1").must("ls /var/lib/s3/backups/etcd/default/*/snapshots/*/db.zst.age")
	o.removesCronJobs()
}

// runsFileOfInit runs its jobs on a claim. The pod of verify mounts nothing of the node, and reads what root has written.
func (o operator) runsFileOfInit() {
	o.t.Helper()
	o.types("etcdha init --config etcdha.yaml --store /var/backups/init")
	const render = "etcdha cronjob manifest --config etcdha.yaml --image IMAGE --pvc etcd-backups"
	if strings.Contains(o.types(render), "AGE-SECRET-KEY") {
		o.t.Error("the objects contain a private key")
	}
	o.types(o.types(render + " 2>&1 >/dev/null"))
	o.follows("Run a configuration file as CronJobs")
	o.types(render + " | kubectl apply -f -")
	o.completes("snapshot", "verify")
	o.sees("etcdha restore files latest --store /var/lib/claim --identity etcdha-recovery-key.txt", "same  /etc/kubernetes/pki/ca.key")
	o.removesCronJobs()

	o.follows("Save to a PersistentVolume or NFS")
	// The kernel may lack NFS, so only the apiserver checks such a volume.
	o.sees("etcdha cronjob manifest --nfs 192.0.2.30:/exports/etcd --schedule @daily --image IMAGE |"+
		" kubectl apply --dry-run=server --validate=strict -o yaml -f -", "server: 192.0.2.30")
	o.removesCronJobs()
}

// completes runs jobs of the cluster default, which have to succeed.
func (o operator) completes(jobs ...string) {
	o.t.Helper()
	for _, job := range jobs {
		name := o.dir + "-" + job
		o.runsJob("default-"+job, name)
		o.t.Log(o.types("kubectl -n kube-system logs job/" + name))
		o.types("kubectl -n kube-system wait --for=condition=Complete --timeout=60s job/" + name)
	}
}

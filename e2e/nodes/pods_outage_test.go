//go:build linux

package nodes

import "strings"

// savesBesideAStoppedMember grows the control plane to three nodes. The only node that takes pods is tainted, and its etcd is down.
// The first Job still takes a backup, and a recovery brings the cluster back from it.
func (o operator) savesBesideAStoppedMember() {
	o.t.Helper()
	c := o.cluster
	cp1, cp2, cp3 := o.node, c.boot("cp2"), c.boot("cp3")
	c.join(cp2, cp1)
	c.join(cp3, cp1)
	cp2.loadImage()

	// As kubeadm did before 1.33, kubelet uses the load balancer. The node then stays Ready without its own apiserver.
	cp2.must(`cd /etc/kubernetes; sed -i "s|^ *server: .*|$(grep ' server: ' admin.conf)|" kubelet.conf; systemctl restart kubelet`)
	o.types(`kubectl cordon cp1 cp3
kubectl taint node cp2 CriticalAddonsOnly=true:NoExecute node-role.kubernetes.io/etcd:NoExecute dedicated=etcd:NoSchedule`)

	// The store is new, so only the data directory of the stopped member names the others.
	o.makesAgeKeys(".")
	o.types("etcdha cronjob manifest --store s3://backups/outage --schedule @yearly --image IMAGE --toleration dedicated=etcd " +
		"--recipients-file recipients.txt --with-files kubeadm | kubectl apply -f -")

	cp2.must("mv /etc/kubernetes/manifests/etcd.yaml /root")
	cp2.eventually("! pgrep -x etcd")
	cp1.eventually("kubectl --request-timeout=10s create configmap after-the-stop -o yaml --dry-run=client | kubectl apply -f -")
	c.until("the load balancer has dropped cp2", func() error {
		return cp2.run("curl -sk --max-time 5 -o /dev/null -w '%{http_code}' https://127.0.0.1:6443/readyz | grep -v 200").err()
	})

	o.completes("snapshot")
	o.sees("kubectl -n kube-system get pods -l job-name=outage-snapshot -o jsonpath={..nodeName}", "cp2")
	o.sees("kubectl -n kube-system logs job/outage-snapshot", "using the other members", "in main, verified")

	cp2.must("mv /root/etcd.yaml /etc/kubernetes/manifests")
	all := []*node{cp1, cp2, cp3}
	c.cutPower(all, all...)
	cp1.recovers("--identity outage/identity.txt" + strings.Replace(o.bucket(), "/etcd?", "/outage?", 1))
	c.isWhole(all, "after-the-stop")
}

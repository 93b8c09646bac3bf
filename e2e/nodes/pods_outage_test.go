//go:build linux

package nodes

import "strings"

// savesDespiteAFailedNode grows the control plane to three nodes, and stops the etcd of one. A CronJob still takes backups, and a
// recovery brings the cluster back from the last of them.
func (o operator) savesDespiteAFailedNode() {
	o.t.Helper()
	c := o.cluster
	cp1, cp2, cp3 := o.node, c.boot("cp2"), c.boot("cp3")
	o.makesAgeKeys(".")
	o.types("etcdha cronjob manifest --store s3://backups/slots --schedule '* * * * *' --encrypt-to none --image IMAGE | " +
		"sed 's/^  schedule:/  suspend: true\\n&/' | kubectl apply -f -")

	c.join(cp2, cp1)
	c.join(cp3, cp1)
	cp2.loadImage()

	o.savesInTheNextSlot(cp2)
	o.savesBesideAStoppedMember(cp2)

	cp2.must("mv /root/etcd.yaml /etc/kubernetes/manifests")
	all := []*node{cp1, cp2, cp3}
	c.cutPower(all, all...)
	cp1.recovers("--identity outage/identity.txt" + strings.Replace(o.bucket(), "/etcd?", "/outage?", 1))
	c.isWhole(all, "after-the-stop")
}

// savesInTheNextSlot stops the etcd of the node that gets the pod of a slot. With kubeadm's own settings, that node's kubelet then
// has no apiserver, and the pod never starts.
func (o operator) savesInTheNextSlot(failed *node) {
	o.t.Helper()
	const kubectl, cronJob = "kubectl --request-timeout=10s -n kube-system ", "cronjob/etcdha-default-snapshot"
	pods := func(fields string) string {
		return kubectl + "get pods -l app.kubernetes.io/name=etcdha -o name --field-selector " + fields + " | grep snapshot"
	}

	o.types("kubectl cordon cp1 cp3; kubectl wait --for=condition=Ready --timeout=120s node/" + failed.name)
	failed.must("mv /etc/kubernetes/manifests/etcd.yaml /root")
	failed.eventually("! pgrep -x etcd")

	// The slot may come only after the node was marked as unreachable.
	const toleration = "/spec/jobTemplate/spec/template/spec/tolerations/0"
	o.eventually(kubectl + "patch " + cronJob + ` --type=json -p '[{"op": "replace", "path": "/spec/suspend", "value": false},
  {"op": "add", "path": "` + toleration + `", "value": {"key": "node.kubernetes.io/unreachable", "operator": "Exists"}}]'`)
	o.eventually(pods("spec.nodeName=" + failed.name))

	o.eventually("kubectl uncordon cp1 && kubectl cordon " + failed.name)
	o.eventually(pods("spec.nodeName=cp1,status.phase=Succeeded"))
	o.types("etcdha snapshot verify latest" + strings.Replace(o.bucket(), "/etcd?", "/slots?", 1))
	o.t.Log(o.types(kubectl + "get pods -l app.kubernetes.io/name=etcdha -o wide"))

	o.types(kubectl + "delete " + cronJob)
}

// savesBesideAStoppedMember runs a Job on a tainted node whose etcd is down.
func (o operator) savesBesideAStoppedMember(cp2 *node) {
	o.t.Helper()
	c, cp1 := o.cluster, o.node

	// As kubeadm did before 1.33, kubelet uses the load balancer. The node is then Ready without its own apiserver.
	cp2.must(`cd /etc/kubernetes; sed -i "s|^ *server: .*|$(grep ' server: ' admin.conf)|" kubelet.conf; systemctl restart kubelet`)
	o.types(`kubectl cordon cp1; kubectl uncordon cp2
kubectl taint node cp2 CriticalAddonsOnly=true:NoExecute node-role.kubernetes.io/etcd:NoExecute dedicated=etcd:NoSchedule`)

	// The store is new, so only the data directory of the stopped member names the others.
	o.types("etcdha cronjob manifest --store s3://backups/outage --schedule @yearly --image IMAGE --toleration dedicated=etcd " +
		"--recipients-file recipients.txt | kubectl apply -f -")

	cp1.eventually("kubectl --request-timeout=10s create configmap after-the-stop -o yaml --dry-run=client | kubectl apply -f -")
	c.until("the load balancer has dropped cp2", func() error {
		return cp2.run("curl -sk --max-time 5 -o /dev/null -w '%{http_code}' https://127.0.0.1:6443/readyz | grep -v 200").err()
	})

	o.completes("snapshot")
	o.sees("kubectl -n kube-system get pods -l job-name=outage-snapshot -o jsonpath={..nodeName}", "cp2")
	o.sees("kubectl -n kube-system logs job/outage-snapshot", "using the other members", "in main, verified")
}

//go:build linux

package nodes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/e2e/lab"
)

const (
	webAddress = "203.0.113.80"
	webPage    = "served by the lab"
)

// web runs on any node. It leaves a node that is lost after 10 seconds, and not after the default of 5 minutes.
const web = `apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      containers:
        - name: httpd
          image: ` + lab.Busybox + `
          command: [sh, -c, "echo ` + webPage + ` >/tmp/index.html && exec httpd -f -p 8080 -h /tmp"]
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: default}
spec:
  clusterIP: ` + webAddress + `
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
`

// newPod is a Pod for the scheduler to place. Its name is the argument.
const newPod = `apiVersion: v1
kind: Pod
metadata: {name: %s, namespace: default}
spec:
  restartPolicy: Never
  tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
  containers: [{name: main, image: "` + lab.Busybox + `", command: ["true"]}]
`

// deploy creates the Deployment and the Service default/web, and waits until they answer.
func (c *cluster) deploy() {
	c.t.Helper()
	c.until("web is created", func() error { return c.onControlPlane(apply(web)) })
	c.answers()
}

// serves waits until what deploy has created answers through its Service, and until a new Pod is scheduled and has run.
func (c *cluster) serves() {
	c.t.Helper()
	c.answers()
	// The scheduler may choose a node that is lost but still counts as Ready, so each attempt has a Pod of its own.
	c.until("a new Pod has run", func() error {
		name := "new-" + strings.ToLower(rand.Text()[:8])
		return c.onControlPlane(apply(fmt.Sprintf(newPod, name)) + fmt.Sprintf(`
trap 'kubectl delete pod %s --wait=false --request-timeout=20s' EXIT
timeout 60 kubectl wait --for=jsonpath={.status.phase}=Succeeded pod/%[1]s --timeout=45s`, name))
	})
}

func (c *cluster) answers() {
	c.t.Helper()
	c.until("web answers through its Service", func() error {
		return c.onControlPlane(fmt.Sprintf("timeout 5 busybox wget -qO- http://%s | grep -x '%s'", webAddress, webPage))
	})
}

func apply(manifest string) string {
	return "kubectl apply --validate=false --request-timeout=20s -f - <<'END'\n" + manifest + "END"
}

// onControlPlane runs lines on the nodes that are on and have admin.conf, until they succeed on one.
func (c *cluster) onControlPlane(lines string) error {
	errs := []error{errors.New("no control-plane node has succeeded")}
	for _, n := range c.nodes {
		_, err := n.host.Output(c.t.Context(), "set -e; test -e $KUBECONFIG\n"+lines)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

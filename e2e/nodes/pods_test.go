//go:build linux

package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// TestPods runs the lines of kubernetes.md. Each way to run etcdha in Kubernetes takes a backup under a real kubelet, in the image
// of deploy/Dockerfile.
func TestPods(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1, w1 := c.node("cp1"), c.boot("w1")
	w1.showSwap()
	c.worker(w1, cp1)
	cp1.loadImage()
	w1.loadImage()
	w1.serveS3()
	c.offersStores(cp1, w1)

	operator{cp1, "daemonset"}.runsDaemonSet()
	operator{cp1, "deployment"}.runsDeployment()
	operator{cp1, "cronjobs"}.runsCronJobs()
	operator{cp1, "one-line"}.runsOneLine()
	operator{cp1, "service"}.savesThroughAService()
	operator{cp1, "init"}.runsFileOfInit()
	operator{cp1, "chart"}.installsChart()
	operator{cp1, "outage"}.savesDespiteAFailedNode()
	c.staysInside(cp1)
}

// An operator types lines on a node, in a directory with etcdha.yaml and its secrets.
type operator struct {
	*node
	dir string
}

var placeholders = strings.NewReplacer("IMAGE", image, "REPOSITORY", imageRepository, "TAG", imageTag)

// prepared returns the lines with the placeholders of the manual replaced. The log of a daemon has no end, so it is not followed.
func (o operator) prepared(lines string) string {
	lines = regexp.MustCompile(`(?m)( logs -l .*) -f$`).ReplaceAllString(lines, "$1")
	return fmt.Sprintf("set -eo pipefail; mkdir -p %s; cd %[1]s\n%s", o.dir, placeholders.Replace(lines))
}

func (o operator) types(lines string) string {
	o.t.Helper()
	return o.must(o.prepared(lines))
}

// sees checks that the lines print all of the wanted texts.
func (o operator) sees(lines string, wanted ...string) {
	o.t.Helper()
	if err := o.prints(lines, wanted...); err != nil {
		o.t.Fatal(err)
	}
}

// prints returns an error unless the lines succeed and print all of the wanted texts.
func (o operator) prints(lines string, wanted ...string) error {
	r := o.run(o.prepared(lines))
	for _, want := range wanted {
		if r.code == 0 && !strings.Contains(r.stdout+r.stderr, want) {
			return fmt.Errorf("%s does not print %q:\n%s%s", lines, want, r.stdout, r.stderr)
		}
	}
	return r.err()
}

func (o operator) manual(heading string) []string {
	o.t.Helper()
	return blocks(o.t, "kubernetes.md", heading)
}

// configures writes etcdha.yaml from a file in testdata.
func (o operator) configures(name string) {
	o.t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	expect.NoError(o.t, err)
	o.write(o.dir+"/etcdha.yaml", string(text))
}

func (o operator) makesAgeKeys(dir string) {
	o.t.Helper()
	o.types(fmt.Sprintf("mkdir -p %s; cd %[1]s; age-keygen -o identity.txt; age-keygen -y identity.txt >recipients.txt", dir))
}

// verifiesAndRehearses runs those jobs in the pod of a daemon, once it has taken its first backup, and checks that the store has the
// result. store has the flags with which the node reads the store.
func (o operator) verifiesAndRehearses(namespace, daemon, store string) {
	o.t.Helper()
	o.cluster.until(daemon+" has taken a backup", func() error { return o.prints("etcdha snapshot verify latest " + store) })
	for _, job := range []string{"verify", "rehearse"} {
		o.types(fmt.Sprintf("kubectl -n %s exec %s -- /etcdha daemon --once %s --config /etc/etcdha/config.yaml", namespace, daemon, job))
	}
	o.types("etcdha snapshot verify latest-rehearsed " + store)
}

// podsEnd waits until the pods of etcdha are gone.
func (o operator) podsEnd() {
	o.t.Helper()
	o.cluster.until("the pods have ended", func() error {
		return o.prints("kubectl get pods -A -l app.kubernetes.io/name=etcdha", "No resources found")
	})
}

// passesLivenessProbe returns a line that asks as kubelet does. kubelet itself would show a wrong probe only after a minute.
func passesLivenessProbe(object string) string {
	const url = "{range ..livenessProbe.httpGet}{.scheme}://{.host}:{.port}{.path}{end}"
	return fmt.Sprintf(`curl -sS --fail --insecure "$(kubectl -n kube-system get %s -o jsonpath='%s')"`, object, url)
}

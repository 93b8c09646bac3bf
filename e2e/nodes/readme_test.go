//go:build linux

package nodes

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// A reader protects three nodes with the lines of the README, and recovers them after two have lost etcd's data.
func TestReadmeOnNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	all := []*node{c.node("cp1"), c.node("cp2"), c.node("cp3")}
	cp1, outside := all[0], c.bootBare("cp9")
	filled := strings.NewReplacer(
		"=KEY", "="+siteWriter,
		"=SECRET", "="+siteWriterSecret,
		"s3://BUCKET/etcd?region=REGION", startSiteStore(outside),
		"WEBHOOK", startWebhook(outside),
	)

	examples := manual.Examples(t, "README.md")
	if len(examples) != 5 {
		t.Fatalf("the README has %d examples for this story, want 5", len(examples))
	}
	credentials, setUp, start, status, recovery := examples[0], examples[1], examples[2], examples[3], examples[4]

	setUp.Check(t, cp1.typesAtATerminal(filled.Replace(credentials.Command+"\n"+setUp.Command)))
	start.Check(t, cp1.typesAtATerminal(start.Command))
	cp1.must("rm " + recoveryKey)
	for _, n := range all {
		n.types("etcdha member guard")
	}

	cp1.eventually(status.Command)
	status.Check(t, cp1.typesAtATerminal(status.Command))

	cp1.eventually("kubectl create configmap before")
	c.cutPower(all[1:], all[1:]...)
	recovery.Check(t, cp1.typesAtATerminal(recovery.Command))
	c.isWhole(all, "before")
}

// typesAtATerminal runs lines that have to succeed, and answers a question with yes. It returns what stays on the screen.
func (n *node) typesAtATerminal(lines string) string {
	n.t.Helper()
	n.write("typed.sh", lines)

	written := n.must(`: >transcript
{ until grep -qE 'Type yes|^Script done' transcript; do sleep 0.2; done; echo yes; } |
  script --quiet --flush --return --command 'stty cols 120; bash typed.sh' transcript`)
	screen := e2etest.Screen(written)
	n.cluster.logf("%s", screen)
	return screen
}

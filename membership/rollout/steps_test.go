package rollout

import (
	"fmt"
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/membership"
)

// A stepList is a [Progress] that keeps the steps.
type stepList []string

func (l *stepList) Doing(step string) { *l = append(*l, step) }
func (*stepList) Done(string)         {}
func (*stepList) Waiting(string)      {}

func describeStep(p membership.Planned) string { return fmt.Sprint(p.Step.Kind, p.Step.PeerURLs) }

func listSteps(plan []membership.Planned, onHosts Steps) (all stepList) {
	for i, p := range plan {
		all = append(all, onHosts.Before[i]...)
		all = append(all, describeStep(p))
	}
	return append(all, onHosts.After...)
}

func (c *command) hasPrintedItsPlan() {
	c.t.Helper()
	if diff := cmp.Diff(c.planned, c.printed); diff != "" {
		c.t.Errorf("steps (-planned +printed):\n%s", diff)
	}
}

// The tests of killed changes compare the steps of the commands that continue them or give them up.
func TestPlannedStepsAreThePrintedSteps(t *testing.T) {
	dramas := map[string]drama{
		"replace this host":   {cluster: three, line: "replace m1 m4"},
		"replace a dead node": {cluster: oneDead, isStacked: true, line: "replace m3 m4 --control-plane --gone=m3"},
		"end an alarm":        {cluster: "m1 leader\nm2 nospace\nm3", line: setQuota},
		"leave an alarm":      {cluster: "m1 leader nospace db=2GiB\nm2 db=2GiB\nm3 db=2GiB", isStacked: true, line: setQuota + " m2 m3"},
	}
	maps.Copy(dramas, changes)
	maps.Copy(dramas, restarts)

	forEach(t, dramas, func(t *testing.T, d drama) {
		c := d.newSite(t).must(d.line)
		c.hasPrintedItsPlan()
		if len(c.printed) < 2 {
			t.Errorf("too few steps: %q", c.printed)
		}
	})
}

package membercmd

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Between the plan and its steps, another program promotes the new member, and the planned leader becomes slower than the others.
func TestPlannedStepsAreThePrintedSteps(t *testing.T) {
	cluster := membershiptest.New(t, "m1 leader\nm2\nm3")
	var screen strings.Builder
	c := new(cmdline.Call)
	c.Stdout, c.Stderr = &screen, &screen
	r := newStepReporter(&memberChange{Call: c, stepOptions: new(stepOptions)})

	peerURLs := []string{"https://192.0.2.4:2380"}
	joinAsKubeadm := func(ctx context.Context, event membership.Event) error {
		if event.Step != membership.EventStart {
			return nil
		}

		cluster.Slow("m2", 50*time.Millisecond)
		cluster.Start("m4")
		expect.NoError(t, cluster.Sleep(ctx, time.Minute))

		promotion := quorum.Step{Kind: quorum.Promote, ID: r.added}
		return cluster.Change(ctx, cluster.Endpoints()[0], membership.Step{Step: promotion})
	}
	e := membership.Executor{
		Client: cluster, Endpoints: cluster.Endpoints(), Now: cluster.Now, Sleep: cluster.Sleep, Reporter: r, OnStep: joinAsKubeadm,
	}
	_, err := e.Run(t.Context(), membership.Replace("m1", "m4", peerURLs))
	expect.NoError(t, err)

	steps := func(pattern string) (all []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(screen.String(), -1) {
			all = append(all, match[1])
		}
		return all
	}
	if diff := cmp.Diff(steps(`(?m)^ +\d+  (.*?)  `), steps(`(?m)^-> (.*)`)); diff != "" {
		t.Errorf("steps (-planned +printed):\n%s", diff)
	}
	expect.Contains(t, screen.String(), "it was promoted while it joined", "-> move the leader to m2")
}

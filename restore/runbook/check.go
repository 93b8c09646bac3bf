package runbook

import (
	"context"
	"fmt"
	"os"

	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/rehearsal"
)

// AddCheck extends a rehearsal, which is a test restore into a temporary cluster, so that it also tests the runbook. Each
// added stage destroys members of the temporary cluster, and then runs the runbook's recovery commands against that cluster.
// etcdhaPath is the path of the etcdha executable.
func (c *Cluster) AddCheck(o *rehearsal.Options, etcdhaPath string) {
	for _, d := range []struct {
		name     string
		disaster func(*Cluster) Disaster
		survive  func(members int) int
	}{
		{"member lost", (*Cluster).memberLost, func(members int) int { return members - 1 }},
		{"quorum lost", (*Cluster).quorumLost, func(members int) int { return members / 2 }},
		{"data lost", (*Cluster).dataLost, func(int) int { return 0 }},
	} {
		if o.Members == 1 && d.name != "data lost" {
			continue
		}

		o.Then = append(o.Then, rehearsal.Stage{Name: d.name, Run: func(ctx context.Context, temporary *throwaway.Cluster) (string, error) {
			left := d.survive(len(temporary.Members))
			t := &runner{runbook: c, cluster: temporary, etcdha: etcdhaPath, left: temporary.Members[:left], lost: temporary.Members[left:]}
			for _, m := range t.lost {
				temporary.KillMember(m)
				if err := os.RemoveAll(m.DataDir); err != nil {
					return "", err
				}
			}

			start := o.Now()
			if err := t.recover(ctx, d.disaster); err != nil {
				return "", err
			}
			return fmt.Sprintf("%d commands; all members were serving again after %.1f s", t.ran, o.Now().Sub(start).Seconds()), nil
		}})
	}
}

// recover runs each step of a disaster's recovery on the step's hosts, and waits until all members are serving.
func (t *runner) recover(ctx context.Context, disaster func(*Cluster) Disaster) error {
	for i, step := range disaster(t.describe(t.cluster.Members[0])).Steps {
		for _, m := range t.membersOn(step.On) {
			for _, command := range disaster(t.describe(m)).Steps[i].Commands {
				if err := t.run(ctx, m, command); err != nil {
					return err
				}
			}
		}
	}

	return t.cluster.WaitReady(ctx)
}

// membersOn returns the temporary members that stand in for the hosts of a step. It returns nil for kube-apiserver hosts.
func (t *runner) membersOn(hosts Hosts) []*throwaway.Server {
	switch hosts {
	case EveryMember, RunningMembers:
		return t.cluster.Members
	case LeftMembers:
		return t.left
	case LostMember:
		return t.lost
	case OneMember, NewestMember:
		return t.cluster.Members[:1]
	case OtherMembers:
		return t.cluster.Members[1:]
	}
	return nil
}

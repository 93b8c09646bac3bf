package recovery

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// withNewHost adds the empty host m9 to a world, and lists it in --target with the given members of the cluster.
func withNewHost(description string, members ...int) *View {
	v := world(description)
	h := newHost(member(9), State{}, []string{"empty", "off"})
	h.Backup, h.Named = v.Backup, true
	v.Hosts = append([]*Host{h}, v.Hosts...)

	for _, i := range append(members, 9) {
		v.Target = append(v.Target, membership.TargetMember{Name: member(i).Name, PeerURLs: member(i).PeerURLs})
	}
	return v
}

// Somebody who lists only a new host wants a copy, and not another voter of the original.
func TestATargetWithoutAMemberIsRefused(t *testing.T) {
	for _, hosts := range []string{"whole", "whole, whole, whole", "whole, whole, empty", "whole off, whole off, whole off"} {
		if plan, err := withNewHost(hosts).plan(); !errors.Is(err, fail.ErrUnsafe) {
			t.Errorf("%s: got %s, want a refusal", hosts, steps(plan, err))
		}

		sameName := withNewHost(hosts)
		sameName.Target[0].Name = "m1"
		if plan, err := sameName.plan(); !errors.Is(err, fail.ErrUnsafe) {
			t.Errorf("%s, with the name of a member: got %s, want a refusal", hosts, steps(plan, err))
		}
	}
}

func TestATargetMayAddAHost(t *testing.T) {
	for name, v := range map[string]*View{
		"beside a member":       withNewHost("whole", 1),
		"after the loss of all": withNewHost("empty off, empty off"),
	} {
		if _, err := v.plan(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

package membership_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// A plan has the quorum before, during and after each step, its warnings, and the step at which it would end.
func TestPlansAreJudgedStepByStep(t *testing.T) {
	for _, p := range []struct {
		name, cluster string
		goal          membership.Goal
		want          string
	}{
		{
			"grow", "m1 leader", reach(t, "m1 1, m2 2, m3 3"), `
			add m2 0: 1/1 1/1 1/1
			heal m2 0: 1/1 1/1 1/1
			promote m2 0: 1/1 1/1 2/2
			add m3 0: 2/2 2/2 2/2
			heal m3 0: 2/2 2/2 2/2
			promote m3 0: 2/2 2/2 3/3`,
		},
		{
			"replace a dead member", "m1 leader\nm2\nm3 stopped id=deadbeef00000003", membership.Replace("m3", "m3", nil), `
			remove m3 deadbeef00000003: 2/3 2/3 2/2
			add m3 0: 2/2 2/2 2/2
			heal m3 0: 2/2 2/2 2/2
			promote m3 0: 2/2 2/2 3/3`,
		},
		{
			"an even end has its cost", "m1 leader\nm2\nm3 id=deadbeef00000003", membership.Remove("m3"), `
			remove m3 deadbeef00000003: 3/3 2/2 2/2
			  2 voters can lose none, the same fault tolerance as 1 voter`,
		},
		{
			"an update may lose the member", "m1 leader\nm2\nm3 id=deadbeef00000003", membership.Update("m3", []string{url(9)}), `
			update m3 deadbeef00000003: 3/3 2/3 3/3
			  the new peer URLs have not been tested: ` +
				`etcdha member restart m3 --ssh --set listen-peer-urls=https://192.0.2.9:2380 ` +
				`--set initial-advertise-peer-urls=https://192.0.2.9:2380`,
		},
		{
			"several members move", "m1 leader id=deadbeef00000001\nm2 id=deadbeef00000002\nm3", reach(t, "m1 11, m2 12, m3 3"), `
			update m1 deadbeef00000001: 3/3 2/3 3/3
			  the new peer URLs have not been tested, and the next step cannot run until the member has restarted: ` +
				`etcdha member restart m1 --ssh --set listen-peer-urls=https://192.0.2.11:2380 ` +
				`--set initial-advertise-peer-urls=https://192.0.2.11:2380
			update m2 deadbeef00000002: 3/3 2/3 3/3
			  the new peer URLs have not been tested: ` +
				`etcdha member restart m2 --ssh --set listen-peer-urls=https://192.0.2.12:2380 ` +
				`--set initial-advertise-peer-urls=https://192.0.2.12:2380`,
		},
		{
			"what is refused", "m1 leader\nm2\nm3 stopped", membership.Add("m4", []string{url(4)}, true), `
			add m4 0: 2/3 2/3 2/3
			  add a learner: the voter m3 does not answer; first: start m3; if it is gone for good: etcdha member remove m3 --ssh --gone=m3
			heal m4 0: 2/3 2/3 2/3
			promote m4 0: 2/3 2/3 3/4
			  4 voters can lose 1, the same fault tolerance as 3 voters`,
		},
		{
			"quorum is lost", "m1\nm2 stopped\nm3 stopped", membership.Add("m4", []string{url(4)}, true), `
			add m4 0: 0/3 0/3 0/3
			  add a learner: no leader is responding, so the state of the 3 voters is unknown (quorum is 2); ` +
				installer.Commands{}.NoQuorum().Text + `
			heal m4 0: 0/3 0/3 0/3
			promote m4 0: 0/3 0/4 0/4
			  promote m4: no leader is responding, so the state of the 3 voters is unknown (quorum is 2); ` +
				installer.Commands{}.NoQuorum().Text + `
			  4 voters can lose 1, the same fault tolerance as 3 voters`,
		},
		{
			"an alarm keeps the lock away", "m1 leader nospace\nm2\nm3 id=deadbeef00000003", membership.Replace("m3", "m4", []string{url(4)}), `
			add m4 0: 3/3 3/3 3/3
			heal m4 0: 3/3 3/3 3/3
			promote m4 0: 3/3 3/3 4/4
			remove m3 deadbeef00000003: 4/4 4/4 3/3
			  remove m3: cannot take the cluster lock while an etcd alarm is active; clear the alarm first. To see it, run etcdha alarm list`,
		},
		{
			"a bug of a version", "m1 leader version=3.6.11\nm2 version=3.6.11\nm3 version=3.6.11\nm4 learner version=3.6.11 id=deadbeef00000004",
			membership.Update("m4", []string{url(9)}), `
			update m4 deadbeef00000004: 3/3 3/3 3/3
			  update m4: m1 runs etcd 3.6.11, which turns a learner into a voter when its peer URLs are updated; ` +
				`remove the learner and add it with the new URLs, or upgrade to etcd 3.5.31, 3.6.12 or later first
			  the new peer URLs have not been tested: ` +
				`etcdha member restart m4 --ssh --set listen-peer-urls=https://192.0.2.9:2380 ` +
				`--set initial-advertise-peer-urls=https://192.0.2.9:2380`,
		},
	} {
		o := observe(t, membershiptest.New(t, p.cluster))
		steps, err := p.goal.Steps(o)
		if err != nil {
			t.Fatal(p.name, err)
		}
		var got, want []string
		for _, planned := range membership.MakePlan(o, steps) {
			b, d, a := planned.Before, planned.During, planned.After
			got = append(got, fmt.Sprintf("%s %s: %d/%d %d/%d %d/%d",
				planned.Step, planned.Step.ID, b.Able, b.Voters, d.Able, d.Voters, a.Able, a.Voters))
			if err := planned.Refused(); err != nil {
				got = append(got, strings.Split(err.Error()+"; "+planned.Remedy().Text, "\n")...)
			}
			for _, warning := range planned.Warnings {
				got = append(got, warning.Text)
			}
		}
		for line := range strings.Lines(p.want) {
			if line = strings.TrimSpace(line); line != "" {
				want = append(want, line)
			}
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", p.name, diff)
		}
	}
}

// A voter that is down may only be rebooting, so the remedy is to start it. A voter that answers need not be
// started.
func TestRemedyStartsMembersFirst(t *testing.T) {
	for condition, want := range map[string]string{
		"stopped": "first: start m3; if it is gone for good: etcdha member remove m3 --ssh --gone=m3",
		"lagging": "first: let m3 catch up; if it is gone for good: etcdha member remove m3 --ssh --gone=m3",
		"corrupt": "first: etcdha member remove m3 --ssh",
	} {
		c := membershiptest.New(t, "m1 leader\nm2\nm4\nm3 "+condition)

		_, err := newOperator(c, c).Run(t.Context(), membership.Add("m5", []string{url(5)}, true))

		expect.Equal(t, condition, fail.Hint(err).Text, want)
	}
}

// No member can be added while another voter is down, so replacing one of two lost voters begins with removing the other.
func TestTwoOfFiveAreLost(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4 stopped\nm5 stopped")

	_, err := newOperator(c, c).Run(t.Context(), membership.Replace("m4", "n4", []string{url(9)}))

	expect.Equal(t, "hint", fail.Hint(err).Text, "first: start m5; if it is gone for good: etcdha member remove m5 --ssh --gone=m5")
}

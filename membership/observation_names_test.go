package membership_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

const namedCluster = `
	m1 leader peer=https://192.0.2.1:2380
	m2 peer=https://192.0.2.12:2380,https://m2.example.com:2380 id=abc
	abc peer=https://[2001:db8::3]:2380
	m4 peer=https://192.0.2.4:2380
	m5 peer=https://192.0.2.4:2480`

func TestEachWayToNameAMember(t *testing.T) {
	o := observe(t, membershiptest.New(t, namedCluster))

	for who, want := range map[string]string{
		"m2": "m2", "abc": "abc", "0abc": "m2", "192.0.2.1": "m1", "192.0.2.12": "m2", "m2.example.com:2380": "m2",
		"2001:db8::3": "abc", "https://192.0.2.4:2480": "m5", "192.0.2.1:2379": "m1",
	} {
		m, err := o.Named(who)
		expect.NoError(t, err)
		expect.Equal(t, who, m.Name, want)
	}
}

func TestARepeatedRemovalSparesTheSuccessorOnTheSameHost(t *testing.T) {
	o := observe(t, membershiptest.New(t, "m1 leader\nm2\nnode3-new peer=https://node3:2380"))

	_, err := membership.Remove("node3").Steps(o)

	expect.Contains(t, err, `no member "node3"`)
}

// A replacement must not take an ambiguous address for a member that is already gone.
func TestAnAddressOfTwoMembersIsRefused(t *testing.T) {
	o := observe(t, membershiptest.New(t, namedCluster))

	for _, goal := range []membership.Goal{
		membership.Remove("192.0.2.4"), membership.Replace("192.0.2.4", "m6", []string{url(6)}), membership.MoveLeader("192.0.2.4"),
	} {
		_, err := goal.Steps(o)
		expect.Equal(t, "hint", fail.Hint(err).Text, "name one of them: m4, m5")
	}
}

// After an interruption, the address leads to the new member, which may still be catching up.
func TestAReplacementByAddressKeepsItsNewMember(t *testing.T) {
	o := observe(t, membershiptest.New(t, "m1 leader\nm2\nm3 lagging"))

	steps, err := membership.Replace("192.0.2.3", "m3", []string{url(3)}).Steps(o)

	expect.NoError(t, err)
	expect.Equal(t, "steps", words(steps), "heal m3")
}

// etcd takes two URLs with one name for one member, and exits.
func TestTheListForANewMemberHasEachNameOnce(t *testing.T) {
	o := observe(t, membershiptest.New(t, "etcd leader id=a1\netcd id=a2\nm3 id=a3\nm4 never-started id=a4\nm5 learner never-started id=a5"))

	got := membership.NewMember(o, 0xa5, "m5").InitialCluster

	expect.Equal(t, "--initial-cluster", got, "a1="+url(1)+",a2="+url(2)+",m3="+url(3)+",a4="+url(4)+",m5="+url(5))
}

func TestAnAddedLearnerCannotTakeTheNameOfAnotherMember(t *testing.T) {
	o := observe(t, membershiptest.New(t, "m1 leader\nm2\nm3\nm4 learner never-started"))

	_, err := membership.Add("m2", []string{url(4)}, true).Steps(o)

	expect.Equal(t, "hint", fail.Hint(err).Text, "give the new member another name")
}

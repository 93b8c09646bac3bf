package membership_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// The data of a majority decide which member is corrupt, not the alarm.
func TestCorruptMembers(t *testing.T) {
	for _, c := range []struct {
		name, cluster, count, text, remedy string
	}{
		{"the alarm is right", "m1 leader\nm2 corrupt\nm3", "3 voters, 2 healthy, 1 corrupt, quorum 2: can lose none",
			"m2 differs from the majority: the cluster accepts no writes, but still serves reads, which may return wrong data",
			"stop m2, then: etcdha member replace m2 NEW --peer-urls=URL; then etcdha alarm disarm"},
		{
			"the leader is wrong and blames a follower",
			"m1\nm2 leader differs\nm3 blamed",
			"3 voters, 2 healthy, 1 corrupt, quorum 2: can lose none",
			"m2 differs from the majority: the cluster accepts no writes, but still serves reads, which may return wrong data. " +
				"The alarm names m3, but that member's data is correct",
			"stop m2, then: etcdha member replace m2 NEW --peer-urls=URL; then etcdha alarm disarm",
		},
		{"the alarm names nobody", "m1 leader\nm2 differs\nm3\nx ghost id=0 blamed", "3 voters, 2 healthy, 1 corrupt, quorum 2: can lose none",
			"m2 differs from the majority: *", "stop m2, then: *"},
		{
			"whom it named is gone, and was not the wrong one",
			"m1\nm2 leader differs\nm4\nx ghost id=beef blamed",
			"3 voters, 2 healthy, 1 corrupt, quorum 2: can lose none",
			"m2 differs from the majority: *",
			"stop m2, then: *",
		},
		{"the member with wrong data is gone", "m1 leader\nm2\nm3 blamed", "3 voters, 3 healthy, quorum 2: can lose 1",
			"all voters have the same data, but the CORRUPT alarm still blocks writes", "etcdha alarm disarm"},
		{"a learner is named", "m1 leader\nm2\nm3\nm4 learner blamed", "3 voters, 3 healthy, quorum 2: can lose 1",
			"m4 differs from *", "etcdha member remove m4; then etcdha alarm disarm"},
		{"the wrong one was stopped", "m1 leader\nm2 differs stopped\nm3 blamed", "3 voters, 2 healthy, quorum 2: can lose none",
			"etcd reported corruption. The voters that were compared agree, but m2 could not be compared: *",
			"start m2, and check again. If you know that its data is corrupt: etcdha member replace m2 NEW --peer-urls=URL; " +
				"then etcdha alarm disarm"},
		{"two of five are wrong", "m1 leader differs\nm2\nm3 blamed\nm4 differs\nm5", "5 voters, 3 healthy, 2 corrupt, quorum 3: can lose none",
			"m1 and m4 differ from the majority: *",
			"etcdha member remove m1; stop m4, then: etcdha member replace m4 NEW --peer-urls=URL; then etcdha alarm disarm"},
		{
			"a learner stands in the way of a new member",
			"m1 leader\nm2 corrupt\nm3\nm4 learner",
			"3 voters, 2 healthy, 1 corrupt, quorum 2: can lose none",
			"m2 differs from *",
			"etcdha member remove m2; then etcdha alarm disarm",
		},
		{
			"one is wrong and one is stopped",
			"m1 leader\nm2 corrupt\nm3\nm4\nm5 stopped",
			"5 voters, 3 healthy, 1 corrupt, quorum 3: can lose none",
			"m2 differs from *",
			"start m5, and check again. If you know that its data is corrupt: etcdha member remove m2; " +
				"etcdha member replace m5 NEW --peer-urls=URL; then etcdha alarm disarm",
		},
		{"two that differ", "m1 leader\nm2 corrupt", "2 voters, 2 healthy, quorum 2: can lose none",
			"members have different data, and etcdha found no majority that agrees: *",
			"compare the members with an older backup: *"},
		{"two that differ, and one that could decide", "m1 leader\nm2 corrupt\nm3 stopped", "3 voters, 2 healthy, quorum 2: can lose none",
			"members have different data, and etcdha found no majority *",
			"start m3 (its data may break the tie), then compare again: etcdha member status --hash; or compare the members *"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := lookFrom(t, membershiptest.New(t, c.cluster))
			if got := o.State().Count().String(); got != c.count {
				t.Errorf("%s, want %s", got, c.count)
			}
			f := o.AlarmFinding(o.Alarms[0])
			if !begins(f.Text, c.text) || !begins(f.Remedy.Text, c.remedy) {
				t.Errorf("%s\n-> %s\nwant %s\n-> %s", f.Text, f.Remedy, c.text, c.remedy)
			}
			if got, want := o.Outlived(o.Alarms[0]), c.remedy == "etcdha alarm disarm"; got != want {
				t.Errorf("the alarm has outlived its reason: %t", got)
			}
		})
	}
}

// If a running voter computes no hash, it is not known to be right or wrong. No backup is needed to decide,
// because a majority has the same data.
func TestVoterWithoutHash(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 blamed")
	o, err := membership.Observe(t.Context(), c, lookAt(c))
	if err == nil {
		_, err = membership.AgreeHash(t.Context(), &hashless{c, "m2"}, o)
	}
	if err != nil {
		t.Fatal(err)
	}
	f := o.AlarmFinding(o.Alarms[0])
	const text = "etcd reported corruption. The voters that were compared agree, but m2 could not be compared: *"
	const remedy = "check again: etcdha member status --hash; if m2 still cannot be compared: stop m2, then: " +
		"etcdha member replace m2 NEW --peer-urls=URL; then etcdha alarm disarm"
	if !begins(f.Text, text) || f.Remedy.Text != remedy {
		t.Errorf("%s\n-> %s", f.Text, f.Remedy)
	}
	follow(t, c, f.Remedy.Text)
}

// hashless is a cluster in which one member computes no hash.
type hashless struct {
	*membershiptest.Cluster
	who string
}

func (h *hashless) Hash(ctx context.Context, endpoint string, revision int64) (membership.Hash, error) {
	if s, err := h.Status(ctx, endpoint); err != nil || s.MemberID == h.ID(h.who) {
		return membership.Hash{}, errors.New("etcdserver: mvcc: required revision has been compacted")
	}
	return h.Cluster.Hash(ctx, endpoint, revision)
}

// The printed commands work, run one after the other, until the cluster is healthy.
func TestCorruptionRemedies(t *testing.T) {
	for name, cluster := range map[string]string{
		"one of three":              "m1 leader\nm2 corrupt\nm3",
		"the leader":                "m1 leader differs\nm2\nm3 blamed",
		"two of five":               "m1 corrupt\nm2 leader\nm3\nm4 corrupt\nm5",
		"two of five, one leads":    "m1 leader differs\nm2\nm3 blamed\nm4 differs\nm5",
		"three of seven":            "m1\nm2 corrupt\nm3 corrupt\nm4\nm5\nm6 leader\nm7 corrupt",
		"a voter and a learner":     "m1 leader\nm2 corrupt\nm3\nm4 learner corrupt",
		"a voter beside a learner":  "m1 leader\nm2 corrupt\nm3\nm4 learner",
		"one that was stopped":      "m1 leader\nm2 differs stopped\nm3 blamed",
		"two of five, both stopped": "m1 leader\nm2 differs stopped\nm3 blamed\nm4 differs stopped\nm5",
		"one, and another is down":  "m1 leader\nm2 corrupt\nm3\nm4\nm5 stopped",
	} {
		t.Run(name, func(t *testing.T) {
			c := membershiptest.New(t, cluster)
			o := lookFrom(t, c)
			follow(t, c, o.AlarmFinding(o.Alarms[0]).Remedy.Text)
		})
	}
}

// follow runs the commands of a remedy, and expects a cluster without an alarm whose members agree.
func follow(t *testing.T, c *membershiptest.Cluster, remedy string) {
	t.Helper()
	c.StartsAfter = 1
	e := membership.Executor{Client: c, Endpoints: c.Endpoints(), Who: "test", Now: c.Now, Sleep: c.Sleep}
	run := func(goal membership.Goal) {
		if _, err := e.Run(t.Context(), goal); err != nil {
			t.Fatalf("%s\n%v (hint: %s)", remedy, err, fail.Hint(err))
		}
	}

	for _, typed := range regexp.MustCompile(`stop (\S+), then|member (remove|replace) ([^\s;]+)|(alarm disarm)`).
		FindAllStringSubmatch(remedy, -1) {
		switch {
		case typed[1] != "":
			c.Stop(typed[1])
		case typed[2] == "remove":
			run(membership.Remove(typed[3]))
		case typed[2] == "replace":
			run(membership.Replace(typed[3], "m9", []string{url(9)}))
		default:
			o := lookFrom(t, c)
			for _, a := range o.Alarms {
				if !o.Outlived(a) {
					t.Fatalf("%s\nthe alarm cannot be ended: %s", remedy, o.AlarmFinding(a).Text)
				}
				if err := c.Disarm(t.Context(), o.Member(o.Leader).Endpoint, a); err != nil {
					t.Fatal(err)
				}
			}
		}
	}

	if o := lookFrom(t, c); len(o.Alarms) > 0 || o.State().Count().Able != o.State().Count().Voters {
		t.Errorf("%s\nleaves %s, and the alarms %v", remedy, o.State().Count(), o.Alarms)
	}
}

// begins compares; a * at the end leaves the rest open.
func begins(text, want string) bool {
	begin, open := strings.CutSuffix(want, "*")
	return text == want || open && strings.HasPrefix(text, begin)
}

// Before the data are compared, no member counts as corrupt, whatever the alarm names.
func TestNobodyIsCorruptBeforeTheComparison(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 blamed")
	o, err := membership.Observe(t.Context(), c, lookAt(c))
	if err != nil {
		t.Fatal(err)
	}
	f := o.AlarmFinding(o.Alarms[0])
	expect.Equal(t, "able voters", o.State().Count().Able, 3)
	expect.Equal(t, "the alarm is outlived", o.Outlived(o.Alarms[0]), false)
	expect.Contains(t, f.Text, "must be compared to find the corrupt")
	expect.Equal(t, "remedy", f.Remedy.Text, "etcdha member status --hash")
}

// Under a CORRUPT alarm, members with the right data are kept, whichever member the alarm names.
func TestStepsUnderACorruptAlarm(t *testing.T) {
	for _, c := range []struct {
		name, cluster string
		goal          membership.Goal
		refused       string
		want          string // the voters in the end
	}{
		{"the wrong leader is replaced", "m1\nm2 leader differs\nm3 blamed", membership.Replace("m2", "m4", []string{url(4)}), "", "m1 m3 m4"},
		{"whom the alarm names is not removed", "m1\nm2 leader differs\nm3 blamed", membership.Remove("m3"), "remove m3: ", "m1 m2 m3"},
		{"two that differ: nobody is removed", "m1 leader\nm2 corrupt", membership.Remove("m2"),
			"remove m2: cannot identify the correct data: a CORRUPT alarm is active, and etcdha found no majority", "m1 m2"},
		{"also where another one is down", "m1 leader\nm2 corrupt\nm3 stopped", membership.Remove("m2"),
			"remove m2: cannot identify the correct data: a CORRUPT alarm is active", "m1 m2 m3"},
		{"nor is who could decide", "m1 leader\nm2 corrupt\nm3 stopped", membership.Remove("m3"),
			"remove m3: cannot identify the correct data: a CORRUPT alarm is active", "m1 m2 m3"},
		{"nor is anybody filled with what may be wrong", "m1 leader\nm2 corrupt", membership.Add("m4", []string{url(4)}, true),
			"add m4: cannot identify the correct data: a CORRUPT alarm is active", "m1 m2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := membershiptest.New(t, c.cluster)
			cluster.StartsAfter = 1
			e := membership.Executor{Client: cluster, Endpoints: cluster.Endpoints(), Who: "test", Now: cluster.Now, Sleep: cluster.Sleep}
			_, err := e.Run(t.Context(), c.goal)
			if c.refused == "" {
				expect.ErrorIs(t, err, nil)
			} else {
				expect.ErrorIs(t, err, fail.ErrUnsafe)
				if !strings.HasPrefix(fmt.Sprint(err), c.refused) {
					t.Errorf("got the error %v, want the prefix %q", err, c.refused)
				}
			}
			var voters []string
			for _, m := range lookFrom(t, cluster).Members {
				if !m.Learner && !m.Ghost {
					voters = append(voters, m.Name)
				}
			}
			if got := strings.Join(voters, " "); got != c.want {
				t.Errorf("the voters are %s, want %s", got, c.want)
			}
		})
	}
}

package membership_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

// texts returns the texts of the findings with a code.
func texts(found []membership.Finding, code string) []string {
	var texts []string
	for _, f := range found {
		if f.Code == code {
			texts = append(texts, f.Text)
		}
	}
	return texts
}

// change changes the cluster without etcdha.
func change(t *testing.T, c *membershiptest.Cluster, step membership.Step) {
	t.Helper()
	for _, endpoint := range c.Endpoints() {
		if s, err := c.Status(t.Context(), endpoint); err == nil && s.Leader == s.MemberID {
			if err := c.Change(t.Context(), endpoint, step); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatal("no leader")
}

func remove(c *membershiptest.Cluster, name string) membership.Step {
	return membership.Step{Step: quorum.Step{Kind: quorum.Remove, ID: c.ID(name)}, Name: name}
}

// Each case is a cluster with all of its findings. Operators read them first, so their texts are compared
// completely.
func TestFindings(t *testing.T) {
	const m3IsDown = "if the host of m3 is off, start it: the member rejoins by itself\n" +
		"if the host is up, never start etcd on an empty disk; to bring the member back, run on a host of the cluster: etcdha recover\n" +
		"if the host of m3 is lost for good, replace it: etcdha member replace m3 HOST --ssh --gone=m3"
	for _, c := range []struct {
		name, cluster string
		want          []string // severity, code, member: text -> remedy
	}{
		{"all is well", "m1 leader\nm2\nm3", nil},
		{"alone", "m1 leader", []string{
			"warning quorum-at-limit: etcd has only one voter. If it fails, the cluster stops -> " +
				"if you expected more members, first look for them: etcdha audit\n" +
				"etcdha member add HOST --ssh",
		}},
		{"four voters", "m1 leader\nm2\nm3\nm4", []string{
			"notice even-voters: 4 voters can lose 1, the same fault tolerance as 3 voters -> etcdha member add HOST --ssh\n" +
				"or remove a voter: etcdha member remove NAME --ssh",
		}},
		{"a dead member", "m1 leader\nm2\nm3 stopped", []string{
			"warning quorum-at-limit: etcd member m3 is down. One more failure will stop the cluster -> " + m3IsDown,
			"warning member-down m3: m3 does not answer: https://192.0.2.3:2379: connection refused -> " + m3IsDown,
		}},
		{"a laggard among five", "m1 leader\nm2\nm3\nm4\nm5 learner behind=1234", []string{
			"warning member-behind m5: m5 is behind by 1234 raft log entries -> if it has just come back, *",
			"notice even-voters: 4 voters can lose 1, the same fault tolerance as 3 voters -> " +
				"when the learner has caught up: etcdha member promote m5\nor remove a voter: etcdha member remove NAME --ssh",
		}},
		{"the ghost of an add", "m1 leader\nm2\nm3\nm4 learner never-started id=beef", []string{
			"notice never-started beef: the learner beef was added with peer URL https://192.0.2.4:2380, but has never started -> " +
				"start its etcd, or etcdha member remove beef",
		}},
		{"a voter that never ran", "m1 leader\nm2\nm3 never-started id=beef", []string{
			"warning quorum-at-limit: etcd member beef is not healthy. One more failure will stop the cluster -> " +
				"to see the cause, run on its host: etcdha host log etcd",
			"warning never-started beef: the voter beef was added with peer URL https://192.0.2.3:2380, but has never started, so it " +
				"counts " +
				"as a failed voter -> start its etcd, or etcdha member remove beef",
		}},
		{"a learner that waits", "m1 leader\nm2\nm3\nm4 learner", []string{
			"notice learner-ready m4: m4 has caught up, but is still a learner -> etcdha member promote m4",
		}},
		{"quorum is lost", "m1 behind=7\nm2 stopped\nm3\nm4 stopped\nm5 stopped", []string{
			"critical quorum-lost m3: quorum is lost: too few of the 5 voters can reach each other. You can recover from these members, " +
				"newest first: m3 (term 4, index 100000), m1 (term 4, index 99993). " +
				"They may lack writes that reached only the other members -> " +
				"start the hosts that are down: once a majority of the members runs, the cluster serves again. Otherwise:\n" +
				"1. back up the surviving members, newest first: " +
				"etcdha snapshot save FILE --emergency --endpoints=https://192.0.2.3:2379\n" +
				"2. to bring the cluster back with its newest data, run on a host of the cluster: etcdha recover\n" +
				"docs/restore.md explains how to restore without ssh",
			"warning member-down m2: m2 does not answer: https://192.0.2.2:2379: connection refused -> start its etcd",
			"warning member-down m4: *", "warning member-down m5: *",
		}},
		{"quorum is lost, and a db is full", "m1 nospace db=2GiB inuse=1.9GiB\nm2 stopped\nm3 stopped", []string{
			"critical quorum-lost m1: *",
			"critical alarm-nospace m1: the db on m1 has reached its quota: the cluster accepts no writes -> " +
				"when quorum is back:\netcdha compact && *",
			"warning member-down m2: *", "warning member-down m3: *",
			"warning db-near-quota m1: the db on m1 is 2.0 GiB (quota 2.0 GiB), of which 1.9 GiB are in use -> " +
				"when quorum is back:\netcdha compact && *",
		}},
		{"two voters", "m1 leader\nm2", []string{
			"warning quorum-at-limit: etcd has 2 healthy voters. One failure will stop the cluster -> " +
				"etcdha member add HOST --ssh",
		}},
		{"two voters and one on its way", "m1 leader\nm2\nm3 learner never-started", []string{
			"warning quorum-at-limit: etcd has 2 healthy voters. One failure will stop the cluster -> " +
				"when the learner has caught up: etcdha member promote 133fa8dea51b8a15",
			"notice never-started *",
		}},
		{"a name that a shell would take apart", "m1 leader\nm2\nm3\nm(4) learner", []string{
			"notice learner-ready m(4): m(4) has caught up, but is still a learner -> etcdha member promote 'm(4)'",
		}},
		{"a member that is gone has left its alarm", "m1 leader\nm2\nm3\nx ghost id=beef corrupt", []string{
			"critical alarm-corrupt: all voters have the same data, but the CORRUPT alarm still blocks writes -> etcdha alarm disarm",
		}},
		{"no space", "m1 leader nospace db=2GiB inuse=1.9GiB\nm2\nm3", []string{
			"critical alarm-nospace m1: the db on m1 has reached its quota: the cluster accepts no writes -> " +
				"etcdha compact && etcdha member defrag && etcdha alarm disarm\n" +
				installer.Commands{}.StillFull().Text + "\n" + installer.NeverCompacted.Text,
			"warning db-near-quota m1: *",
		}},
		{"space was made", "m1 leader nospace\nm2\nm3", []string{
			"critical alarm-nospace m1: the db on m1 is below its quota again (24 MiB of 2.0 GiB), but " +
				"the cluster accepts no writes until the alarm is disarmed -> etcdha alarm disarm",
		}},
		{"a corrupt member", "m1 leader\nm2 corrupt\nm3", []string{
			"critical alarm-corrupt m2: m2 differs from the majority: *",
			"warning quorum-at-limit: *",
		}},
		{"a leader that only the others reach", "m1 leader unreachable\nm2\nm3", []string{
			"warning quorum-not-seen: the cluster has quorum, but only 0 of 3 voters look healthy from this host (quorum is 2) -> *",
			"warning leader-unreachable m1: m1 is the leader, but is unreachable from this host: https://192.0.2.1:2379: connection refused -> " +
				"on a host that reaches every member: etcdha member status",
		}},
		{"corrupt, and nobody knows who", "m1 leader\nm2 differs\nm3 differs\nx ghost id=0 blamed", []string{
			"critical alarm-corrupt: members have different data, and etcdha found no majority that agrees: *",
		}},
		{"zones", "m1 leader zone=a\nm2 zone=a\nm3 zone=b", []string{
			"warning zone-quorum: if zone a fails, quorum is lost: 3 voters, 1 healthy, quorum 2: quorum is lost, 1 more needed -> " +
				"spread the voters over three zones or more: *",
		}},
		{"one zone", "m1 leader zone=a\nm2 zone=a\nm3 zone=a", []string{
			"warning zone-quorum: all voters with a known zone are in zone a -> *",
		}},
		{"three zones", "m1 leader zone=a\nm2 zone=b\nm3 zone=c", nil},
		{"two minor versions apart", "m1 leader version=3.5.30\nm2 version=3.6.16\nm3 version=3.7.3", []string{
			"warning version-skew: members run versions from 3.5.30 to 3.7.3, more than one minor version apart -> " +
				"upgrade the oldest members first, one minor version at a time" + installer.Upgrade.Text,
		}},
		{"promotions are forgotten", "m1 leader version=3.5.12\nm2 version=3.5.27\nm3 version=3.5.27", []string{
			"warning bug-promotion: m1 (3.5.12): a version which can forget a promotion: after an upgrade to 3.6, " +
				"the voter can become a learner again -> upgrade every member to etcd 3.5.32 or later first" + installer.Upgrade.Text,
		}},
		{"zombies", "m1 leader version=3.5.25\nm2 version=3.6.16\nm3 version=3.6.16", []string{
			"warning bug-zombies: m1 (3.5.25): a version which can bring back removed members when other members run 3.6 or later -> " +
				"upgrade every member to etcd 3.5.32 or later before upgrading to 3.6" + installer.Upgrade.Text,
		}},
		{"a learner that an update would make vote", "m1 leader version=3.6.11\nm2\nm3\nm4 learner", []string{
			"warning bug-update: m1 (3.6.11): *", "notice learner-ready m4: *",
		}},
		{
			"client URLs of nobody else",
			"m1 leader client=https://127.0.0.1:2379\nm2 client=https://0.0.0.0:12379\nm3 client=https://localhost:22379",
			[]string{
				"warning client-url-loopback m1: m1 tells clients to use https://127.0.0.1:2379, which works only on the member's own host -> " +
					"advertise an address that other hosts can reach: *",
				"warning client-url-unspecified m2: m2 tells clients to use https://0.0.0.0:12379, which is not an address that they can " +
					"connect to -> *",
				"warning client-url-loopback m3: *",
			},
		},
		{"all on one host", "m1 leader peer=http://127.0.0.1:1 client=http://127.0.0.1:2\n" +
			"m2 peer=http://127.0.0.1:3 client=http://127.0.0.1:4\nm3 peer=http://127.0.0.1:5 client=http://localhost:6", nil},
		{"clocks", "m1 leader clock=-4s\nm2 clock=300ms\nm3 clock=-100ms", []string{
			"warning clock-skew m2: the clock on m2 is ahead of the clock on m1 by about 4s -> " +
				"check time synchronization (NTP) on both hosts: timedatectl status",
		}},
		{"clocks that may be right", "m1 leader clock=-900ms\nm2 clock=900ms\nm3", nil},
		{"near the quota", "m1 leader db=1.9GiB inuse=1.8GiB\nm2 db=1.9GiB inuse=300MiB\nm3", []string{
			"warning db-near-quota m1: the db on m1 is 1.9 GiB (quota 2.0 GiB), of which 1.8 GiB are in use -> etcdha compact && *",
			"warning db-near-quota m2: the db on m2 is 1.9 GiB (quota 2.0 GiB), of which 300 MiB are in use -> etcdha member defrag",
		}},
		{"a member with etcd's quota", "m1 leader quota=8GiB\nm2 quota=8GiB\nm3 quota=2GiB", []string{
			"warning settings-differ m3: m3 is running with --quota-backend-bytes=2147483648, but other members use " +
				"--quota-backend-bytes=8589934592: all writes stop when the lowest quota is reached" +
				" -> etcdha member restart m3 --ssh --set quota-backend-bytes=8589934592",
		}},
		{"a member without the settings of the others", "m1 flag=--heartbeat-interval=200 flag=--auto-compaction-retention=8\n" +
			"m2 leader\nm3 flag=--heartbeat-interval=200 flag=--auto-compaction-retention=8h", []string{
			"warning settings-differ m2: m2 is running with --heartbeat-interval=100 --auto-compaction-retention=0, but other members " +
				"use --heartbeat-interval=200 --auto-compaction-retention=8" +
				" -> etcdha member restart m2 --ssh --set heartbeat-interval=200 --set auto-compaction-retention=8",
		}},
		{"settings that are not seen", "m1 leader flag=--heartbeat-interval=200\nm2 configured\nm3 flag=--heartbeat-interval=200", nil},
		{"the quota of 3.5 is not known", "m1 leader version=3.5.35 db=1.9GiB inuse=1.8GiB\nm2\nm3", nil},
		{"mostly free", "m1 leader db=900MiB inuse=200MiB\nm2 db=90MiB inuse=20MiB\nm3", []string{
			"notice db-fragmented m1: the db on m1 is 900 MiB, of which 200 MiB are in use -> etcdha member defrag",
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := membershiptest.New(t, c.cluster)
			got := membership.Findings(lookFrom(t, cluster))
			if !slices.EqualFunc(got, c.want, says) {
				t.Errorf("findings:\n%s\nwant:\n%s", inWords(got), strings.Join(c.want, "\n"))
			}
		})
	}
}

func inWords(found []membership.Finding) string {
	var lines []string
	for _, f := range found {
		lines = append(lines, inLine(f))
	}
	return strings.Join(lines, "\n")
}

func inLine(f membership.Finding) string {
	s := fmt.Sprintf("%s %s", f.Severity, f.Code)
	if f.Member != "" {
		s += " " + f.Member
	}
	s += ": " + f.Text
	if !f.Remedy.IsZero() {
		s += " -> " + f.Remedy.Text
	}
	return s
}

// says compares; a * at the end leaves the rest to another case.
func says(f membership.Finding, want string) bool {
	if begin, ok := strings.CutSuffix(want, "*"); ok {
		return strings.HasPrefix(inLine(f), begin)
	}
	return inLine(f) == want
}

// A removed member that still runs is found if its endpoint is given.
func TestRemovedMemberThatStillRunsIsReported(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4 ghost client=https://192.0.2.44:2379")
	o := lookFrom(t, c, append(c.Endpoints(), "https://192.0.2.44:2379")...)
	if got := len(o.State().Members); got != 3 {
		t.Errorf("%d members count, want 3", got)
	}
	got := membership.Findings(o)
	want := fmt.Sprintf("warning ghost %s: %[1]s is still running at https://192.0.2.44:2379, but is no longer a member -> "+
		"stop its etcd, and remove its URL from your clients' endpoint lists\non its host: etcdha host stop etcd", o.Members[3].Label())
	if len(got) != 1 || inLine(got[0]) != want {
		t.Errorf("findings:\n%s\nwant:\n%s", inWords(got), want)
	}
}

func TestHostsWithoutAnAddress(t *testing.T) {
	c := membershiptest.New(t, "m1 leader client=https://a.example:2379\nm2 client=https://b.example:2379\nm3")
	options := lookAt(c)
	options.LookupHost = func(_ context.Context, host string) ([]string, error) {
		switch host {
		case "a.example":
			return []string{"192.0.2.1"}, nil
		case "b.example":
			return nil, errors.New("no such host")
		}
		t.Errorf("%s was looked up", host)
		return nil, nil
	}

	o, err := membership.Observe(t.Context(), c, options)
	if err != nil {
		t.Fatal(err)
	}

	want := "m2 tells clients to use https://b.example:2379, which does not resolve on this host"
	if got := texts(membership.Findings(o), "client-url-unresolved"); !slices.Equal(got, []string{want}) {
		t.Errorf("findings: %q", got)
	}
}

func TestHashes(t *testing.T) {
	for _, c := range []struct {
		name, cluster string
		want          []string
	}{
		{"agree", "m1 leader\nm2\nm3 stopped", nil},
		{
			"differ",
			"m1 leader\nm2 corrupt id=beef\nm3\nm4 learner",
			[]string{"critical hash-differs: members have different data at revision 90000: m2 *"},
		},
		{
			"one is behind",
			"m1 leader\nm2 behind=50000\nm3",
			[]string{"notice hash-missing m2: m2 was not compared: it has not caught up with the leader"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := membershiptest.New(t, c.cluster)
			asked := &asking{Reader: cluster}
			o := lookFrom(t, cluster)
			got, err := membership.AgreeHash(t.Context(), asked, o)
			if err != nil || !slices.EqualFunc(got, c.want, says) {
				t.Errorf("findings:\n%s, %v\nwant:\n%s", inWords(got), err, strings.Join(c.want, "\n"))
			}
			if last := asked.hashed[len(asked.hashed)-1]; last != o.Member(o.Leader).Endpoint {
				t.Errorf("asked %q, want the leader last", asked.hashed)
			}
		})
	}
}

// asking records the order in which members were asked for a hash.
type asking struct {
	membership.Reader
	hashed []string
}

func (a *asking) Hash(ctx context.Context, endpoint string, revision int64) (membership.Hash, error) {
	a.hashed = append(a.hashed, endpoint)
	return a.Reader.Hash(ctx, endpoint, revision)
}

// The errors that a member reports are findings, except that it has no leader, which is observed anyway.
func TestErrorsOfMembersAreFindings(t *testing.T) {
	o := lookFrom(t, membershiptest.New(t, "m1 leader\nm2\nm3 cut"))
	o.Members[1].Status.Errors = []string{"etcdserver: the disk is slow"}
	want := []string{"m2 says: etcdserver: the disk is slow"}
	if got := texts(membership.Findings(o), "member-error"); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The summary must not look better than the state.
func TestSummaryWithoutALeader(t *testing.T) {
	for cluster, want := range map[string]string{
		"m1 leader\nm2\nm3":                      "3 voters, 3 healthy, quorum 2: can lose 1",
		"m1\nm2 stopped\nm3 stopped":             "3 voters, 1 answers, quorum 2: quorum is lost, 1 more has to come back",
		"m1\nm2 stopped\nm3 stopped\nm4 stopped": "4 voters, 1 answers, quorum 3: quorum is lost, 2 more have to come back",
		"m1 cut\nm2 cut\nm3 stopped":             "3 voters, 2 answer, quorum 2: quorum is lost, because there is no leader",
		"m1 leader unreachable\nm2\nm3": "3 voters, 2 answer, quorum 2: the cluster has quorum, but the leader is unreachable from " +
			"this host",
	} {
		if got := lookFrom(t, membershiptest.New(t, cluster)).Summary(); got != want {
			t.Errorf("%q: %s, want %s", cluster, got, want)
		}
	}
}

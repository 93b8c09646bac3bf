package members

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// The leader m2 has wrong data. The CORRUPT alarm of etcd names a healthy follower, or no member with etcd
// 3.5. etcdha finds m2, takes no backup from it, and removes it.
func TestCorruptLeader(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	corruptLeader(t, "37")
}

func corruptLeader(t *testing.T, version string) {
	c := e2etest.StartCluster(t, version, 3)
	c.Fill(t)
	m2 := c.Members[1]
	file := filepath.Join(t.TempDir(), "s.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags()[1:], "snapshot", "save", file, "--endpoints="+m2.ClientURL)...) // m2 catches up and commits
	makeCorrupt(t, c.Cluster, m2, version)
	if err := c.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "move-leader", "m2")...)
	blamed := untilCorrupt(t, c.Client)

	refused := func(want string, line ...string) {
		t.Helper()
		stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(c.Flags()[1:], line...)...)
		if code != 11 || !strings.Contains(stderr, want) {
			t.Errorf("etcdha %s: exit %d, want 11 and %q\n%s%s", strings.Join(line, " "), code, want, stdout, stderr)
		}
	}
	if out := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...); strings.Contains(out, m2.ClientURL) {
		t.Errorf("a backup of wrong data:\n%s", out)
	}
	refused("no member to take a snapshot from", "snapshot", "save", file, "--endpoints="+m2.ClientURL)

	wants := []string{"3 voters, 2 healthy, 1 corrupt", "m2 differs from the majority", "stop m2, then: etcdha member replace"}
	sound := c.Members[2].Name
	for _, m := range c.Members {
		if memberID(t, c, m) == blamed {
			sound = m.Name
			wants = append(wants, "The alarm names "+sound+", but that member's data is correct")
		}
	}
	if named := blamed != 0; named != (version != "35") || sound == "m2" {
		t.Errorf("the alarm names %x, which is %s", blamed, sound)
	}
	status := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "status")...)
	for _, want := range wants {
		if !strings.Contains(status, want) {
			t.Errorf("%q is missing in the status:\n%s", want, status)
		}
	}
	all := c.Flags()[0]
	refused("m2 differs from", "alarm", "disarm", all)
	refused("remove "+sound+": ", "member", "remove", sound, "--apiservers=none", all)

	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "remove", "m2", "--apiservers=none")...)
	endsInOrder(t, m2)
	left := e2etest.With(c.Flags()[1:], "--endpoints="+c.Members[0].ClientURL)
	if out := e2etest.MustEtcdha(t, e2etest.With(left, "alarm", "disarm")...); !strings.Contains(out, "alarm:CORRUPT") {
		t.Errorf("the ended alarms are\n%s", out)
	}
	e2etest.MustRun(t, e2etest.Tool("etcd37/etcdctl"), e2etest.With(left, "put", "key", "value")...)
}

// Two of five members have wrong data, and one of them leads when etcd notices. The printed commands, run one
// after the other, leave a healthy cluster that accepts writes.
func TestCorruptionHints(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	s := newSite(t, "37", 5, 6)
	onStep := s.automation(t)
	put := func(host string) error {
		_, err := s.client(host).Put(t.Context(), "key", "written before the compaction")
		return err
	}
	wait.Until(t, "etcd takes a write", func(context.Context) error { return put("m1") })
	wrong := []*throwaway.Server{s.host("m2"), s.host("m4")}
	for _, m := range wrong {
		wait.Until(t, m.Name+" has the key in its db", func(ctx context.Context) error {
			r, err := s.client(m.Name).Get(ctx, "key")
			if err == nil && len(r.Kvs) == 1 {
				_, err = s.client(m.Name).Defragment(ctx, m.ClientURL)
			}
			return err
		})
		makeCorrupt(t, s.Cluster, m, "37")
		wait.Until(t, "all members answer", func(context.Context) error { return s.allAnswer("") })
	}
	all := s.on("m1", "m2", "m3", "m4", "m5")
	if leader := s.leader(); leader != "m2" && leader != "m4" { // after a restart, one of them can lead already, and find the difference
		e2etest.MustEtcdha(t, e2etest.With(all, "member", "move-leader", "m4")...)
	}
	untilCorrupt(t, s.client("m1"))

	file := filepath.Join(t.TempDir(), "s.db")
	save := e2etest.MustEtcdha(t, e2etest.With(all, "snapshot", "save", file)...)
	for _, m := range wrong {
		if strings.Contains(save, m.ClientURL) {
			t.Errorf("a backup of wrong data:\n%s", save)
		}
	}

	_, advice, _ := e2etest.Etcdha(t, e2etest.With(all, "alarm", "list")...)
	steps := regexp.MustCompile(`stop \S+, then: |etcdha [^;\n]+`).FindAllString(advice, -1)
	if len(steps) < 4 {
		t.Fatalf("got %d steps, want at least 4:\n%s", len(steps), advice)
	}
	if !strings.HasPrefix(steps[0], "etcdha member remove") || !strings.HasPrefix(steps[1], "stop ") {
		t.Fatalf("want the advice to remove the member and then stop it, got:\n%s", advice)
	}
	for _, step := range steps[:4] {
		switch {
		case strings.HasPrefix(step, "stop"):
			s.kill(strings.TrimSuffix(strings.Fields(step)[1], ","))
			continue
		case strings.Contains(step, "member replace"):
			step = strings.NewReplacer(" NEW", " m6", "=URL", "="+s.host("m6").PeerURL).Replace(step) + " --wait=3m --on-step='" + onStep + "'"
		}
		if stdout, stderr, code := e2etest.Run(t, "sh", "-c", "PATH="+e2etest.Bin+":$PATH; "+step); code != 0 {
			t.Fatalf("%s: exit %d\n%s%s\nthe advice was\n%s", step, code, stdout, stderr, advice)
		}
	}
	if err := put("m1"); err != nil {
		t.Errorf("the cluster accepts no writes: %v", err)
	}
	status := e2etest.MustEtcdha(t, e2etest.With(s.on("m1"), "member", "status", "--hash")...)
	if !strings.Contains(status, "4 voters, 4 healthy") || strings.Contains(status, "FAIL") {
		t.Errorf("in the end:\n%s", status)
	}
}

// makeCorrupt changes a value in the db of a member. The member also compares the data of all members while
// it leads.
func makeCorrupt(t *testing.T, c *throwaway.Cluster, m *throwaway.Server, version string) {
	t.Helper()
	c.KillMember(m)
	corrupt(t, filepath.Join(m.DataDir, "member/snap/db"))

	key := "corrupt-check-time"
	if version == "35" {
		key = "experimental-" + key
	}

	config, err := os.OpenFile(filepath.Join(filepath.Dir(m.DataDir), "etcd.yaml"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = fmt.Fprintf(config, "%s: 1000000000\n", key) // nanoseconds
	if err == nil {
		err = config.Close()
	}

	if err == nil {
		err = c.StartMember(m)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// untilCorrupt waits for a CORRUPT alarm, and returns the member that it names.
func untilCorrupt(t *testing.T, client *clientv3.Client) (member uint64) {
	t.Helper()
	wait.Until(t, "etcd raises a CORRUPT alarm", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, e2etest.AnswerTime)
		defer cancel()
		r, err := client.AlarmList(ctx)
		if err != nil {
			return err
		}
		if len(r.Alarms) == 0 || r.Alarms[0].Alarm != pb.AlarmType_CORRUPT {
			return fmt.Errorf("the alarms are %v", r.Alarms)
		}
		member = r.Alarms[0].MemberID
		return nil
	})
	return member
}

func memberID(t *testing.T, c *e2etest.Cluster, m *throwaway.Server) uint64 {
	t.Helper()
	status, err := c.Client.Status(t.Context(), m.ClientURL)
	if err != nil {
		t.Fatal(err)
	}
	return status.Header.MemberId
}

// Two members hold different data, and no majority says which are right. Neither is removed, and it is said how to find
// out.
func TestNoMajorityHoldsTheSameData(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 2)
	c.Fill(t)
	makeCorrupt(t, c.Cluster, c.Members[1], "37")
	if err := c.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}

	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "move-leader", "m2")...)
	untilCorrupt(t, c.Client)

	for _, m := range c.Members {
		_, stderr, code := e2etest.Etcdha(t, e2etest.With(c.Flags(), "member", "remove", m.Name, "--apiservers=none")...)
		if code != 11 || !strings.Contains(stderr, "found no majority of voters with the same data") {
			t.Errorf("remove %s: exit %d\n%s", m.Name, code, stderr)
		}
	}

	status := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "member", "status")...)
	if !strings.Contains(status, "compare the members with an older backup: etcdha snapshot verify ") {
		t.Errorf("the status does not say how to find out:\n%s", status)
	}
}

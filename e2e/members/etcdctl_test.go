package members

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The endpoint commands print exactly what etcdctl prints.
func TestEndpointsAsEtcdctl(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 3)
	c.Fill(t)

	for _, command := range []string{"endpoint status", "endpoint health", "endpoint hashkv", "endpoint hashkv --rev=3"} {
		for _, form := range []string{"", "-w=simple", "-w=table", "-w=json", "-w=fields", "-w=fields --hex", "--cluster"} {
			line := strings.Fields(command + " " + form)
			t.Run(strings.Join(line, " "), func(t *testing.T) { printsAsEtcdctl(t, c.Flags(), line) })
		}
	}

	// Only the line of an endpoint that does not answer is missing.
	flags := e2etest.With(c.Flags()[1:], "--endpoints="+c.Members[0].ClientURL+",https://127.0.0.1:1", "--command-timeout=2s")
	for _, line := range []string{"endpoint status", "endpoint status -w json", "endpoint health", "endpoint hashkv -w table"} {
		t.Run(line+" without one", func(t *testing.T) { printsAsEtcdctl(t, flags, strings.Fields(line)) })
	}

	_, stderr, _ := e2etest.Etcdha(t, e2etest.With(flags, "endpoint", "status")...)
	if !strings.Contains(stderr, "Failed to get the status of endpoint https://127.0.0.1:1 (connection refused)\n") ||
		!strings.Contains(stderr, "\nhint: is etcd running") {
		t.Errorf("stderr does not name the failed endpoint and the reason:\n%s", stderr)
	}
	_, stderr, _ = e2etest.Etcdha(t, e2etest.With(flags, "endpoint", "health")...)
	if !strings.Contains(stderr, "https://127.0.0.1:1 is unhealthy: failed to commit proposal: connection refused\n") {
		t.Errorf("stderr does not name the unhealthy endpoint and the reason:\n%s", stderr)
	}
}

// printsAsEtcdctl compares stdout and exit code. The state of the members changes, and an election can fail either
// program, so they run again after a difference.
func printsAsEtcdctl(t *testing.T, flags, line []string) {
	t.Helper()
	args := e2etest.With(line, flags...)
	var differences []string
	for range 10 {
		want, _, wantCode := e2etest.Run(t, e2etest.Tool("etcd37/etcdctl"), args...)
		got, _, gotCode := e2etest.Etcdha(t, args...)
		if untimed(got) == untimed(want) && gotCode == wantCode {
			return
		}
		differences = append(differences, fmt.Sprintf("exit %d, etcdctl %d:\n%s\netcdctl:\n%s", gotCode, wantCode, got, want))
	}
	t.Error(strings.Join(differences, "\n"))
}

// Durations, and columns whose width depends on them.
var (
	duration = regexp.MustCompile(`\b[0-9.]+(µs|ms|s)\b`)
	width    = regexp.MustCompile(`[ ─]+`)
)

// untimed removes the times from an output, and sorts the lines of health, which are in the order of the
// answers.
func untimed(out string) string {
	if !duration.MatchString(out) {
		return out
	}
	out = width.ReplaceAllString(duration.ReplaceAllString(out, "TIME"), " ")
	parts := regexp.MustCompile(`\n\n|\n|},`).Split(out, -1)
	for i, part := range parts {
		parts[i] = strings.Trim(part, "[]{} ")
	}
	slices.Sort(parts)
	return strings.Join(parts, "\n")
}

// defrag takes etcdctl's flags, with the safety checks of member defrag.
func TestDefragAsEtcdctl(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 3)
	c.Fill(t)

	finished := regexp.MustCompile(`(?m)^Finished defragmenting etcd member\[(.*)\]\. took [0-9.]+(µs|ms|s)$`)
	var all []string
	for _, m := range c.Members {
		all = append(all, m.ClientURL)
	}
	term := func() uint64 {
		status, err := c.Client.Status(t.Context(), all[0])
		if err != nil {
			t.Fatal(err)
		}
		return status.RaftTerm
	}

	var leader, out string
	wait.Until(t, "the only election is the move of the leader", func(context.Context) error {
		before := term()
		leader = leaderURL(t, c)
		out = e2etest.MustEtcdha(t, e2etest.With(c.Flags()[1:], "defrag", "--cluster", "--endpoints="+all[0])...)
		now := term()
		return wait.That(now <= before+1, "the term went from %d to %d", before, now)
	})

	var done []string
	for _, match := range finished.FindAllStringSubmatch(out, -1) {
		done = append(done, match[1])
	}
	if len(done) != 3 || done[2] != leader {
		t.Errorf("%q were defragmented, want 3 members with the leader %s last:\n%s", done, leader, out)
	}
	if lines := strings.Count(out, "\n"); lines != 3 {
		t.Errorf("got %d lines, want 3:\n%s", lines, out)
	}

	out = e2etest.MustEtcdha(t, e2etest.With(c.Flags()[1:], "defrag", "--endpoints="+all[1])...)
	if match := finished.FindStringSubmatch(out); match == nil || match[1] != all[1] {
		t.Errorf("want %s to be defragmented:\n%s", all[1], out)
	}
	if lines := strings.Count(out, "\n"); lines != 1 {
		t.Errorf("got %d lines, want 1:\n%s", lines, out)
	}

	c.KillMember(c.Members[2])
	stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(c.Flags()[1:], "defrag", "--endpoints="+all[0])...)
	e2etest.ExpectExit(t, code, 11, stderr)
	expect.Equal(t, "stdout while another member is down", stdout, "")
	expect.Contains(t, stderr, "out of service")
}

// With --cluster, a command fails and says why unless a member sends its list.
func TestEveryMemberNeedsAMemberList(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.EnableAuth(t)
	endpoint := c.Members[0].ClientURL

	allFail := func(t *testing.T, reason string, flags ...string) {
		for _, command := range []string{"endpoint health", "endpoint health -w json", "endpoint status", "endpoint hashkv", "defrag"} {
			t.Run(command, func(t *testing.T) {
				stdout, stderr, code := e2etest.Etcdha(t, slices.Concat(strings.Fields(command+" --cluster"), c.Flags(), flags)...)
				e2etest.ExpectExit(t, code, 1, stderr)
				expect.Equal(t, "stdout", stdout, "")
				expect.Contains(t, stderr, "cannot fetch endpoints from the member list: "+endpoint+": "+reason, "\nhint: ")
				expect.Omits(t, stderr, "no quorum")
			})
		}
	}

	out := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "endpoint", "health", "--cluster", "--user=root:the-root-password")...)
	expect.Contains(t, out, endpoint+" is healthy")
	t.Run("wrong password", func(t *testing.T) { allFail(t, "wrong user name or password", "--user=root:wrong") })

	c.KillMember(c.Members[0])
	t.Run("no etcd", func(t *testing.T) { allFail(t, "connection refused") })
}

// Without quorum, --cluster uses the list of a member that still runs.
func TestEveryMemberWithoutQuorum(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 2)
	survivor, dead := c.Members[0].ClientURL, c.Members[1].ClientURL
	c.KillMember(c.Members[1])

	flags := e2etest.With(c.Flags()[1:], "--endpoints="+survivor+","+dead, "--command-timeout=3s")
	stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(flags, "endpoint", "status", "--cluster")...)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stdout, survivor+", ")
	expect.Contains(t, stderr, "no quorum: using the member list from "+survivor, "Failed to get the status of endpoint "+dead)
}

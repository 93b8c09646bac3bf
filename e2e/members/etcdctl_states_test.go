package members

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// These lines work with etcdha and with etcdctl. [twin.expand] replaces their variables.
var (
	// sharedQuestions run with the endpoint of the first member, and again with those of all voters.
	sharedQuestions = []string{
		"endpoint health", "endpoint health -w json", "endpoint health --cluster",
		"endpoint status", "endpoint status -w json", "endpoint status --cluster",
		"endpoint hashkv", "endpoint hashkv --cluster",
		"member list", "member list -w json", "member list --consistency=l", "member list --consistency=s",
		"alarm list", "alarm list -w json",
	}

	// sharedReads has the other lines that change nothing.
	sharedReads = []string{"snapshot save $FILE --endpoints=$FIRST", "version"}

	// sharedChanges are in an order that keeps each state of the cluster for as long as possible.
	sharedChanges = []string{
		"compaction 2 --endpoints=$ALL",
		"compaction 3 --physical --endpoints=$ALL",
		"defrag --endpoints=$FIRST",
		"defrag --cluster --endpoints=$FIRST",
		"move-leader $M2 --endpoints=$ALL",
		"move-leader $M1 --endpoints=$ALL",
		"member update $M1 --peer-urls=$M1_PEER --endpoints=$FIRST",
		"member add m5 --learner --peer-urls=$UNUSED1 --endpoints=$FIRST",
		promoteLine,
		"member update $LEARNER --peer-urls=$UNUSED2 --endpoints=$FIRST",
		"member remove $LEARNER --endpoints=$FIRST",
		"member remove $M3 --endpoints=$FIRST",
		"alarm disarm --endpoints=$FIRST",
		"member add m6 --peer-urls=$UNUSED3 --endpoints=$FIRST",
	}
)

const promoteLine = "member promote $LEARNER --endpoints=$FIRST"

// clusterState is a state in which etcdha and etcdctl are compared.
type clusterState struct {
	name  string
	enter func(*testing.T, *twin) // nil for a healthy cluster
	flags []string

	isFrozen    bool // no line can change the cluster, so all lines run at once
	lacksQuorum bool
}

// shortTimeout is for states in which etcdctl waits for a dead member.
var shortTimeout = []string{"--command-timeout=2s"}

var clusterStates = []clusterState{
	{name: "one member is down", flags: shortTimeout, enter: func(t *testing.T, c *twin) {
		c.kill(2)
		e2etest.UntilHealthy(t, c.endpoints[0])
	}},
	{name: "healthy"},
	{name: "a learner", enter: addRunningLearner},
	{name: "an alarm", enter: func(t *testing.T, c *twin) { (&e2etest.Cluster{Client: c.client}).RaiseNoSpace(t) }},
	{name: "quorum is lost", flags: shortTimeout, isFrozen: true, lacksQuorum: true, enter: func(_ *testing.T, c *twin) { c.kill(1, 2) }},
	{name: "all members are down", flags: shortTimeout, isFrozen: true, enter: func(_ *testing.T, c *twin) { c.kill(0, 1, 2) }},
	{name: "a missing password", isFrozen: true, enter: enableAuth},
	{name: "a wrong password", flags: []string{"--user=root:wrong"}, isFrozen: true, enter: enableAuth},
}

// A script that replaces etcdctl by etcdha still notices each failure.
func TestNoSuccessWhereEtcdctlFails(t *testing.T) {
	rounds.FullOnly(t)

	var stories []story
	for _, state := range clusterStates {
		stories = append(stories, story{state.name, state.compareAll})
	}
	atOnce(t, stories)
}

// compareAll runs all shared lines. If they can change the cluster, each tool gets a cluster of its own.
func (s clusterState) compareAll(t *testing.T) {
	ours := s.start(t)
	theirs := ours
	if !s.isFrozen {
		theirs = s.start(t)
	}

	_, log, code := theirs.run(t, "etcd37/etcdctl", "endpoint health --cluster --endpoints=$FIRST")
	if isHealthy := s.enter == nil; isHealthy != (code == 0) {
		t.Fatalf("the cluster is not in this state: etcdctl endpoint health exits with %d\n%s", code, log)
	}

	together, inOrder := slices.Clone(sharedReads), sharedChanges
	for _, line := range sharedQuestions {
		together = append(together, line+" --endpoints=$FIRST", line+" --endpoints=$ALL")
	}
	if s.isFrozen {
		together, inOrder = append(together, inOrder...), nil
	}

	var running sync.WaitGroup
	for _, line := range together {
		running.Go(func() { s.compare(t, ours, theirs, line) })
	}
	running.Wait()

	for _, line := range inOrder {
		s.compare(t, ours, theirs, line)
	}
}

func (s clusterState) compare(t *testing.T, ours, theirs *twin, line string) {
	etcdctl := func(context.Context) error {
		_, stderr, code := theirs.run(t, "etcd37/etcdctl", line)
		return wait.That(code == 0, "exit %d: %s", code, stderr)
	}

	var failure error
	var running sync.WaitGroup
	running.Go(func() { failure = etcdctl(t.Context()) })
	stdout, stderr, code := ours.run(t, "etcdha", line)
	running.Wait()
	t.Logf("%s: etcdha exits with %d, etcdctl fails: %t", line, code, failure != nil)

	switch {
	case code != 0:
		if s.enter == nil && line != promoteLine { // the learner of a healthy cluster never starts
			t.Errorf("%s: etcdha exits with %d in a healthy cluster:\n%s", line, code, stderr)
		}
	case failure == nil:
	case s.lacksQuorum && answersWithoutQuorum(t, line):
		expect.Contains(t, stderr, "no quorum: ")
	default:
		// Unlike etcdha, etcdctl waits neither for an election, nor for the 5 s until etcd trusts a new connection.
		if err := wait.For(t.Context(), 10*time.Second, etcdctl); err != nil {
			t.Errorf("%s: etcdha exits with 0:\n%s%s\netcdctl fails: %v", line, stdout, stderr, err)
		}
	}
}

// answersWithoutQuorum reports whether the manual lists a line among those that work without quorum.
func answersWithoutQuorum(t *testing.T, line string) bool {
	page, err := os.ReadFile("../../docs/command-line.md")
	if err != nil {
		t.Error(err)
	}
	_, section, _ := strings.Cut(string(page), "\n### Answers without quorum\n")
	section, _, _ = strings.Cut(section, "\n#")

	command, _, _ := strings.Cut(line, " --endpoints=")
	return strings.Contains(section, "\n| `"+strings.TrimSuffix(command, " -w json")+"` |")
}

// Each command that both tools have is among the shared lines.
func TestEverySharedCommandIsCompared(t *testing.T) {
	t.Parallel()
	lines := slices.Concat(sharedQuestions, sharedReads, sharedChanges)

	commands := etcdctlCommands(t)
	if !slices.Contains(commands, "member promote") {
		t.Fatalf("got the commands %q from the help of etcdctl, want member promote among them", commands)
	}

	for _, command := range commands {
		_, _, code := e2etest.Etcdha(t, strings.Fields(command+" --help")...)
		isCompared := slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, command) })
		if code == 0 && !isCompared {
			t.Errorf("both tools have %q, but no line compares them", command)
		}
	}
}

var commandInHelp = regexp.MustCompile(`(?m)^  ([a-z][a-z-]+) +[A-Z]`)

// etcdctlCommands returns the commands that the help of etcdctl lists below a command.
func etcdctlCommands(t *testing.T, parent ...string) (all []string) {
	help := e2etest.MustRun(t, e2etest.Tool("etcd37/etcdctl"), e2etest.With(parent, "--help")...)
	for _, match := range commandInHelp.FindAllStringSubmatch(help, -1) {
		if name := match[1]; name != "help" && name != "completion" {
			all = append(all, strings.Join(e2etest.With(parent, name), " "))
			if len(parent) == 0 {
				all = append(all, etcdctlCommands(t, name)...)
			}
		}
	}
	return all
}

// twin is a cluster of three voters on which one tool, or both, run the shared lines.
type twin struct {
	state     clusterState
	processes []*exec.Cmd
	endpoints []string
	client    *clientv3.Client // connected to the first member
	variables map[string]string
}

// start returns a new cluster in this state.
func (s clusterState) start(t *testing.T) *twin {
	c := &twin{state: s}
	c.processes, c.endpoints = e2etest.StartWithoutTLS(t, 3)
	c.client = e2etest.Connect(t, c.endpoints[0])
	c.variables = map[string]string{"FIRST": c.endpoints[0], "ALL": strings.Join(c.endpoints, ",")}

	for i, endpoint := range c.endpoints {
		wait.Etcd(t, func(ctx context.Context) (*clientv3.PutResponse, error) { return c.client.Put(ctx, "key", "value") })
		members := c.members(t)
		m := members[slices.IndexFunc(members, func(m *pb.Member) bool { return slices.Contains(m.ClientURLs, endpoint) })]

		c.variables[fmt.Sprint("M", i+1)] = fmt.Sprintf("%x", m.ID)
		c.variables[fmt.Sprint("M", i+1, "_PEER")] = m.PeerURLs[0]
		c.variables[fmt.Sprint("UNUSED", i+1)] = "http://" + e2etest.FreeAddress(t)
	}

	if s.enter != nil {
		s.enter(t, c)
	}
	return c
}

func (c *twin) members(t *testing.T) []*pb.Member {
	return wait.Etcd(t, func(ctx context.Context) (*clientv3.MemberListResponse, error) { return c.client.MemberList(ctx) }).Members
}

func (c *twin) run(t *testing.T, tool, line string) (stdout, stderr string, code int) {
	line = os.Expand(line, func(name string) string { return c.expand(t, tool, name) })
	return e2etest.Run(t, e2etest.Tool(tool), e2etest.With(strings.Fields(line), c.state.flags...)...)
}

// expand returns the value of a variable in a shared line.
func (c *twin) expand(t *testing.T, tool, name string) string {
	switch name {
	case "FILE":
		return filepath.Join(t.TempDir(), filepath.Base(tool)+".db")
	case "LEARNER":
		return c.learner(t)
	}
	return c.variables[name]
}

// learner returns the id of the learner, or else an unknown id.
func (c *twin) learner(t *testing.T) string {
	if !c.state.isFrozen {
		for _, m := range c.members(t) {
			if m.IsLearner {
				return fmt.Sprintf("%x", m.ID)
			}
		}
	}
	return "1234567890abcdef"
}

func (c *twin) kill(indexes ...int) {
	for _, i := range indexes {
		_ = c.processes[i].Process.Kill()
		_ = c.processes[i].Wait() // reports the signal
	}
}

func enableAuth(t *testing.T, c *twin) { (&e2etest.Cluster{Client: c.client}).EnableAuth(t) }

func addRunningLearner(t *testing.T, c *twin) {
	peer, client := "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	initial := "m4=" + peer
	for _, m := range c.members(t) {
		initial += "," + m.Name + "=" + m.PeerURLs[0]
	}

	wait.Until(t, "etcd adds a learner", func(ctx context.Context) error {
		_, err := c.client.MemberAddAsLearner(ctx, []string{peer})
		return err
	})
	e2etest.StartEtcd(t, t.TempDir(), []string{
		"--name=m4", "--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer, "--listen-client-urls=" + client,
		"--advertise-client-urls=" + client, "--initial-cluster=" + initial, "--initial-cluster-state=existing",
	})

	wait.Until(t, "the learner has started", func(context.Context) error {
		hasStarted := slices.ContainsFunc(c.members(t), func(m *pb.Member) bool { return m.Name == "m4" })
		return wait.That(hasStarted, "it has no name yet")
	})
}

package command

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/shell"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// namesCommand checks that a hint has a command, and that etcdha accepts each of its own.
func namesCommand(t *testing.T, problem string, hint advice.Hint) {
	t.Helper()
	if len(hint.Commands) == 0 {
		t.Errorf("%s: no command in %q", problem, hint)
	}

	selected := status.ForCluster(hint, "etcdha.yaml", "production", false)
	for _, command := range slices.Concat(hint.Commands, selected.Commands) {
		shell.EditCalls(command, func(call *shell.Call) { parses(t, problem, "etcdha "+call.Args) })
	}
}

// A hint may name any command, so each one must accept the flags that select a cluster.
func TestCommandsAcceptTheSelectionOfACluster(t *testing.T) {
	var check func(parent string, commands []*cli.Command)
	check = func(parent string, commands []*cli.Command) {
		for _, c := range commands {
			line := parent + " " + c.Name
			if c.Hidden {
				continue
			}
			check(line, c.Subcommands)

			selected := status.ForCluster(advice.Command(line).Hint(), "etcdha.yaml", "production", false).Text
			for _, flag := range []string{"config", "cluster"} {
				takesValue := func(f cli.Flag) bool { return f.Names()[0] == flag && cmdline.TakesValue(f) }
				if strings.Contains(selected, " --"+flag+" ") && !slices.ContainsFunc(c.Flags, takesValue) {
					t.Errorf("%s: the command has no --%s with a value", selected, flag)
				}
			}
		}
	}
	check("etcdha", newApp("").Commands)
}

func TestEachDangerNamesACommand(t *testing.T) {
	situations := slices.Concat(statustest.Situations, []statustest.Situation{
		{Do: func(c *status.Cluster) { c.Keys.Recovery = "removed" }},
		{Do: func(c *status.Cluster) {
			c.Restore = status.Restore{Err: "a segment is missing", Hint: advice.Prose("name a backup")}
		}},
		{Do: func(c *status.Cluster) { c.Restore.OfOther = true }},
		{Do: func(c *status.Cluster) { c.Restore.Unopened = true }},
		{Do: func(c *status.Cluster) { c.Observed = time.Time{} }},
		{Do: func(c *status.Cluster) {
			c.Stores = []status.Store{{Err: "denied", Hint: advice.Prose("grant it")}, {Read: statustest.Now}}
		}},
	})
	for _, s := range situations {
		c := s.Cluster("production")
		c.Findings = nil // the next test has real ones
		for _, r := range status.Judge(c, statustest.Now).Reasons {
			if r.Level == status.Danger {
				namesCommand(t, r.Text, r.Hint)
			}
		}
	}
}

// Findings about versions are left out: no single command upgrades etcd.
func TestEachFindingNamesACommand(t *testing.T) {
	const two = "m1 leader\nm2\n"
	for _, members := range []string{
		two, two + "m3 stopped", two + "m3 cut", two + "m3 behind=5000", two + "m3 never-started", two + "m3 learner", two + "m3 corrupt",
		two + "m3 nospace db=2GiB inuse=1.9GiB", two + "m3 clock=9s\nm4 clock=1s", two + "m3 quota=1GiB", two + "m3 client=https://0.0.0.0:2379",
		"m1 leader unreachable\nm2\nm3", "m1 leader zone=a\nm2 zone=a\nm3 zone=b", "m1\nm2 stopped\nm3 stopped",
	} {
		cluster := membershiptest.New(t, members)
		options := membership.ObserveOptions{Endpoints: cluster.Endpoints(), Zones: cluster.Zones(), Now: cluster.Now, Sleep: cluster.Sleep}
		o, err := membership.Observe(t.Context(), cluster, options)
		if err != nil {
			t.Fatal(err)
		}
		found := membership.Findings(o)
		if len(found) == 0 {
			t.Fatalf("no finding for %q", members)
		}
		if !o.HasQuorum { // the others follow from it
			found = found[:1]
		}
		for _, f := range found {
			namesCommand(t, f.Text, f.Remedy)
		}
		fitsInstallers(t, o)
	}
}

var refusedWithInstaller = regexp.MustCompile(`etcdha (recover|host|member restart)`)

func fitsInstallers(t *testing.T, o *membership.Observation) {
	t.Helper()
	for _, row := range installer.Table {
		i := row("", "")
		for _, f := range membership.Findings(o.WithCommands(i.Commands())) {
			if i.RunsEtcd && refusedWithInstaller.MatchString(f.Remedy.Text) {
				t.Errorf("%s: etcdha refuses this with %s: %s", f.Code, i.Name, f.Remedy)
			}
			if f.Command != "" && string(f.Command) != f.Remedy.Text {
				t.Errorf("%s with %s: the command %q is not the remedy %q", f.Code, i.Name, f.Command, f.Remedy)
			}
		}
	}
}

package recovercmd

import (
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/shell"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
)

// printSteps prints the steps of a plan. A dry run prints each step by itself, with its commands.
func printSteps(c *cmdline.Call, steps []*recovery.Step) {
	if c.DryRun {
		for _, step := range steps {
			console.Printf(c.Stdout, "\nOn %s: %s\n", step.Hosts(), step.Action())
			printCommands(c, step)
		}
		return
	}

	fmt.Fprintln(c.Stdout)
	for _, g := range groupSteps(steps) {
		for _, line := range g.lines() {
			console.Printf(c.Stdout, "%s\n", line)
		}
	}
}

// A stepGroup stands for consecutive steps: several actions on the same hosts, or one action on several hosts in turn.
type stepGroup struct{ hosts, actions []string }

func groupSteps(steps []*recovery.Step) (all []*stepGroup) {
	last := new(stepGroup)
	for _, step := range steps {
		hosts, action := step.Hosts(), step.Action()
		switch {
		case len(last.hosts) == 1 && last.hosts[0] == hosts:
			last.actions = append(last.actions, action)
		case len(last.actions) == 1 && last.actions[0] == action:
			last.hosts = append(last.hosts, hosts)
		default:
			last = &stepGroup{[]string{hosts}, []string{action}}
			all = append(all, last)
		}
	}
	return all
}

// lines describes the group in lines that break only between two actions.
func (g *stepGroup) lines() (all []string) {
	line := "On " + strings.Join(g.hosts, ", then ") + ": " + g.actions[0]
	for _, action := range g.actions[1:] {
		if longer := line + "; " + action; text.Width(longer+";") <= console.ScreenWidth {
			line = longer
		} else {
			all = append(all, line+";")
			line = "    " + action
		}
	}
	return append(all, line)
}

// printCommands prints the commands of a step. Hosts with identical commands are grouped together.
func printCommands(c *cmdline.Call, step *recovery.Step) {
	hosts := make(map[string][]string)
	var scripts []string
	for _, h := range step.On {
		var commands []string
		for _, command := range step.Commands(h) {
			commands = append(commands, command.String())
		}

		script := shell.Block(commands...)
		hosts[script] = append(hosts[script], h.Name)
		if len(hosts[script]) == 1 {
			scripts = append(scripts, script)
		}
	}

	for _, script := range scripts {
		if len(scripts) > 1 {
			console.Printf(c.Stdout, "  %s:\n", strings.Join(hosts[script], ", "))
		}
		fmt.Fprint(console.Verbatim(c.Stdout), script)
	}
}

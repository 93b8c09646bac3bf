//go:build linux

package nodes

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pasted"
	"github.com/etcdha/etcdha/restore/runbook"
)

// A book is a runbook, and the nodes of its cluster.
type book struct {
	members, apiservers []*node
	spare               []*node // new hosts for etcd

	known     *strings.Replacer     // puts in what only the operator knows
	steps     map[string][]bookStep // by title
	variables map[string]string     // what was set in the shell of each host; "" for all
}

type bookStep struct {
	on    runbook.Hosts
	lines string
}

var (
	stepStart  = regexp.MustCompile(`^On (.*?)(?: \(.*\))?(?:, as root)?:\n`)
	assignment = regexp.MustCompile(`(?m)^([A-Z_]+=\S*)(?: &&)?$`)
)

// readRunbook reads a runbook as a person does.
func readRunbook(members, apiservers []*node, markdown string) *book {
	b := &book{
		members:    members,
		apiservers: apiservers,
		known:      strings.NewReplacer(),
		steps:      make(map[string][]bookStep),
		variables:  make(map[string]string),
	}
	title := ""
	for line := range strings.Lines(markdown) {
		if heading, ok := strings.CutPrefix(line, "## "); ok {
			title = strings.TrimSpace(heading)
		}
		if on := stepStart.FindStringSubmatch(line); on != nil {
			b.steps[title] = append(b.steps[title], bookStep{on: runbook.Hosts(on[1])})
		}
		if typed, ok := strings.CutPrefix(line, "    "); ok {
			b.steps[title][len(b.steps[title])-1].lines += typed
		}
	}
	for _, settings := range b.take("Settings") {
		b.variables[strings.TrimPrefix(string(settings.on), "each host")] = settings.lines
	}
	return b
}

// follow types everything below the title that begins with these words. Every command has to succeed.
func (b *book) follow(words string, lost ...*node) {
	for _, step := range b.take(words) {
		b.typeStep(step, lost)
	}
}

// take removes the steps below the title that begins with these words, and returns them.
func (b *book) take(words string) []bookStep {
	for title, steps := range b.steps {
		if strings.HasPrefix(title, words) {
			b.members[0].cluster.logf("%s", title)
			delete(b.steps, title)
			return steps
		}
	}
	b.members[0].t.Fatalf("the runbook has no title %q", words)
	return nil
}

// typeStep runs a step on all of its hosts at the same time, unless it says otherwise. It returns the output of the last host.
func (b *book) typeStep(step bookStep, lost []*node) string {
	step.lines = b.known.Replace(step.lines)
	var typed []*command
	for _, n := range b.hosts(step.on, lost) {
		typed = append(typed, n.start(b.variables[""]+b.variables[n.name]+pasted.Script(step.lines)))
		for _, set := range assignment.FindAllStringSubmatch(step.lines, -1) {
			b.variables[n.name] += set[1] + "\n"
		}
		if strings.HasSuffix(string(step.on), "one at a time") {
			typed[len(typed)-1].wait()
		}
	}

	for _, c := range typed {
		expect.NoError(b.members[0].t, c.wait().err())
	}
	if len(typed) == 0 {
		return ""
	}
	return typed[len(typed)-1].wait().stdout
}

func (b *book) hosts(on runbook.Hosts, lost []*node) []*node {
	switch on {
	case runbook.EveryMember, runbook.RunningMembers:
		return b.members
	case runbook.OneMember, runbook.NewestMember:
		return b.members[:1]
	case runbook.OtherMembers:
		return b.members[1:]
	case runbook.LostMember:
		return lost
	case runbook.LeftMembers:
		return slices.DeleteFunc(slices.Clone(b.members), func(n *node) bool { return slices.Contains(lost, n) })
	case runbook.FirstNew:
		return b.spare[:1]
	case runbook.OtherNew:
		return b.spare[1:]
	case runbook.EveryAPIServer:
		return b.apiservers
	case runbook.OneAPIServer:
		return b.apiservers[:1]
	case runbook.ServingAPIServers:
		return slices.DeleteFunc(slices.Clone(b.apiservers), func(n *node) bool {
			return n.run("test -e /etc/kubernetes/manifests/etcd.yaml && etcdha endpoint health "+
				"--endpoints=https://127.0.0.1:2379 --command-timeout=30s").code != 0
		})
	}
	b.members[0].t.Fatalf("unknown hosts: %q", on)
	return nil
}

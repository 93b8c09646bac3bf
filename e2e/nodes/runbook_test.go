//go:build linux

package nodes

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/restore/runbook"
)

// A book is a runbook, and the nodes of its cluster.
type book struct {
	nodes     []*node
	steps     map[string][]bookStep // by title
	variables map[string]string     // what was set in the shell of each host; "" for all
}

type bookStep struct {
	on    runbook.Hosts
	lines string
}

var (
	stepStart  = regexp.MustCompile(`^On (.*?)(?: \(.*\))?(?:, as root)?:\n`)
	assignment = regexp.MustCompile(`(?m)^[A-Z_]+=\S*\n`)
)

// readRunbook reads a runbook as a person does.
func readRunbook(nodes []*node, markdown string) *book {
	b := &book{nodes: nodes, steps: make(map[string][]bookStep), variables: make(map[string]string)}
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
	for _, settings := range b.steps["Settings"] {
		b.variables[strings.TrimPrefix(string(settings.on), "each host")] = settings.lines
	}
	return b
}

// follow types everything below the title that begins with these words. Every command has to succeed.
func (b *book) follow(words string, lost ...*node) {
	t := b.nodes[0].t
	t.Helper()
	for title, steps := range b.steps {
		if !strings.HasPrefix(title, words) {
			continue
		}
		for _, step := range steps {
			b.typeStep(step, lost)
		}
		return
	}
	t.Fatalf("the runbook has no title %q", words)
}

// typeStep types a step on all of its hosts at the same time, unless it says otherwise.
func (b *book) typeStep(step bookStep, lost []*node) {
	var typed []*command
	for _, n := range b.hosts(step.on, lost) {
		typed = append(typed, n.start("set -e\n"+b.variables[""]+b.variables[n.name]+step.lines))
		b.variables[n.name] += strings.Join(assignment.FindAllString(step.lines, -1), "")
		if strings.HasSuffix(string(step.on), "one after the other") {
			typed[len(typed)-1].wait()
		}
	}
	for _, c := range typed {
		check(b.nodes[0].t, c.wait().err())
	}
}

func (b *book) hosts(on runbook.Hosts, lost []*node) []*node {
	switch on {
	case runbook.EveryMember, runbook.RunningMembers, runbook.EveryAPIServer:
		return b.nodes
	case runbook.OneMember:
		return b.nodes[:1]
	case runbook.OtherMembers:
		return b.nodes[1:]
	case runbook.LostMember:
		return lost
	case runbook.ServingAPIServers:
		return slices.DeleteFunc(slices.Clone(b.nodes), func(n *node) bool {
			return n.run("test -e /etc/kubernetes/manifests/etcd.yaml && etcdha endpoint health --endpoints=https://127.0.0.1:2379 --command-timeout=30s").code != 0
		})
	}
	b.nodes[0].t.Fatalf("unknown hosts: %q", on)
	return nil
}

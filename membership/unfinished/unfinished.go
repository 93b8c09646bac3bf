// Package unfinished finds work that a command began but did not finish, and suggests commands to continue or abandon it.
//
// Each kind of work has its own record. A membership change is recorded in etcd, so that any host can continue it. Three
// other kinds are recorded in files on the hosts, because etcd may be down: a restart of members, a recovery of the cluster,
// and a change to a kube-apiserver's list of etcd servers. Unreadable records are ignored.
package unfinished

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership"
)

// repeatCommand is the advice to give when the original command cannot be reconstructed from the record.
var repeatCommand = advice.Prose("repeat its line")

// Ways describes how to continue some work, and how to give it up. Hosts store it, and report it to each other.
type Ways struct {
	// Continue and GiveUp each name a command and where to run it, as in "run on cp1: etcdha recover". GiveUp is "" if
	// it is too late to abandon the work.
	Continue, GiveUp string

	Commands []advice.Command `json:"commands,omitempty"` // the commands in both texts
}

// NewWays returns the record of two hints.
func NewWays(toContinue, toGiveUp advice.Hint) Ways {
	return Ways{Continue: toContinue.Text, GiveUp: toGiveUp.Text, Commands: advice.Lines(toContinue, toGiveUp).Commands}
}

// ToContinue returns the text of Continue with its command.
func (w Ways) ToContinue() advice.Hint { return w.hint(w.Continue) }

// ToGiveUp returns the text of GiveUp with its command.
func (w Ways) ToGiveUp() advice.Hint { return w.hint(w.GiveUp) }

// hint returns one of the two texts, with only the commands that it contains.
func (w Ways) hint(text string) advice.Hint {
	both := advice.Hint{Text: text, Commands: w.Commands}
	return both.Edit(func(c advice.Command) advice.Command { return c })
}

// Work is one unfinished job.
type Work struct {
	Code      string
	What      string    // such as "a recovery"
	Since     time.Time // when the work began; zero if unknown
	IsRunning bool      // the command is still running
	StopsEtcd bool      // the work may have left etcd stopped on its host

	Ways

	// Members lists the members that the work may have left out of service, separated by commas.
	Members string `json:"-"`
}

// Finding returns a finding that describes the work to the user.
func (w Work) Finding() membership.Finding { return w.findingFor("") }

func (w Work) findingFor(running string) membership.Finding {
	since := ""
	if !w.Since.IsZero() {
		since = " (since " + w.Since.UTC().Format(time.DateTime+" MST") + ")"
	}

	if w.IsRunning {
		return membership.Finding{Severity: membership.Notice, Code: w.Code, Involves: w.Members, Text: w.What + " is running" + since}
	}

	resume := advice.Hintf("to continue, %s", w.ToContinue())
	if w.Continue == running && running != repeatCommand.Text {
		resume = advice.Prose("this command continues it")
	}

	giveUp := advice.Prose("it is too late to give it up")
	if w.GiveUp != "" {
		giveUp = advice.Hintf("to give it up, %s", w.ToGiveUp())
	}

	return membership.Finding{
		Severity: membership.Warning, Code: w.Code, Involves: w.Members, Text: w.What + " has not finished" + since,
		Remedy: advice.Lines(resume, giveUp),
	}
}

// Findings returns one finding for each job. It drops duplicates, because several hosts can report the same job.
func Findings(all ...Work) []membership.Finding { return FindingsFor("", all...) }

// FindingsFor is like [Findings], but is meant for a command that may itself be continuing the unfinished work.
// runningCommand has the format of [Ways.Continue]. The findings do not advise the user to run it again.
func FindingsFor(runningCommand string, all ...Work) (found []membership.Finding) {
	for i, w := range all {
		if !slices.ContainsFunc(all[:i], w.isSameJob) {
			w.Ways = NewWays(w.ToContinue(), advice.Join("\nand ", w.giveUpCommands(all)...))
			found = append(found, w.findingFor(runningCommand))
		}
	}
	return found
}

// isSameJob reports whether two hosts report the same job. That is so if the same command continues both.
func (w Work) isSameJob(other Work) bool { return w.Code == other.Code && w.Continue == other.Continue }

// giveUpCommands returns the distinct commands with which the hosts that report this job give it up. Some restarts need
// a command on each host.
func (w Work) giveUpCommands(all []Work) (commands []advice.Hint) {
	for _, other := range all {
		isListed := slices.ContainsFunc(commands, func(h advice.Hint) bool { return h.Text == other.GiveUp })
		if w.isSameJob(other) && other.GiveUp != "" && !isListed {
			commands = append(commands, other.ToGiveUp())
		}
	}
	return commands
}

// OutageHint returns the hint for an etcd that does not answer, if unfinished work may be the cause. Otherwise the hint is empty.
func OutageHint(all []Work) advice.Hint {
	for _, w := range all {
		if f := w.Finding(); w.StopsEtcd && !w.IsRunning {
			return advice.Hintf("%s\n%s", f.Text, f.Remedy)
		}
	}
	return advice.Hint{}
}

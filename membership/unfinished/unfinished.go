// Package unfinished finds work that a command began but did not finish, and suggests commands to continue or abandon it.
//
// Each kind of work has its own record. A membership change is recorded in etcd, so that any host can continue it. Three
// other kinds are recorded in files on the hosts, because etcd may be down: a restart of members, a recovery of the cluster,
// and a change to a kube-apiserver's list of etcd servers. Unreadable records are ignored.
package unfinished

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/membership"
)

// repeatCommand is the advice to give when the original command cannot be reconstructed from the record.
const repeatCommand = "repeat its line"

// Work is one unfinished job.
type Work struct {
	Code      string
	What      string    // such as "a recovery"
	Since     time.Time // when the work began; zero if unknown
	IsRunning bool      // the command is still running
	StopsEtcd bool      // the work may have left etcd stopped on its host

	// Continue and GiveUp each name a command and where to run it, as in "run on cp1: etcdha recover". GiveUp is "" if
	// it is too late to abandon the work.
	Continue, GiveUp string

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

	resume := "to continue, " + w.Continue
	if w.Continue == running && running != repeatCommand {
		resume = "this command continues it"
	}

	giveUp := "it is too late to give it up"
	if w.GiveUp != "" {
		giveUp = "to give it up, " + w.GiveUp
	}

	return membership.Finding{
		Severity: membership.Warning, Code: w.Code, Involves: w.Members, Text: w.What + " has not finished" + since,
		Remedy: resume + "\n" + giveUp,
	}
}

// Findings returns one finding for each job. It drops duplicates, because several hosts can report the same job.
func Findings(all ...Work) []membership.Finding { return FindingsFor("", all...) }

// FindingsFor is like [Findings], but is meant for a command that may itself be continuing the unfinished work.
// runningCommand has the format of [Work.Continue]. The findings do not advise the user to run it again.
func FindingsFor(runningCommand string, all ...Work) (found []membership.Finding) {
	for i, w := range all {
		if !slices.ContainsFunc(all[:i], w.isSameJob) {
			w.GiveUp = strings.Join(w.giveUpCommands(all), "\nand ")
			found = append(found, w.findingFor(runningCommand))
		}
	}
	return found
}

// isSameJob reports whether two hosts report the same job. That is so if the same command continues both.
func (w Work) isSameJob(other Work) bool { return w.Code == other.Code && w.Continue == other.Continue }

// giveUpCommands returns the distinct commands with which the hosts that report this job give it up. Some restarts need
// a command on each host.
func (w Work) giveUpCommands(all []Work) (commands []string) {
	for _, other := range all {
		if w.isSameJob(other) && other.GiveUp != "" && !slices.Contains(commands, other.GiveUp) {
			commands = append(commands, other.GiveUp)
		}
	}
	return commands
}

// OutageHint returns the hint for an etcd that does not answer, if unfinished work may be the cause. Otherwise it returns "".
func OutageHint(all []Work) string {
	for _, w := range all {
		if f := w.Finding(); w.StopsEtcd && !w.IsRunning {
			return f.Text + "\n" + f.Remedy
		}
	}
	return ""
}

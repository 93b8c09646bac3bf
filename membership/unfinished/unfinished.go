// Package unfinished finds the work that a command has begun and not finished, with the lines that continue it or give it up.
//
// Each kind of work has its own record. That of a change of members is in etcd, so that any host can continue it. Those of a
// restart, a recovery and a rewiring are on the hosts, because etcd may be down. A record that cannot be read is not reported.
//
// It is not offered to other programs: see docs/testing.md.
package unfinished

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/membership"
)

// repeatLine stands for a line that the record does not show.
const repeatLine = "repeat its line"

// Work is one unfinished job.
type Work struct {
	Code      string
	What      string    // such as "a recovery"
	Since     time.Time // zero if the record does not say
	IsRunning bool      // its command has not ended
	StopsEtcd bool      // it may have left etcd stopped on its host
	// Continue and GiveUp each say where to run which line, as in "run on cp1: etcdha recover". GiveUp is "" if it is too late.
	Continue, GiveUp string
	// Members lists the members that it may have left out of service, separated by commas.
	Members string `json:"-"`
}

// Finding describes the work for people.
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
	if w.Continue == running && running != repeatLine {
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

// Findings returns one finding for each job. A restart, a recovery or a change of members can be reported by several hosts.
func Findings(all ...Work) []membership.Finding { return FindingsFor("", all...) }

// FindingsFor is [Findings] for a command that may continue one of the jobs, and must not advise itself.
// running is the line of that command, in the form of [Work.Continue].
func FindingsFor(running string, all ...Work) (found []membership.Finding) {
	for i, w := range all {
		if !slices.ContainsFunc(all[:i], func(other Work) bool { return other.Continue+other.GiveUp == w.Continue+w.GiveUp }) {
			found = append(found, w.findingFor(running))
		}
	}
	return found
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

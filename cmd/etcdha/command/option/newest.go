package option

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// ErrChoice marks the refusal of a restore that may lose data. Its hint has a command line for each choice.
var ErrChoice = errors.New("the user has to choose the data")

// checkChoice uses [source.LatestPolicy] to decide whether the choice may serve as the answer to q. If other data could be
// meant, the error shows a command line for each choice.
func (o *Source) checkChoice(ctx context.Context, c *cmdline.Call, q source.Query, choice *source.Choice) error {
	// A preview can compare the snapshot to restore with a second snapshot. isRestored is false for that second snapshot.
	isRestored := len(c.Args) == 0 || c.Args[0] == q.Ref
	policy := source.LatestPolicy{
		Stores:         o.Stores,
		Query:          q,
		Log:            c.Log,
		ForRestore:     o.Restores,
		Strict:         o.IsFinal || o.Restores && isRestored,
		Final:          o.IsFinal,
		LineageGiven:   strings.Contains(o.Store.Cluster, "/"),
		NameGiven:      c.IsSet("cluster"),
		NameConfigured: o.Store.isNamed,
	}

	switch found := policy.Check(ctx, choice); {
	case !found.Exists():
		return nil
	case found.Suspicious != nil:
		source.WarnOfPassed(c.Log, choice.Passed)
		return o.suspiciousError(c, q.Ref, choice, found.Suspicious)
	case o.IsFinal:
		return o.refusal(c, q, choice, found)
	default:
		source.WarnOfPassed(c.Log, choice.Passed)
		return o.otherNameError(c, q.Ref, choice, found.OtherName.Backup)
	}
}

func (o *Source) suspiciousError(c *cmdline.Call, ref string, choice *source.Choice, newer *snapshot.Backup) error {
	err := fail.Usagef("%q is ambiguous: the cluster has taken only suspicious backups for more than a day", ref)
	return fail.WithHint(err,
		"run the line for the state that you want:\n%s\n%s\nif the newer backups have the right data, make %q select them from now on:\n  %s",
		candidate("the newest backup, which is suspicious", newer, Retype(c, newer.ID)),
		candidate("the last trusted backup", choice.Backup, o.commandFor(c, choice.Backup, choice.Revision)),
		ref, advice.Command("etcdha snapshot accept "+newer.ID+o.Store.Repeat(c)))
}

// otherNameError is for a command that only looks at the data, and may lack the flag --rev.
func (o *Source) otherNameError(c *cmdline.Call, ref string, choice *source.Choice, other *snapshot.Backup) error {
	name := other.Cluster.Name
	line := Retype(c, ref)
	return fail.WithHint(fail.Usagef("%s", otherNameReason(ref, name)), "run the line for the state that you want:\n%s\n%s",
		candidate("under the name "+name, other, advice.Commandf("%s --cluster %s%s", line, text.Quote(name), o.Store.MissingIdentity(other))),
		candidate("under the name "+choice.Catalog.Cluster, choice.Backup, advice.Commandf("%s --cluster %s", line, choice.Catalog.Cluster)))
}

func otherNameReason(ref, name string) string {
	return fmt.Sprintf("%q is ambiguous: the store has newer backups of this cluster under the name %s", ref, name)
}

// refusal returns the error for a restore whose data is ambiguous. It gives every reason at once, and none of its command
// lines can be refused for another of them.
func (o *Source) refusal(c *cmdline.Call, q source.Query, choice *source.Choice, found source.Ambiguity) error {
	var reasons []string
	var lines []advice.Hint
	if other := found.OtherName; other != nil {
		name := other.Backup.Cluster.Name
		reasons = append(reasons, otherNameReason(q.Ref, name))
		line := advice.Commandf("%s%s", o.commandFor(c, other.Backup, other.Revision), o.Store.flagsForName(c, other))
		lines = append(lines, stateCandidate("under the name "+name, other, line))
	}

	if b := found.Emergency; b != nil {
		reasons = append(reasons, fmt.Sprintf("%q would lose data: it ends at revision %d, and an emergency backup has revision %d",
			q.Ref, choice.Revision, b.Revision))
		lines = append(lines, candidate("the emergency backup", b, o.commandFor(c, b, 0)))
	}

	if end := found.Changes; end != nil {
		reasons = append(reasons, fmt.Sprintf("%q would lose %s that the store has captured after the newest backup",
			q.Ref, english.Plural(int(end.Revision-choice.Revision), "revision", "")))
		line := o.commandFor(c, end.Backup, end.Revision)
		if found.IsNow {
			line = o.CommandWith(c, source.Now, 0)
		}
		lines = append(lines, stateCandidate("with the captured changes", end, line))
	}

	line := o.commandFor(c, choice.Backup, choice.Revision)
	if found.IsPaused {
		end := choice.Moment.CaughtUp
		reasons = append(reasons, fmt.Sprintf("the capture was paused or delayed at %s, so it is unknown which of the revisions %d to %d "+
			"were written by then", InUTC(q.Time), choice.Revision+1, end))
		lines = append(lines,
			advice.Hintf("before the pause (revision %d), without any of these writes:\n  %s", choice.Revision, line),
			advice.Hintf("at its end (revision %d), with all of them:\n  %s", end, o.commandFor(c, choice.Backup, end)))
	} else {
		lines = append(lines, stateCandidate(describeChosen(choice, found), choice, line))
	}

	hint := "run the line for the state that you want:"
	for _, p := range found.Failed {
		reasons = append(reasons, fmt.Sprintf("the store %s cannot be read, and may have newer data: %v", source.Place(p.URL), p.Reason))
		hint = "make the store readable and repeat the command, or go without it:"
	}

	kind := fail.ErrUnsafe
	if found.IsRenamed {
		kind = fail.ErrUsage
	}
	err := fail.As(ErrChoice, fail.As(kind, errors.New(strings.Join(reasons, "; "))))
	return fail.WithHint(err, "%s\n%s", hint, advice.Lines(lines...))
}

// describeChosen names the chosen data, in contrast to the other choices.
func describeChosen(choice *source.Choice, found source.Ambiguity) string {
	switch {
	case found.OtherName != nil:
		return "under the name " + choice.Catalog.Cluster
	case found.Changes != nil:
		return "the backup alone"
	case found.Emergency != nil:
		return "without the emergency backup"
	}
	return "the data in " + source.Place(choice.URL)
}

func candidate(what string, b *snapshot.Backup, line advice.Command) advice.Hint {
	keys := english.Plural(int(b.TotalKeys), "key", "")
	return advice.Hintf("%s (%s, %s), from %s:\n  %s", what, Age(b.Started), keys, text.Line(b.Writer()), line)
}

// stateCandidate is like candidate, for a backup that may be followed by captured changes.
func stateCandidate(what string, state *source.Choice, line advice.Command) advice.Hint {
	if state.Revision <= state.Backup.Period().Last {
		return candidate(what, state.Backup, line)
	}
	if state.Until.IsZero() {
		return advice.Hintf("%s (revision %d):\n  %s", what, state.Revision, line)
	}
	return advice.Hintf("%s (%s, revision %d):\n  %s", what, Age(state.Until), state.Revision, line)
}

// Age returns a text such as "3 hours old".
func Age(t time.Time) string {
	if cmdline.Now().Sub(t).Abs() < time.Second {
		return "less than a second old"
	}
	return humanize.RelTime(t, cmdline.Now(), "old", "in the future")
}

// commandFor returns the current command line, changed to select exactly this backup, and its changes up to a revision.
func (o *Source) commandFor(c *cmdline.Call, b *snapshot.Backup, revision int64) advice.Command {
	if revision <= b.Period().Last {
		revision = 0
	}
	return o.CommandWith(c, b.ID, revision)
}

// CommandWith returns the current command line with another snapshot. A revision other than 0 replaces --at and --rev.
func (o *Source) CommandWith(c *cmdline.Call, ref string, revision int64) advice.Command {
	others := c.Args
	if !o.lacksArgument && len(others) > 0 {
		others = others[1:]
	}

	line := retype(c, append([]string{ref}, others...), "at", "rev")
	if revision > 0 {
		return advice.Commandf("%s --rev %d", line, revision)
	}
	return line
}

// flagsForName returns the flags that select data under another cluster name. The configuration of this cluster does not
// apply to that name, so the flags repeat its store and its keys.
func (o *Store) flagsForName(c *cmdline.Call, other *source.Choice) string {
	name := other.Backup.Cluster.Name
	flags := " --cluster " + text.Quote(name)
	if o.areConfigured {
		flags += " --store " + text.Quote(o.urlToType(c, other.URL))
	}
	if slices.ContainsFunc(o.Settings.content.Clusters, func(cluster config.Cluster) bool { return cluster.Name == name }) {
		return flags
	}

	if !c.IsSet("identity") {
		for _, file := range o.Identities.Value() {
			flags += " --identity " + text.Quote(file)
		}
	}
	if !c.IsSet("verify-key") {
		for _, file := range o.VerifyKeys.Value() {
			flags += " --verify-key " + text.Quote(file)
		}
	}
	return flags + o.MissingIdentity(other.Backup)
}

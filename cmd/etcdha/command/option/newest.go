package option

import (
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// checkNewest uses [source.LatestPolicy] to decide whether the chosen backup may serve as "latest" or "now". If several
// backups could be meant, the error shows a command line for each of them.
func (o *Source) checkNewest(ctx context.Context, c *cmdline.Call, ref string, choice *source.Choice) error {
	// A preview can compare the snapshot to restore with a second snapshot. isRestored is false for that second snapshot.
	isRestored := len(c.Args) == 0 || c.Args[0] == ref
	policy := source.LatestPolicy{
		Stores:         o.Stores,
		Live:           o.Live(c),
		Log:            c.Log,
		ForRestore:     o.Restores,
		Strict:         o.Restores && isRestored,
		LineageGiven:   strings.Contains(o.Store.Cluster, "/"),
		NameGiven:      c.IsSet("cluster"),
		NameConfigured: o.Store.isNamed,
	}

	found := policy.Check(ctx, choice)
	switch {
	case found.Suspicious != nil:
		return o.suspiciousError(c, ref, choice, found.Suspicious)
	case found.OtherName != nil:
		return o.otherNameError(c, ref, choice, found.OtherName)
	}
	return nil
}

func (o *Source) suspiciousError(c *cmdline.Call, ref string, choice *source.Choice, newer *snapshot.Backup) error {
	err := fail.Usagef("%q is ambiguous: the cluster has taken only suspicious backups for more than a day", ref)
	return fail.WithHint(err,
		"run the line for the state that you want:\n%s\n%s\nif the newer backups have the right data, make %q select them from now on:\n  %s",
		candidate("the newest backup, which is suspicious", newer, Retype(c, newer.ID)),
		candidate("the last trusted backup", choice.Backup, commandFor(c, choice)),
		ref, "etcdha snapshot accept "+newer.ID+o.Store.Repeat(c))
}

func (o *Source) otherNameError(c *cmdline.Call, ref string, choice *source.Choice, other *source.OtherName) error {
	name := other.Name
	line := Retype(c, ref) + " --cluster "
	err := fail.Usagef("%q is ambiguous: the store has newer backups of this cluster under the name %s", ref, name)
	return fail.WithHint(err, "run the line for the state that you want:\n%s\n%s",
		candidate("under the name "+name, other.Newest, line+text.Quote(name)+o.Store.MissingIdentity(other.Newest)),
		candidate("under the name "+choice.Catalog.Cluster, choice.Backup, line+choice.Catalog.Cluster))
}

func candidate(what string, b *snapshot.Backup, line string) string {
	age := humanize.RelTime(b.Started, cmdline.Now(), "old", "in the future")
	return fmt.Sprintf("%s (%s, %s), from %s:\n  %s", what, age, text.Count(b.TotalKeys, "key"), text.Line(b.Writer()), line)
}

// commandFor returns the current command line, changed to select exactly this backup and revision.
func commandFor(c *cmdline.Call, choice *source.Choice) string {
	if choice.Moment == nil {
		return Retype(c, choice.Backup.ID)
	}
	return fmt.Sprint(Retype(c, choice.Backup.ID), " --rev ", choice.Revision)
}

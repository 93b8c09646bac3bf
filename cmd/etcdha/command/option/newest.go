package option

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// checkNewest keeps "latest" and "now" from being old in silence. If newer backups are probably wanted, a restore is refused with
// both candidates. Other commands only warn.
func (o *Source) checkNewest(ctx context.Context, c *cmdline.Call, ref string, choice *source.Choice) error {
	if newer := choice.Outlived(); newer != nil && o.restores(c, ref) && !o.isOfAnother(ctx, c, choice, newer) {
		err := fail.Usagef("%q is ambiguous: the cluster has taken only suspicious backups for more than a day", ref)
		return fail.WithHint(err, "run the line for the state that you want:\n%s\n%s\n"+
			"if the newer backups have the right data, make %q select them from now on:\n  %s",
			candidate("the newest backup, which is suspicious", newer, Retype(c, newer.ID)),
			candidate("the last trusted backup", choice.Backup, lineFor(c, choice)),
			ref, "etcdha snapshot accept "+newer.ID+o.Store.Repeat(c))
	}
	if err := o.checkNames(ctx, c, ref, choice); err != nil {
		return err
	}
	var named *snapshot.Backup
	isChosen := strings.Contains(o.Store.Cluster, "/") // the user has chosen the lineage
	if !isChosen {
		named = choice.OtherLineage(ctx)
		o.logOtherLineage(ctx, c, choice, named)
	}
	if o.Restores {
		found := choice.Alternatives(ctx)
		found.Moved = slices.DeleteFunc(found.Moved, func(b *snapshot.Backup) bool {
			isNamed := named != nil && b.ID == named.ID
			return isNamed || isChosen && b.Cluster.Lineage != choice.Backup.Cluster.Lineage
		})
		warnOfAlternatives(c, found)
	}
	return nil
}

func (o *Source) logOtherLineage(ctx context.Context, c *cmdline.Call, choice *source.Choice, other *snapshot.Backup) {
	if other == nil {
		return
	}
	level, age := slog.LevelInfo, "older"
	if other.Started.After(choice.Backup.Started) {
		level, age = slog.LevelWarn, "NEWER"
	} else if o.Restores {
		level = slog.LevelWarn
	}
	c.Log.Log(ctx, level, "not using another lineage (cluster history), whose last backup is "+age,
		"lineage", other.Cluster.Name+"/"+other.Cluster.Lineage, "newest", other.ID, "from", other.Writer())
}

// warnOfAlternatives logs one line for each kind.
func warnOfAlternatives(c *cmdline.Call, found source.Alternatives) {
	if found.Higher != "" {
		c.Log.Warn("not using a backup with a HIGHER revision, because its date is earlier: a clock was wrong",
			"id", found.Higher, "hint", "to use the newest data, give that id")
	}
	var moved []string
	for _, b := range found.Moved {
		moved = append(moved, b.ID+" from "+b.Writer())
	}
	if len(moved) > 0 {
		c.Log.Warn("not using the last backup from before the members' addresses changed", "id", strings.Join(moved, "; "),
			"hint", "if the newer backups come from a copy of the machine, give that id")
	}
}

// restores reports whether ref is what the command restores, and not what a preview compares with.
func (o *Source) restores(c *cmdline.Call, ref string) bool {
	return o.Restores && (len(c.Args) == 0 || c.Args[0] == ref)
}

// isOfAnother reports whether the live cluster continues the choice, and so has not taken a backup of another lineage.
func (o *Source) isOfAnother(ctx context.Context, c *cmdline.Call, choice *source.Choice, b *snapshot.Backup) bool {
	if b.Cluster.Lineage == choice.Backup.Cluster.Lineage {
		return false
	}
	status := o.Live(c)(ctx)
	if status == nil {
		return false
	}
	continues, _ := choice.Catalog.SameLife(ctx, choice.Backup, status) // in doubt, the user is asked
	return continues
}

// checkNames looks for newer backups of the same cluster under another name.
func (o *Source) checkNames(ctx context.Context, c *cmdline.Call, ref string, choice *source.Choice) error {
	stores := *o.Stores // a store that is slow to list is still good for the restore
	found, _ := source.Read(ctx, &stores, func(ctx context.Context, s source.Store) (*source.OtherName, error) {
		return FindOtherName(ctx, c, s.Catalog, choice.Backup), nil
	})
	i := slices.IndexFunc(found, func(n *source.OtherName) bool { return n != nil && n.Newest.Started.After(choice.Until) })
	if i < 0 {
		return nil
	}
	other := found[i]
	if !o.restores(c, ref) || !other.HasMoved || o.Store.isNamed {
		WarnOfOtherName(c, other, "to use them, add")
		return nil
	}
	name, line := other.Name, Retype(c, ref)+" --cluster "
	err := fail.Usagef("%q is ambiguous: the store has newer backups of this cluster under the name %s", ref, name)
	return fail.WithHint(err, "run the line for the state that you want:\n%s\n%s",
		candidate("under the name "+name, other.Newest, line+text.Quote(name)+o.Store.MissingIdentity(other.Newest)),
		candidate("under the name "+choice.Catalog.Cluster, choice.Backup, line+choice.Catalog.Cluster))
}

// FindOtherName is [source.FindOtherName], unless the user has given a name.
func FindOtherName(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog, b *snapshot.Backup) *source.OtherName {
	if c.IsSet("cluster") {
		return nil
	}
	other, err := source.FindOtherName(ctx, catalog, b)
	if err != nil { // credentials may be limited to one name
		c.Log.Info("cannot look for this cluster's backups under other names", "error", err)
	}
	return other
}

// WarnOfOtherName logs that the command ignores a name. The flag that selects the name is appended to advice.
func WarnOfOtherName(c *cmdline.Call, other *source.OtherName, advice string) {
	c.Log.Warn("ignoring newer backups under the name "+other.Name+", which come from this cluster or a copy of it", "newest", other.Newest.ID,
		"hint", advice+" --cluster "+text.Quote(other.Name))
}

func candidate(what string, b *snapshot.Backup, line string) string {
	age := humanize.RelTime(b.Started, cmdline.Now(), "old", "in the future")
	return fmt.Sprintf("%s (%s, %s), from %s:\n  %s", what, age, text.Count(b.TotalKeys, "key"), text.Line(b.Writer()), line)
}

// lineFor returns the command line with the id of a choice, and the end of its changes.
func lineFor(c *cmdline.Call, choice *source.Choice) string {
	if choice.Moment == nil {
		return Retype(c, choice.Backup.ID)
	}
	return fmt.Sprint(Retype(c, choice.Backup.ID), " --rev ", choice.Revision)
}

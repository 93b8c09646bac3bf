package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

func acceptCommand() *cli.Command {
	o := new(holdOptions)
	return &cli.Command{
		Name:      "accept",
		Usage:     "accept a suspicious backup, so that \"latest\" selects it again",
		UsageText: "etcdha snapshot accept ID --store /var/backups/etcd",
		ArgsUsage: "ID",
		Description: `A backup is suspicious if its cluster seems to have lost data since earlier backups.
For example, the cluster was recreated with an older revision, or has lost over half of its
keys. Accepting a backup also accepts later backups of the same cluster, unless
the cluster loses data again.

If several clusters have used the same name, this command also chooses which
cluster "latest" refers to. Accept a trusted backup of the cluster you want.`,
		Flags:  o.flags("`TEXT` that records why the backup was accepted"),
		Action: cmdline.Action(accept, o),
	}
}

func accept(ctx context.Context, c *cmdline.Call, o *holdOptions) error {
	copies, err := o.copies(ctx, c)
	if err != nil {
		return err
	}
	b := copies[0].Backup
	if c.Would("accept %s", b.ID) {
		return nil
	}

	var accepted []string // IDs of the accepted backups, from the store that accepted the most
	for _, stored := range copies {
		ids, storeErr := stored.catalog.Accept(ctx, stored.Backup, o.record(c), cmdline.Random)
		err = errors.Join(err, storeErr)
		if len(ids) > len(accepted) {
			accepted = ids
		}
	}
	if err != nil {
		return err
	}

	switch n := len(accepted); n {
	case 0:
		return o.retireOthers(ctx, c, copies)
	case 1:
		fmt.Fprintf(c.Stdout, "%s is accepted, so it no longer counts as suspicious: \"latest\" can now select this backup and later ones\n",
			accepted[0])
	default:
		fmt.Fprintf(c.Stdout, "%s is accepted, together with %s: \"latest\" no longer skips these backups as suspicious\n",
			accepted[0], english.Plural(n-1, "later backup", ""))
	}
	console.PrintNext(c.Stdout, advice.Commandf("etcdha restore rehearse %s%s%s",
		accepted[len(accepted)-1], o.source.Store.Repeat(c), o.source.Store.MissingIdentity(b)))
	return nil
}

// retireOthers makes "latest" refer to the cluster that a trusted backup came from, by marking other clusters of the same
// name as no longer in use. It does so in each store that has the backup's lineage.
func (o *holdOptions) retireOthers(ctx context.Context, c *cmdline.Call, copies []storedBackup) (err error) {
	// Also visit the stores that lack this backup, because they may have other backups of the same lineage. For example,
	// "snapshot capture" saves each of its backups to only one store.
	if stores := o.source.Stores; stores != nil {
		for _, s := range stores.Open {
			hasCopy := slices.ContainsFunc(copies, func(b storedBackup) bool { return b.catalog.Store.String() == s.Catalog.Store.String() })
			if !hasCopy {
				s.Catalog.Connect = o.source.Connector(c)
				copies = append(copies, storedBackup{copies[0].Backup, s.Catalog})
			}
		}
	}

	for _, stored := range copies {
		if err := checkNotTakenOver(ctx, stored.catalog); err != nil {
			// The suggested commands use --cluster NAME even if the user typed --cluster NAME/LINEAGE. The other cluster has
			// taken over that lineage, so with NAME/LINEAGE, "latest" would select the other cluster's backup.
			return fail.WithHint(err, "if this cluster lacks data, see docs/recover.md. Otherwise save as usual, and accept that backup:\n%s\n%s",
				advice.Command("etcdha snapshot save --cluster "+stored.catalog.Cluster),
				advice.Command("etcdha snapshot accept latest --cluster "+stored.catalog.Cluster))
		}
	}

	isChanged := false
	for _, stored := range copies {
		retired, storeErr := stored.catalog.RetireOthers(ctx, stored.Backup, o.record(c), cmdline.Random)
		err = errors.Join(err, storeErr)
		isChanged = isChanged || len(retired) > 0
		for _, lineage := range retired {
			console.Printf(c.Stdout, "lineage %s/%s is marked as no longer in use in store %s; its backups are kept.\n"+
				"\"latest\" now selects backups of the cluster that backup %s came from\n",
				stored.catalog.Cluster, lineage, stored.catalog.Store.String(), stored.ID)
		}
	}

	if err == nil && !isChanged {
		fmt.Fprintf(c.Stdout, "%s is already trusted: nothing to do\n", copies[0].ID)
	}
	return err
}

// checkNotTakenOver returns an error if another cluster, such as a clone, has continued the live cluster's series of backups
// (its lineage) in a store. In that case, "latest" cannot select a backup of the live cluster until a new one is saved.
func checkNotTakenOver(ctx context.Context, catalog *snapshot.Catalog) error {
	live, err := catalog.WhoseLive(ctx, nil) // an error is ignored here, because RetireOthers reports a failing store
	if err == nil && live.Lineage == "" && live.NeedsBackup {
		b := live.Others[slices.IndexFunc(live.Others, func(other snapshot.OtherCluster) bool { return !other.Ended })].Newest
		return fail.Unsafef("this cluster does not continue backup %s in store %s, which was written by %s: "+
			"one of the two is a clone, or this cluster was rolled back", b.ID, catalog.Store, b.Writer())
	}
	return nil
}

// printIfSuspicious warns if the newest ordinary backup of a store is suspicious.
func (in *content) printIfSuspicious(w io.Writer, flags string) {
	if in.suspicious != nil {
		printSuspicious(w, in.suspicious, in.trusted, flags)
	}
}

// printSuspicious warns that backup b is suspicious, and prints what to do. lastTrusted is nil if no backup is trusted.
func printSuspicious(w io.Writer, b, lastTrusted *snapshot.Backup, flags string) {
	console.Printf(w, "\n%s %s %s.\n\"latest\" does not select it. ", console.Paint(w, console.Yellow, "SUSPICIOUS"), b.ID, b.Suspicious)
	if !b.HasLostKubernetes(lastTrusted) {
		console.Printf(w, "If this change is expected, accept the backup:\n")
		console.PrintNext(w, acceptLine(b, flags))
		return
	}

	what := "has lost data that Kubernetes needs"
	if b.WasBootstrappedSince(lastTrusted) {
		what = "was bootstrapped again, or was reverted"
	}
	console.Printf(w, "The cluster %s. Only if that was intended, run:\n", what)
	console.Printf(w, "  %s\n", acceptLine(b, flags))
	console.PrintNext(w, dryRecoveryLine(flags))
}

// warnOfSuspicious logs a warning that a backup is suspicious. Log warnings are shown even with --quiet, which hides the
// output of printSuspicious.
func warnOfSuspicious(c *cmdline.Call, stored snapshot.Stored, flags string) {
	b := stored.Backup
	hint := advice.Hintf("if this is expected: %s", acceptLine(b, flags))
	if b.HasLostKubernetes(stored.Trusted) {
		hint = advice.Hintf("to see what the cluster has lost: %s\nonly %s", dryRecoveryLine(flags), hint)
	}
	c.Log.Warn("the backup is suspicious, so 'latest' skips it: it "+b.Suspicious, "hint", hint)
}

func acceptLine(b *snapshot.Backup, flags string) advice.Command {
	return advice.Commandf("etcdha snapshot accept %s%s", b.ID, flags)
}

func dryRecoveryLine(flags string) advice.Command {
	return advice.Command("etcdha recover --dry-run" + flags)
}

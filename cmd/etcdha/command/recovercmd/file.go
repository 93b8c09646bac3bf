package recovercmd

import (
	"context"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// checkFile validates the snapshot file argument, and makes the recovery use the file instead of the stores. It refuses
// flags that need a store.
func (o *recoverOptions) checkFile(c *cmdline.Call) error {
	for _, flag := range []string{"store", "at", "rev"} {
		if c.IsTyped(flag) {
			return fail.Usagef("--%s cannot be used with a snapshot file", flag)
		}
	}

	if _, err := os.Stat(c.Args[0]); err != nil && !option.IsObject(c.Args[0]) {
		return fail.WithHint(option.WithPermission(fail.As(fail.ErrUsage, err)),
			"name a snapshot file on this host, or an object as %s; for a backup in a store, use --at ID", option.ObjectURL)
	}
	if err := option.NameSnapshots(c, c.Args[0]); err != nil {
		return err
	}

	if o.hasStore() {
		c.Log.Warn("the configured stores are not read, and may have newer data",
			"hint", advice.Hintf("to see their plan: %s", advice.Command("etcdha recover --dry-run")))
	}
	o.store.URLs = cli.StringSlice{}
	c.Name += " " + text.Quote(c.Args[0]) // suggested command lines must include the file
	return nil
}

// openFile opens the snapshot file or object and verifies it on this host. The caller must close the returned Closer.
func (o *recoverOptions) openFile(ctx context.Context, c *cmdline.Call) (*fleet.File, io.Closer, error) {
	src, err := (&option.Source{Store: o.store}).Open(ctx, c, c.Args[0])
	if err == nil {
		err = option.CheckBareDB(ctx, c, src)
	}
	if err != nil {
		return nil, nil, err
	}

	defer c.Waiting(func() string { return "verify " + src.Name })()
	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return nil, nil, err
	}

	isBare := in.Readable() == nil && !in.DB.HasDigest()
	in.Checks = slices.DeleteFunc(in.Checks, func(c snapshot.Check) bool { return isBare && c.Name == snapshot.RungDigest })
	content, err := contentOf(ctx, src, in)
	if err == nil && isBare && !o.skipHashCheck {
		err = option.WithWAL(ctx, src, fail.WithHint(fail.Verificationf("%s has %w", src.Name, dbfile.ErrNoDigest),
			"if it was copied from a data directory, add --skip-hash-check"))
	}
	if err != nil {
		_ = in.Close() // report the original error
		return nil, nil, err
	}

	// Estimate the time of the last write from the Lease objects, which only a Kubernetes cluster has.
	var until time.Time
	if timeline, err := objects.ReadTimeline(ctx, in.DB, nil); err == nil {
		until, _ = timeline.Time(math.MaxInt64)
	}

	b := recovery.FileBackup(src.Name, content, until)
	b.LacksDigest = isBare
	b.IsKubernetes = in.Report.Values.HasKubernetes()
	return &fleet.File{Backup: b, Plain: io.NewSectionReader(in.Plain, 0, in.Size)}, in, nil
}

// printUsesOfFile shows how to extract objects from the snapshot file, or restore all of it. It is called when the
// cluster needs no repair, because the user presumably still wants something from the file.
func printUsesOfFile(c *cmdline.Call, v *recovery.View) {
	if v.UnusedFile() == "" {
		return
	}

	file := text.Quote(v.Backup.ID) + c.Repeat("identity")
	extract := advice.Commandf("etcdha snapshot extract %s --prefix KEY", file)
	if v.Backup.Content.UID != "" {
		extract = advice.Commandf("etcdha snapshot extract %s TYPE/NAME -n NAMESPACE | kubectl apply --server-side -f -", file)
	}

	printTask(c, "To get single objects back, while the cluster keeps running (docs/objects.md)", extract)
	printTask(c, "To restore the whole file, and lose all later writes", restoreCommandLine(c, v))
}

// restoreCommandLine returns the command that restores the snapshot file regardless of the data on the hosts. It omits
// --yes, so that the user has to confirm again.
func restoreCommandLine(c *cmdline.Call, v *recovery.View) advice.Command {
	kept := slices.DeleteFunc(slices.Clone(c.Flags), func(flag string) bool { return flag == "yes" || flag == "dry-run" })
	return advice.Command(c.Name + c.Repeat(kept...) + v.ReplaceFlag())
}

// refuseAtFile returns a usage error for --at FILE. The hint shows the correct command for restoring the file.
func refuseAtFile(ctx context.Context, c *cmdline.Call, r *recovery.Recovery) error {
	v, err := r.Observe(ctx)
	if err != nil {
		return err
	}
	return fail.WithHint(fail.Usagef("--at takes a time or the id of a backup, not a file"),
		"to restore the file, and lose all later writes:\n  %s", restoreCommandLine(c, v))
}

package recovercmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/snapshot"
)

// isFileName reports whether a value of --at names a file or an object, and is neither an id nor a time.
func isFileName(at string) bool {
	_, isID := (snapshot.Listing{ID: at}).Began()
	if _, err := cmdline.ParseTime("at", at); isID || err == nil {
		return false
	}

	info, err := os.Stat(at)
	return option.IsObject(at) || err == nil && info.Mode().IsRegular()
}

// parseAt returns the rollback that --at asks for.
func (o *recoverOptions) parseAt(c *cmdline.Call) (wanted recovery.Rollback, _ error) {
	switch {
	case o.at == "":
		return wanted, nil
	case c.IsSet("rev"):
		return wanted, fail.Usagef("--at and --rev cannot be used together")
	case !o.hasStore():
		return wanted, fail.WithHint(fail.Usagef("--at requires a backup store"), "give --store, or set ETCDHA_STORE")
	}

	if _, isID := (snapshot.Listing{ID: o.at}).Began(); isID {
		return recovery.Rollback{At: o.at}, nil
	}

	at, err := cmdline.ParseTime("at", o.at)
	switch {
	case err != nil:
		return wanted, err
	case at.IsZero(): // the zero time is reserved to mean "not set"
		return wanted, fail.Usagef("--at %s is too far in the past: no backup can be that old", o.at)
	case at.After(cmdline.Now()):
		return wanted, fail.WithHint(fail.Usagef("--at %s is in the future", o.at), "a time without a zone is in UTC")
	}

	if _, isAbsolute := duration.ParseTime(o.at, time.Time{}); !isAbsolute {
		wanted.Relative = o.at
		at = at.Truncate(time.Second)
	}
	wanted.At = at.UTC().Format(time.RFC3339Nano)
	return wanted, nil
}

// beginRollback backs up the cluster's current state, and turns the recovery into a rollback.
func (o *recoverOptions) beginRollback(ctx context.Context, c *cmdline.Call, r *recovery.Recovery, hosts *fleet.Fleet) error {
	v, err := r.Observe(ctx)
	if err != nil {
		return err
	}
	if err := checkOneName(v); err != nil {
		return err
	}
	if err := o.checkReadable(v); err != nil {
		return err
	}

	rollback, save, err := v.BeginRollback(o.wanted, cmdline.Now())
	if err != nil {
		return err
	}
	// Use the absolute time in suggested commands, because a relative time would shift when they are run later.
	c.Typed["at"] = []string{rollback.At}

	if save != nil && !o.dryRun {
		printed, err := hosts.Run(ctx, save, save.On[0], save.Limit(v.Backup.Size))
		saved, parseErr := recovery.ParseSaved(printed)
		if err := cmp.Or(err, parseErr); err != nil {
			return fmt.Errorf("%s: %w", save.Label(), err)
		}
		console.Printf(c.Stdout, "Saved the current state as backup %s.\n\n", saved.ID)
	}

	hosts.GoBack(rollback)
	return awaitCapture(ctx, rollback, v.Backup.Log)
}

// captureDelay is how long a change in etcd can take to reach the change log in the store. It assumes that changes are
// uploaded at the interval that "etcdha init" configures for a bucket.
const captureDelay = 15 * time.Second

// awaitCapture waits for the change log in the store to reach the rollback's target time, if that time is only a few
// seconds ago. The wait is worthwhile because the change log is more precise than the history in a backup.
func awaitCapture(ctx context.Context, r *recovery.Rollback, log recovery.Log) error {
	at, isTime := duration.ParseTime(r.At, time.Time{})
	if !isTime || log.Until.After(at) {
		return nil
	}
	return timer.Sleep(ctx, min(captureDelay, at.Add(captureDelay).Sub(cmdline.Now())))
}

// checkReadable returns an error if a rollback was requested but no host has found a backup for it.
func (o *recoverOptions) checkReadable(v *recovery.View) error {
	if o.at == "" || v.Backup != nil {
		return nil
	}

	why := o.whyNoBackup(v)
	err := fail.Unsafef("cannot go back to %s: %v", o.wanted.At, why)
	list := advice.Hintf("to list all restorable moments: %s", advice.Command("etcdha snapshot list --history"))
	return fail.WithHint(err, "%s", fail.Hint(why).Or(list))
}

// previewOf describes which objects a rollback would change. It returns "" if the recovery is not a rollback.
func previewOf(ctx context.Context, v *recovery.View, hosts recovery.Executor) (string, error) {
	if !v.GoesBack() {
		return "", nil
	}

	step := v.PreviewStep()
	printed, err := hosts.Run(ctx, step, step.On[0], step.Limit(v.Backup.Size))
	if err != nil {
		return "", fmt.Errorf("%s: %w", step.Label(), err)
	}
	return printed, nil
}

// printUndo prints the command that undoes a finished rollback. It prints nothing if r is nil.
func (o *recoverOptions) printUndo(c *cmdline.Call, r *recovery.Rollback) {
	if r == nil {
		return
	}

	console.Printf(c.Stdout, "\nThe cluster was rolled back to %s.\n", r.At)
	if r.Saved == nil {
		return
	}

	console.Printf(c.Stdout,
		"Backup %s contains the state before the rollback, up to revision %d. It was taken after all kube-apiservers had stopped.\n",
		r.Saved.ID, r.Saved.Revision)
	console.Printf(c.Stdout, "If other clients wrote to etcd after that backup, undoing the rollback will not bring their writes back. "+
		"Those writes are only in the old data directories.\n")

	line := c.Name + " --at " + r.Saved.ID
	omitted := []string{"at", "rev", "lose-after", "replace"}
	if name, _, hasLineage := strings.Cut(o.store.Cluster, "/"); hasLineage {
		line += " --cluster " + text.Quote(name+"/"+r.Saved.Cluster.Lineage)
		omitted = append(omitted, "cluster")
	}
	kept := slices.DeleteFunc(slices.Clone(c.Flags), func(flag string) bool { return slices.Contains(omitted, flag) })
	console.PrintThen(c.Stdout, "To undo this:", advice.Command(line+c.Repeat(kept...)))
}

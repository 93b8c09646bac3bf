package restorecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/storage/seal"
)

// fileIDOrDirs is the argument placeholder of restore, which also accepts members' data directories.
const fileIDOrDirs = option.FileOrID + "|DIR..."

// withSource opens the source of the restore, and calls use with it. If the store fails, it may retry with the standby db (the
// local copy kept by "restore follow"). The callback may thus run twice, so it must clean up after a failure.
func (o *restoreOptions) withSource(ctx context.Context, c *cmdline.Call, use func(*source.Source) error) error {
	o.source.IsFinal = !o.preview.wanted
	src, done, err := o.openSource(ctx, c)
	if err != nil {
		return err
	}
	defer done()

	err = use(src)
	isOfStore := option.IsDamagedOrGone(err) || errors.Is(err, seal.ErrNoIdentity)
	if o.fallBack == nil || !isOfStore {
		return err
	}

	src, err = o.fallBack(err)
	if err != nil {
		return err
	}
	return use(src)
}

// openSource opens the source of the restore. The caller must call done, which removes temporary files.
func (o *restoreOptions) openSource(ctx context.Context, c *cmdline.Call) (src *source.Source, done func(), err error) {
	if len(c.Args) == 0 || !option.IsDir(c.Args[0]) {
		src, err = o.openBesideStandby(ctx, c)
		return src, func() {}, err
	}

	if err := o.checkDirs(c); err != nil {
		return nil, nil, err
	}
	if err := o.moment.Check(c); err != nil {
		return nil, nil, err
	}

	src, done, err = o.salvage(ctx, c)
	if err == nil {
		o.moment.Use(c, src)
	}
	return src, done, err
}

// withoutKey extends the hint of a decryption error: where to find the key, and which other sources may have the data.
func withoutKey(err error) error {
	if !errors.Is(err, seal.ErrNoIdentity) {
		return err
	}
	return fail.ReplaceHint(err, "%s\n%s\n%s", fail.Hint(err),
		"pass the private key with --identity FILE; etcdha init saves the recovery key as etcdha-recovery-key.txt",
		advice.Hintf("if the key is lost, try another source: a running member (%s), data directories (%s), or an unencrypted store (%s)",
			advice.Command("etcdha snapshot save --emergency FILE"),
			advice.Command("etcdha restore salvage DIR... --out FILE"),
			advice.Command("etcdha snapshot list --store URL")))
}

// withHostSetAside adds a hint to err if the restore failed because dataDir already holds a member's data. The hint suggests
// "etcdha host set-aside", which stops this host's etcd and moves its data away. The hint is therefore added only if dataDir
// belongs to that etcd.
func withHostSetAside(err error, dataDir string) error {
	if !errors.Is(err, datadir.ErrHasMember) {
		return err
	}

	own := etcdflags.OfHost("/")
	if own.IsManaged() || !isSameDir(dataDir, own.DataDir()) {
		return err
	}

	hint := advice.Prose("if etcd still works with the existing data, keep that data: a restore can lose recent writes")
	// etcd is running. Suggest a quorum check first, because "etcdha host set-aside" stops etcd without one.
	if datadir.InUse(datadir.In(dataDir).DB) {
		whatIf := advice.Command("etcdha member what-if --lose " + text.Quote(cmp.Or(own.Value("name"), "NAME")))
		hint = advice.Hintf("%s\nto check whether stopping this member would break quorum: %s", hint, whatIf)
	}
	return fail.ReplaceHint(err, "%s\nto restore anyway, first stop etcd and move its data out of the way: %s",
		hint, advice.Command("etcdha host set-aside"))
}

// hasRealDB reports whether a data directory has a db that contains data. A db can exist and still be empty: Kubespray runs
// "etcdctl backup", which writes a db without keys.
func hasRealDB(dir string) bool {
	const emptyDB = 32 << 10
	info, err := os.Stat(datadir.In(dir).DB)
	return err == nil && info.Size() > emptyDB
}

// checkDirs refuses data directories from which this restore cannot be made.
func (o *restoreOptions) checkDirs(c *cmdline.Call) error {
	for _, dir := range c.Args {
		if !option.IsDir(dir) {
			return fail.Usagef("%s is not a directory: %s accepts either a single snapshot, or the data directories of several members",
				dir, c.Name)
		}
		if err := option.NameSnapshots(c, dir); err != nil && !hasRealDB(dir) {
			return err
		} else if err != nil {
			c.Log.Warn("using the files of the member, although "+err.Error(), "hint", fail.Hint(err))
		}

		if o.setAside || !option.SameFile(dir, dataDirOf(o.member)) {
			continue
		}
		return fail.WithHint(fail.Unsafef("data directory %s is both the source and the destination of the restore", dir),
			"first try to start etcd with this directory, unless that has already failed: then see docs/salvage.md. "+
				"To restore anyway, add --set-aside, which keeps the old data under another name")
	}

	// Refuse a cluster with several members. All members must be restored from the same snapshot, but each host would build its
	// own from the data directory, and no two such snapshots are identical.
	if strings.Contains(o.member.InitialCluster, ",") {
		return fail.WithHint(fail.Usagef("all members of a new cluster must be restored from the same snapshot. "+
			"If you ran %s on each host, each run would create a different snapshot", c.Name),
			"create the snapshot once: %s; then copy FILE to each host, and restore from it",
			advice.Commandf("etcdha restore salvage%s --out FILE", quoteAll(c.Args)))
	}
	return nil
}

// salvage makes a temporary snapshot from the db and WAL files in data directories.
func (o *restoreOptions) salvage(ctx context.Context, c *cmdline.Call) (src *source.Source, done func(), err error) {
	var options salvage.Options
	if len(c.Args) == 1 && option.SameFile(c.Args[0], dataDirOf(o.member)) {
		options.WALDir = o.member.WALDir
	}

	plan, err := o.source.Store.OpenSalvage(ctx, c, c.Args, o.spoolDir, options)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, plan.Close())
		}
	}()

	file, result, err := plan.WriteTemporary(ctx)
	if err != nil {
		return nil, nil, err
	}

	w := c.Stdout
	if o.render != "" { // stdout is reserved for the output of --render
		w = c.Stderr
	}
	newSalvaged(ctx, plan.Plan, result, file).print(w)
	fmt.Fprintln(w)

	if src, err = o.source.Open(ctx, c, file); err != nil {
		return nil, nil, err
	}
	src.Name = strings.Join(c.Args, ", ")
	return src, func() { _ = plan.Close() }, nil
}

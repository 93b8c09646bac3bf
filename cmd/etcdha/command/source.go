package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// sourceOptions are for a command whose argument is a snapshot: a backup in the store or, for most commands, a
// file. The live cluster decides which lineage of backups is meant.
type sourceOptions struct {
	store storeOptions
	etcd  connectionOptions

	standby *replay.Standby // in the data directory of a restore; nil if there is none
	lenient bool            // changes are applied although a HashKV differs
}

const fileOrID = "FILE|ID"

func (o *sourceOptions) flags() []cli.Flag { return slices.Concat(o.store.flags(), o.etcd.flags()) }

// openOnly opens the only argument.
func (o *sourceOptions) openOnly(ctx context.Context, c *cmdline.Call) (*source.Source, error) {
	arg, err := c.OneArg(fileOrID)
	if err != nil {
		return nil, err
	}
	return o.open(ctx, c, arg)
}

// open opens the file arg if it exists, and otherwise looks for a backup in the store.
func (o *sourceOptions) open(ctx context.Context, c *cmdline.Call, arg string) (*source.Source, error) {
	urls := o.store.urls.Value()
	if len(urls) > 1 {
		_, err := o.store.url(c)
		return nil, err
	}
	fi, err := os.Stat(arg)
	switch {
	case err == nil && fi.IsDir():
		return nil, fail.WithHint(fail.Usagef("%s is a directory, not a snapshot", arg),
			"if it is the data directory of a member, make a snapshot from it: etcdha restore salvage %s --out FILE", text.Quote(arg))
	case err == nil && !fi.Mode().IsRegular():
		return nil, fail.Usagef("%s is not a file", arg)
	case err == nil:
		return source.FromFile(arg, func() (*seal.Identities, error) {
			c.Log.Info("unpacking", "file", arg)
			return o.store.readIdentities(ctx)
		}, cmdline.Now)
	case errors.Is(err, fs.ErrPermission) && filepath.Base(arg) == arg && len(urls) > 0:
		// The working directory is closed to this user, as /root is after runuser.
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case missingDir(arg) != "":
		return nil, fail.WithHint(fail.Usagef("no file %s: directory %s does not exist", arg, missingDir(arg)), "check the path, and that its disk is mounted")
	case len(urls) == 0:
		return nil, fail.WithHint(fail.Usagef("no file %s", arg), "to mean a backup by its id, give --store or set ETCDHA_STORE")
	}
	catalog, err := o.store.openCatalogToRead(ctx, c)
	if err != nil {
		return nil, err
	}
	catalog.Progress = c.Progress("fetch")
	var src *source.Source
	if arg == source.Now {
		src, err = o.openNow(ctx, c, catalog)
	} else {
		src, err = o.openBackup(ctx, c, catalog, arg)
	}
	if several, ok := errors.AsType[*snapshot.LineagesError](err); ok && len(c.Args) == 1 && c.Args[0] == arg {
		var lines []string
		for _, b := range slices.Backward(several.Newest) {
			line := retype(c, b.ID)
			if arg != snapshot.Latest { // only latest means the newest backup
				line = retype(c, arg) + " --cluster " + text.Quote(several.Cluster+"/"+b.Cluster.Lineage)
			}
			lines = append(lines, "  "+line)
		}
		return nil, fail.ReplaceHint(err, "the live cluster did not choose one. Type the line of the one that is meant; the newest is first:\n%s", strings.Join(lines, "\n"))
	}
	return src, err
}

func (o *sourceOptions) openBackup(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog, arg string) (*source.Source, error) {
	b, err := o.resolve(ctx, c, catalog, arg)
	if err != nil {
		return nil, err
	}
	return source.FromBackup(catalog, b, cmdline.Now), nil
}

// missingDir returns the first missing directory in the path of file, or "".
func missingDir(file string) string {
	dir := filepath.Dir(file)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return cmp.Or(missingDir(dir), dir)
}

// liveTimeout is short, because the live cluster is used only to choose a lineage, and
// does not answer in a disaster.
const liveTimeout = 2 * time.Second

// resolve finds the backup that an argument names, such as "latest".
func (o *sourceOptions) resolve(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog, arg string) (*snapshot.Backup, error) {
	return catalog.Resolve(ctx, arg, o.live(c))
}

// live returns a function that asks the live cluster for its status. It returns nil if the cluster does not answer.
func (o *sourceOptions) live(c *cmdline.Call) func(context.Context) *pb.StatusResponse {
	return func(ctx context.Context) *pb.StatusResponse {
		config, err := o.etcd.connection(ctx, c)
		if err != nil {
			c.Log.Info("the live cluster is not asked", "error", err)
			return nil
		}
		config.CommandTimeout = min(config.CommandTimeout, liveTimeout)
		cluster, err := snapshot.Connect(ctx, config, slog.New(slog.DiscardHandler))
		if err != nil {
			c.Log.Info("the live cluster does not answer", "error", err)
			return nil
		}
		defer cluster.Close()
		return cluster.Newest().Status
	}
}

// fileIDOrDirs are the arguments of restore, which also takes data directories of members.
const fileIDOrDirs = fileOrID + "|DIR..."

// openSource opens what is restored. The caller calls done, which removes temporary files.
func (o *restoreOptions) openSource(ctx context.Context, c *cmdline.Call) (src *source.Source, done func(), err error) {
	if len(c.Args) == 0 || !isDir(c.Args[0]) {
		src, err = o.openBesideStandby(ctx, c)
		return src, func() {}, err
	}
	if err := cmp.Or(o.checkDirs(c), o.moment.check(c)); err != nil {
		return nil, nil, err
	}
	if src, done, err = o.salvage(ctx, c); err == nil {
		o.moment.use(c, src)
	}
	return src, done, err
}

// withoutKey adds to the hint of an error where other data may be, if no identity opens a backup.
func withoutKey(err error) error {
	if !errors.Is(err, seal.ErrNoIdentity) {
		return err
	}
	return fail.ReplaceHint(err, "%s\n%s", fail.Hint(err), "without the key, look for other data: a member that runs (etcdha snapshot save --emergency FILE), "+
		"data directories (etcdha restore salvage DIR... --out FILE), and a store that is not encrypted (etcdha snapshot list --store URL)")
}

func isDir(name string) bool {
	fi, err := os.Stat(name)
	return err == nil && fi.IsDir()
}

// checkDirs refuses data directories from which this restore cannot be made.
func (o *restoreOptions) checkDirs(c *cmdline.Call) error {
	for _, dir := range c.Args {
		if !isDir(dir) {
			return fail.Usagef("%s is not a directory: %s takes one snapshot, or the data directories of several members", dir, c.Name)
		}
		if !sameFile(dir, dataDirOf(o.member)) {
			continue
		}
		member := filepath.Join(dir, "member")
		return fail.WithHint(fail.Unsafef("data directory %s would be restored into itself", dir),
			"try to start its etcd first, which loses nothing; to restore here instead, move it aside: mv %s %s.old, and give %s.old in place of %s",
			text.Quote(member), text.Quote(member), text.Quote(member), text.Quote(dir))
	}
	if strings.Contains(o.member.InitialCluster, ",") { // a log is applied in other steps each time, so that the db files differ
		return fail.WithHint(fail.Usagef("the members of a new cluster need the same snapshot, and %s makes one for this host only", c.Name),
			"make it once: etcdha restore salvage%s --out FILE; then copy FILE to each host, and restore that", quoteAll(c.Args))
	}
	return nil
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// salvage makes a temporary snapshot from data directories, logs included.
func (o *restoreOptions) salvage(ctx context.Context, c *cmdline.Call) (src *source.Source, done func(), err error) {
	plan, err := salvage.Open(ctx, c.Args...)
	if err != nil {
		return nil, nil, err
	}
	defer plan.Close()
	dir, err := newSpoolDir(o.spoolDir)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.Close())
		}
	}()
	file := filepath.Join(dir.Path, "snapshot.db")
	result, err := plan.Write(ctx, file)
	if err != nil {
		return nil, nil, err
	}
	w := c.Stdout
	if o.render != "" { // stdout is a file for this host
		w = c.Stderr
	}
	printSalvage(w, plan, result)
	fmt.Fprintln(w)
	if src, err = o.source.open(ctx, c, file); err != nil {
		return nil, nil, err
	}
	src.Name = strings.Join(c.Args, ", ")
	return src, func() { _ = dir.Close() }, nil
}

package option

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// Source has the flags of a command whose argument is a snapshot. The snapshot can be a backup in the store. Most commands
// also accept a file, or an object in a bucket. If the store has several series of backups (lineages), the command asks the
// running cluster to find out which series is meant.
type Source struct {
	Store Store
	Etcd  Connection

	// Standby is the db that "restore follow" keeps up to date in the target data directory, or nil.
	Standby *replay.Standby

	// IsFinal is set if a cluster is going to run on the data; see [source.LatestPolicy.Final].
	IsFinal bool

	Restores bool           // set by a command that restores, or previews a restore; see checkChoice
	Lenient  bool           // apply changes even if a HashKV check fails
	Stores   *source.Stores // nil until OpenStores is called

	// lacksArgument is set if the user has given only --at or --rev, and no argument for the snapshot.
	lacksArgument bool

	// live caches the settings for connecting to the running cluster. It is nil until they are first needed.
	live *snapshot.EtcdConfig
}

// FileOrID names the argument of a command with a [Source].
const FileOrID = "FILE|ID"

// Flags returns the flags of the store and of the connection.
func (o *Source) Flags() []cli.Flag {
	if o.Store.Need == nil {
		o.Store.Need = UnlessFiles
	}
	return slices.Concat(o.Store.Flags(), []cli.Flag{o.Store.DeletedFlag()}, o.Etcd.Flags())
}

// OpenOnly opens the snapshot in the command's only argument.
func (o *Source) OpenOnly(ctx context.Context, c *cmdline.Call) (*source.Source, error) {
	arg, err := c.OneArg(FileOrID)
	if err != nil {
		return nil, err
	}
	return o.Open(ctx, c, arg)
}

// Open opens the local file or the bucket object that arg names. If arg names neither, Open looks for a backup in the store.
func (o *Source) Open(ctx context.Context, c *cmdline.Call, arg string) (*source.Source, error) {
	return o.open(ctx, c, source.Query{Ref: arg})
}

// open is like [Source.Open], but the query can select a moment. The moment is ignored for a file.
func (o *Source) open(ctx context.Context, c *cmdline.Call, q source.Query) (*source.Source, error) {
	arg := q.Ref
	urls := o.Store.URLs.Value()
	fi, err := os.Stat(arg)
	if isFile := IsObject(arg) || err == nil && fi.Mode().IsRegular(); isFile && o.Store.verifiesOnlyFile(c) {
		return nil, fail.WithHint(fail.Usagef("--verify-key cannot check %s: only the backups in a store have signatures", source.Place(arg)),
			"give --store and the id of the backup, or omit --verify-key")
	}

	switch {
	case IsObject(arg):
		return o.Store.fromObject(ctx, c, arg)
	case err == nil && fi.IsDir():
		if err := NameSnapshots(c, arg); err != nil {
			return nil, err
		}
		return nil, fail.WithHint(fail.Usagef("%s is a directory, not a snapshot", arg),
			"if it is the data directory of a member, make a snapshot from it: %s", salvageToFile(arg))
	case err == nil && !fi.Mode().IsRegular():
		return nil, fail.Usagef("%s is not a file", arg)
	case err == nil:
		src, err := source.FromFile(arg, o.Store.identitiesToUnpack(ctx, c, arg), cmdline.Now)
		return src, WithPermission(err)
	case errors.Is(err, fs.ErrPermission) && filepath.Base(arg) == arg && len(urls) > 0:
		// The argument has no directory part, and this user may not read the working directory. That happens in /root after
		// runuser, for example. Treat the argument as a backup ID.
	case !errors.Is(err, fs.ErrNotExist):
		return nil, WithPermission(err)
	case missingDir(arg) != "":
		return nil, fail.WithHint(fail.Usagef("no file %s: directory %s does not exist", arg, missingDir(arg)),
			"check the path, and that its disk is mounted")
	case len(urls) == 0:
		return nil, fail.WithHint(fail.Usagef("no file %s", arg), "to select a backup by its id, give --store or set ETCDHA_STORE")
	}

	src, err := o.choose(ctx, c, q)
	return src, o.withLineages(c, arg, err)
}

// identitiesToUnpack returns the callback that provides the private keys when a source unpacks a compressed or encrypted file.
func (o *Store) identitiesToUnpack(ctx context.Context, c *cmdline.Call, name string) func() (*seal.Identities, error) {
	return func() (*seal.Identities, error) {
		c.Log.Info("unpacking", "file", name)
		return o.identitiesForFile(ctx, c)
	}
}

// WithPermission adds a hint to an error if this user may not read a snapshot file.
func WithPermission(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fail.WithHint(err, "snapshots and keys are usually readable only by their owner: run the command with sudo, or as that user")
}

// withLineages extends an error that asks the user to choose between several series of backups (lineages). For each
// lineage, it adds the command line that selects that lineage.
func (o *Source) withLineages(c *cmdline.Call, arg string, err error) error {
	several, asks := errors.AsType[*snapshot.LineagesError](err)
	if !asks {
		return err
	}

	hint := advice.Prose("specify a backup id, or select a lineage with --cluster NAME/LINEAGE")
	if len(c.Args) == 1 && c.Args[0] == arg {
		hint = advice.Hintf("cannot determine which lineage belongs to the live cluster. "+
			"Run the command for the lineage that you want; the newest is first:\n%s", linesForLineages(c, arg, several))
	}

	if several.InOneStore {
		newest := several.Newest[len(several.Newest)-1]
		hint = advice.Hintf("%s\nif the cluster with the newest backup has replaced the others, make %q select it from now on:\n  %s",
			hint, arg, advice.Command("etcdha snapshot accept "+newest.ID+o.Store.Repeat(c)))
	}
	return fail.ReplaceHint(err, "%s", hint)
}

// linesForLineages returns the user's command line once for each lineage, changed to select that lineage, the newest first.
func linesForLineages(c *cmdline.Call, arg string, several *snapshot.LineagesError) advice.Hint {
	var lines []advice.Hint
	for _, b := range slices.Backward(several.Newest) {
		line := Retype(c, b.ID)
		// The argument "latest" can be replaced by the ID of the lineage's newest backup. Any other argument must stay, so
		// select the lineage with --cluster instead.
		if arg != snapshot.Latest {
			line = advice.Commandf("%s --cluster %s", Retype(c, arg), text.Quote(several.Cluster+"/"+b.Cluster.Lineage))
		}
		lines = append(lines, advice.Hintf("from %s:\n  %s", text.Line(b.Writer()), line))
	}
	return advice.Lines(lines...)
}

// OpenBackup opens the backup that an argument names, such as "latest", even if a file has that name.
func (o *Source) OpenBackup(ctx context.Context, c *cmdline.Call, arg string) (*source.Source, error) {
	return o.choose(ctx, c, source.Query{Ref: arg})
}

// missingDir returns the first missing directory in the path of file, or "".
func missingDir(file string) string {
	dir := filepath.Dir(file)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return cmp.Or(missingDir(dir), dir)
}

// LiveTimeout limits a request to the running cluster. The answer only helps to choose which series of backups (lineage) to
// use. The limit is short, because in a disaster the cluster does not answer at all.
const LiveTimeout = 2 * time.Second

// Live returns a function that asks the live cluster for its status. It returns nil if the cluster does not answer.
func (o *Source) Live(c *cmdline.Call) func(context.Context) *pb.StatusResponse {
	return func(ctx context.Context) *pb.StatusResponse {
		cluster, err := o.Connector(c)(ctx)
		if err != nil {
			c.Log.Info("the live cluster is not responding", "error", err)
			return nil
		}
		defer cluster.Close()
		return cluster.Newest().Status
	}
}

// ObserveBriefly observes the running cluster, for a command that does not depend on it. It logs and asks nothing, and
// returns nil if the cluster does not answer in time. If the user has named no endpoints, it tries the given guesses first.
func (o *Source) ObserveBriefly(ctx context.Context, c *cmdline.Call, guesses []string) *membership.Observation {
	// Allow for four requests in a row: for the endpoints, the members, their quorum and their leader.
	ctx, cancel := context.WithTimeout(ctx, 4*LiveTimeout)
	defer cancel()

	quiet := *c
	quiet.Log = slog.New(slog.DiscardHandler)
	brief := *o
	brief.Etcd.isUnattended = true
	brief.Etcd.Client.CommandTimeout = min(o.Etcd.Client.CommandTimeout, LiveTimeout)
	config, err := brief.liveConfig(ctx, &quiet)
	if err != nil {
		return nil
	}
	if len(o.Etcd.Endpoints()) == 0 {
		config.Endpoints = slices.Concat(guesses, config.Endpoints)
	}

	client := ConnectMembers(config)
	defer client.Close()

	options := membership.ObserveOptions{Endpoints: config.Endpoints, Timeout: LiveTimeout, Now: cmdline.Now, Sleep: cmdline.Sleep}
	seen, _ := membership.Observe(ctx, client, options) // in a disaster, no member answers
	return seen
}

// Connector returns the function for [snapshot.Catalog.Connect].
func (o *Source) Connector(c *cmdline.Call) func(context.Context) (*snapshot.Cluster, error) {
	return func(ctx context.Context) (*snapshot.Cluster, error) {
		config, err := o.liveConfig(ctx, c)
		if err != nil {
			return nil, err
		}
		return ConnectBriefly(ctx, config)
	}
}

// Connector is like [Source.Connector], for a command without connection flags. It returns nil if the configuration has
// no endpoints.
func (s Settings) Connector() func(context.Context) (*snapshot.Cluster, error) {
	if s.Cluster == nil || len(s.Cluster.Endpoints) == 0 {
		return nil
	}

	config := clientOf(s.Cluster)
	config.CommandTimeout = LiveTimeout
	return func(ctx context.Context) (*snapshot.Cluster, error) { return ConnectBriefly(ctx, config) }
}

// ConnectBriefly connects to a cluster that may be down. It logs nothing, and each request has [LiveTimeout].
func ConnectBriefly(ctx context.Context, config snapshot.EtcdConfig) (*snapshot.Cluster, error) {
	config.CommandTimeout = min(config.CommandTimeout, LiveTimeout)
	return snapshot.Connect(ctx, config, slog.New(slog.DiscardHandler))
}

// liveConfig returns the connection to the live cluster. The result is cached, because reading it may prompt for a password.
func (o *Source) liveConfig(ctx context.Context, c *cmdline.Call) (snapshot.EtcdConfig, error) {
	if o.live == nil {
		config, err := o.Etcd.Config(ctx, c)
		if err != nil {
			return config, err
		}
		o.live = &config
	}
	return *o.live, nil
}

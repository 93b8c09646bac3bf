package option

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Settings hold what the configuration file contributes to one command. They are resolved once, before the command
// runs. The order of precedence is flags, environment variables, the file, and the host's own setup. The zero value
// means that no file is used.
type Settings struct {
	File      string
	IsDefault bool            // File is the default, and was not named by the user
	Cluster   *config.Cluster // the cluster whose backups the command uses; may be nil
	Live      *config.Cluster // the cluster whose members the command connects to; may be nil

	// HostIsOther is true if the etcd on this host does not belong to the cluster selected from the configuration file. It
	// is computed only for commands that can work on other hosts; see [Store.NamesHosts].
	HostIsOther bool

	// content is the whole configuration file. It provides the credentials of stores that the selected cluster does not
	// list.
	content config.File

	// isRequired is true if the user has named the configuration file, or if the command needs a store and only the file
	// can provide one.
	isRequired bool

	// isChosenByFlag is true if the file has several clusters, and --store or --cluster selected the cluster in the Live
	// field.
	isChosenByFlag bool
}

// Alone returns a configuration that contains only s.Cluster, which must not be nil.
func (s Settings) Alone() *config.File {
	f := s.content
	f.Clusters = []config.Cluster{*s.Cluster}
	return &f
}

// options holds the options of one command that the configuration file can fill in. Each may be nil.
type options struct {
	store *Store
	seal  *Seal
	etcd  *Connection
	login *Login
}

// A marker is a dummy flag that tells [AddSettings] which options a command has. urfave/cli ignores it.
type marker struct {
	cli.BoolFlag
	options
}

func markerOf(o options) cli.Flag { return &marker{cli.BoolFlag{Hidden: true}, o} }

// Apply implements [cli.Flag].
func (*marker) Apply(*flag.FlagSet) error { return nil }

// WithoutSettings returns the flags without their [marker] entries. Without a marker, the options behind these flags are
// not filled in from the configuration file.
func WithoutSettings(flags []cli.Flag) []cli.Flag {
	return slices.DeleteFunc(flags, func(f cli.Flag) bool { _, ok := f.(*marker); return ok })
}

// AddSettings adds the --config flag to each command that has a [Store] or a [Connection]. Before such a command runs, its
// options are filled in from the configuration file.
func AddSettings(app *cli.App) {
	takes := make(map[string]cmdline.Takes)
	var add func(parent string, commands []*cli.Command)
	add = func(parent string, commands []*cli.Command) {
		for _, command := range commands {
			o := optionsOf(command)
			if o != (options{}) {
				o.addTo(command)
			}
			takes[parent+command.Name] = o.takes()
			add(parent+command.Name+" ", command.Subcommands)
		}
	}

	add("", app.Commands)
	cmdline.SetCommands(app, takes)
}

func optionsOf(command *cli.Command) (o options) {
	for _, f := range command.Flags {
		if m, ok := f.(*marker); ok {
			o = options{cmp.Or(o.store, m.store), cmp.Or(o.seal, m.seal), cmp.Or(o.etcd, m.etcd), cmp.Or(o.login, m.login)}
		}
	}
	return o
}

func (o options) addTo(command *cli.Command) {
	var named string
	command.Flags = append(WithoutSettings(command.Flags), &cli.StringFlag{
		Name:        "config",
		Destination: &named,
		Action:      cmdline.NotEmpty("config"),
		EnvVars:     []string{"ETCDHA_CONFIG"},
		Usage: "daemon configuration `FILE` that supplies the stores, keys, cluster and connection; " +
			"use " + os.DevNull + " to read no configuration",
		DefaultText: DefaultConfig,
	})

	action := command.Action
	command.Action = func(c *cli.Context) error {
		call := cmdline.NewCall(c)
		if o.hasOptionalStore() && !o.store.IsWanted(call) {
			o.store.Settings.File = named
			return action(c)
		}

		s, err := o.resolve(c.Context, call, named)
		if err != nil {
			return err
		}

		if cluster := cmp.Or(s.Cluster, s.Live); cluster != nil {
			call.Note("Using " + s.File + ", cluster " + cluster.Name)
		} else if s.File != "" {
			call.Note("Using " + s.File)
		}

		cmdline.SetConfigured(c, s.configured())
		return action(c)
	}
}

func (o options) hasOptionalStore() bool { return o.store != nil && o.store.IsWanted != nil }

// resolve fills in the options from the configuration file or, in a remote step, from the settings that etcdha recover has sent.
func (o options) resolve(ctx context.Context, c *cmdline.Call, named string) (Settings, error) {
	received, err := remote.Receive()
	if err != nil {
		return Settings{}, err
	}
	if received != nil {
		return Settings{}, o.receive(ctx, c, received)
	}

	_, err = os.Stat(DefaultConfig)
	hasNone := named == "" && errors.Is(err, fs.ErrNotExist)
	if hasNone || named == os.DevNull {
		return Settings{}, nil
	}

	r := o.request(ctx, c)
	s := Settings{File: cmp.Or(named, DefaultConfig), IsDefault: named == "", isRequired: named != "" || r.lacksStore()}

	// With the configuration file of the etcdha service, readConfig may normally assume that this host belongs to the
	// configured cluster. A command that changes hosts must not rely on that assumption. It has to compare the addresses
	// instead.
	changesHosts := o.store != nil && o.store.NamesHosts != nil
	f, err := readConfig(s.File, s.File == DefaultConfig && !changesHosts)
	if err != nil {
		return Settings{}, o.withoutFile(c, r, s, err)
	}

	return o.apply(ctx, c, r, s, f)
}

// withoutFile decides whether a command goes on after its configuration file could not be read.
//
// A command that reads or writes the backups of a store must not go on, because the file may have the keys that encrypt, sign and
// verify them. A file that is closed to this user is not meant for this user's commands.
func (o options) withoutFile(c *cmdline.Call, r *request, s Settings, err error) error {
	usesBackups := r.givesStores && (r.need == NeedsStore || o.seal != nil)
	isClosed := len(readable([]string{s.File})) == 0
	if usesBackups && !isClosed && !s.isRequired {
		return fail.ReplaceHint(err, "fix the file, because it may have the keys of this store. "+
			"To go on without it, add your keys to this line:\n  %s", advice.Commandf("%s --config %s", RetypeWithout(c), os.DevNull))
	}
	if s.IsDefault && s.isRequired {
		return fail.WithHint(err, "fix the file. To go on without it, pass --store, the keys, and --config %s", os.DevNull)
	}

	if o.store != nil {
		o.store.mayLackKeys = true
	}
	return s.tolerate(c, err)
}

// apply fills in the options from a configuration file, if the command refers to a cluster or store in that file.
func (o options) apply(ctx context.Context, c *cmdline.Call, r *request, s Settings, f *config.File) (Settings, error) {
	s.content = *f
	if err := r.choose(&s, f); err != nil {
		if s.isRequired {
			return Settings{}, err
		}
		if o.etcd != nil {
			o.etcd.undecided = err
		} else {
			c.Log.Warn(err.Error(), "hint", fail.Hint(err))
		}
	}

	o.etcd.noteOtherCluster(c, r, s)

	if cmp.Or(s.Cluster, s.Live) == nil && !slices.ContainsFunc(f.Stores, r.namesStore) {
		o.store.useIdentitiesForFiles(f)
		return Settings{}, nil
	}

	if cluster := cmp.Or(s.Cluster, s.Live); cluster != nil && o.store != nil && o.store.NamesHosts != nil {
		s.HostIsOther = s.IsDefault && r.hasMembers() && !r.isLive(cluster)
	}
	if s.Live != nil && len(f.Clusters) > 1 && o.store != nil {
		s.isChosenByFlag = !r.givesMembers && c.IsTyped("cluster", "store")
	}

	o.seal.use(s)
	err := o.store.use(ctx, c, s, r.saves)
	if err == nil {
		err = o.etcd.use(ctx, c, s)
	}
	if o.store != nil && o.store.Settings.Cluster != s.Cluster { // the store has fallen back to the default cluster name; see [Store.dropName]
		return Settings{File: s.File}, err
	}
	return s, err
}

// tolerate turns an error in the configuration file into a warning if the command can work without the file.
func (s Settings) tolerate(c *cmdline.Call, err error) error {
	if err == nil || s.isRequired {
		return err
	}
	c.Log.Warn("ignoring an error in "+s.File, "error", err)
	return nil
}

// checkKnown returns an error if a value is a placeholder. A placeholder stands for a setting that only the service can read; see
// [ReadConfig]. The hint names the flag to pass instead.
func checkKnown(flag string, values ...string) error {
	if !isUnknown(values...) {
		return nil
	}
	err := fail.Usagef("--%s: the configuration reads this value from an environment variable or file that is missing on this host", flag)
	return fail.WithHint(err, "pass the flag yourself, or run %s to see what is missing", advice.Command("etcdha daemon check"))
}

// configured reports which flags the configuration file makes unnecessary in suggested commands.
func (s Settings) configured() (c cmdline.Configured) {
	if cluster := cmp.Or(s.Cluster, s.Live); cluster != nil {
		c.Store = len(cluster.Stores) > 0
		c.Identity = len(readable(cluster.Encryption.IdentityFiles)) > 0
	}
	if s.isChosenByFlag {
		c.Endpoints = s.Live.Endpoints
	}
	return c
}

// StoreDirs returns the paths of the stores that are directories.
func StoreDirs(f *config.File) (dirs []string) {
	for _, store := range f.Stores {
		if _, u, _ := kinds.Find(store.URL); store.IsDirectory() && !strings.Contains(store.URL, config.Placeholder) {
			dirs = append(dirs, u.Path)
		}
	}
	return dirs
}

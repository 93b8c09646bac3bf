// Package command is the tree of commands, with its help, man page and completions. The commands are in one package for
// each group, such as snapshotcmd. Each has an options struct, flags that set its fields, and a plain function that does
// the work with them:
//
//	type holdOptions struct {
//		reason string
//		store  option.Store
//	}
//
//	func holdCommand() *cli.Command {
//		o := new(holdOptions)
//		return &cli.Command{Name: "hold", Flags: ..., Action: cmdline.Action(hold, o)}
//	}
//
//	func hold(ctx context.Context, c *cmdline.Call, o *holdOptions) error
//
// Flags that several commands share are in package [option]. A command gets everything else from its [cmdline.Call].
// A flag's Action refuses an invalid value before the command runs. Functions that do the work never get a [cli.Context].
//
// A command's ArgsUsage limits the number of its arguments. All commands use the same flag for the same meaning. A renamed
// flag keeps its released name as an alias, but the help shows only one-letter aliases.
//
// Imports run one way: this package, the groups, option, cmdline, console.
package command

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"slices"

	"github.com/urfave/cli/v2"
	"go.etcd.io/etcd/server/v3/etcdmain"

	"github.com/etcdha/etcdha/cmd/etcdha/command/apiservercmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/auditcmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/democmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/hostcmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/initcmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/membercmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cmd/etcdha/command/recovercmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/restorecmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/snapshotcmd"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/snapshot"
)

// Run runs the command line. Errors carry their kind and hint; see package fail.
func Run(ctx context.Context, args []string, version string) error {
	if len(args) > 1 && args[1] == cmdline.ThrowawayMember {
		etcdmain.Main(append([]string{"etcd"}, args[2:]...))
		return nil
	}
	if len(args) > 1 && args[1] == cmdline.SnapshotGuard {
		snapshot.GuardConnection(os.Stdin)
		return nil
	}
	if len(args) > 1 && args[1] == cmdline.RecoverHost {
		return remote.Serve(ctx, os.Stdin, os.Stdout)
	}

	cmdline.DivertLibraryLogs()
	if err := refuseKeyInArguments(args); err != nil {
		return err
	}
	return runApp(ctx, newApp(version), args)
}

// runApp runs a command line. Flags may be anywhere in it.
func runApp(ctx context.Context, app *cli.App, args []string) error {
	if len(args) == 0 {
		return app.RunContext(ctx, args)
	}

	last := len(args) - 1
	// For shell completion, pass only the names of the command and its subcommands, followed by the completion flag. If
	// that flag followed a positional argument, or stood in the place of a flag's value, urfave/cli would run the command
	// instead of completing it.
	if args[last] == completionFlag {
		line, err := splitArgs(app, args[1:last])
		if err != nil {
			return err
		}
		return app.RunContext(ctx, slices.Concat(args[:1], line.path, args[last:]))
	}

	line, err := splitArgs(app, args[1:])
	if err != nil {
		return err
	}

	app.Writer = console.NewScreen(app.Writer)
	app.ErrWriter = console.NewScreen(app.ErrWriter)
	if line.help != nil {
		printHelp(app.Writer, line.help)
		return nil
	}
	if _, ok := line.given["version"]; ok || len(line.path) == 0 && len(line.given["v"]) > 0 {
		return printVersion(app)
	}

	if err := line.checkFlags(); err != nil {
		return err
	}

	if slices.Equal(line.path, []string{"snapshot", "prune"}) {
		option.UnsetMalformedConnection()
	}
	if err := refuseKeyInVariables(line.known); err != nil {
		return err
	}
	if err := unsetEmpty(); err != nil {
		return err
	}

	cmdline.SetMetadata(app, cmdline.GivenFlags, line.given)
	return app.RunContext(ctx, append([]string{args[0]}, line.inOrder()...))
}

func newApp(version string) *cli.App { return newAppWith(version, commands()) }

func newAppWith(version string, commands []*cli.Command) *cli.App {
	if version == "" {
		version = buildVersion()
	}

	app := &cli.App{
		Name:  "etcdha",
		Usage: "back up, restore and change etcd clusters",
		UsageText: `etcdha demo
etcdha init --store s3://backups/etcd
etcdha status
etcdha member status
etcdha snapshot save backup.db
etcdha audit`,
		Version:              version,
		HideHelpCommand:      true,
		EnableBashCompletion: true,

		DisableSliceFlagSeparator: true, // a comma may be part of a directory's name
		Writer:                    os.Stdout,
		ErrWriter:                 os.Stderr,
		ExitErrHandler:            func(*cli.Context, error) {}, // main chooses the exit code
		Action:                    cmdline.Group,
		Commands:                  commands,
	}

	option.AddSettings(app)
	cmdline.Walk(app.Commands, func(c *cli.Command) {
		c.HideHelpCommand = true
		c.OnUsageError = usageError
		c.Action = cmdline.Logged(limitWaits(limitArgs(checked(option.AddToHints(c.Action)))))
		if isGroup := len(c.Subcommands) > 0 && len(c.Flags) == 0; !isGroup {
			c.Flags = append(c.Flags, cmdline.LogFlags()...)
		}
	})
	app.OnUsageError = usageError
	return app
}

// commands returns the top-level commands, grouped and ordered as in the help.
func commands() []*cli.Command {
	return slices.Concat(
		forTask("Get started", democmd.Command(), initcmd.Command(), daemoncmd.StatusCommand()),
		forTask("Back up",
			snapshotcmd.Command(restorecmd.EtcdctlRestoreCommand()),
			daemoncmd.Command(),
			daemoncmd.CronJobCommand(),
			snapshotcmd.StorageCommand(),
		),
		forTask("Restore",
			recovercmd.Command(snapshotcmd.RecoverSaveCommand(), restorecmd.RecoverPreviewCommand(), restorecmd.RecoverCompareCommand()),
			restorecmd.Command(),
		),
		forTask("Change the cluster", membercmd.Command(), apiservercmd.Command(), hostcmd.Command()),
		forTask("Check high availability", auditcmd.Command(), auditcmd.TopologyCommand(), auditcmd.LoadBalancerCommand()),
		forTask("Maintain etcd",
			membercmd.AlarmCommand(),
			membercmd.EndpointCommand(),
			membercmd.CompactCommand(),
			membercmd.EtcdctlDefragCommand(),
			membercmd.EtcdctlMoveLeaderCommand(),
		),
		forTask("Other commands", completionCommand(), manCommand(), versionCommand()),
	)
}

func forTask(title string, group ...*cli.Command) []*cli.Command {
	for _, c := range group {
		c.Category = title
	}
	return group
}

func usageError(c *cli.Context, err error, _ bool) error {
	return fail.WithHint(fail.As(fail.ErrUsage, err), "%s", cmdline.HelpOf(c.Command.HelpName))
}

// checked wraps an action so that the store and file flags are validated first, and a panic becomes an error.
func checked(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) (err error) {
		defer fail.Recover(cmdline.NewLog(c), &err) // a panic would exit with 2, the code of a usage error

		if err := option.CheckStoreParams(c); err != nil {
			return err
		}
		if err := option.CheckFiles(c); err != nil {
			return err
		}
		return action(c)
	}
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name:      "version",
		Usage:     "print the version, as --version does",
		UsageText: "etcdha version",
		Action:    func(c *cli.Context) error { return printVersion(c.App) },
	}
}

func printVersion(app *cli.App) error {
	_, err := fmt.Fprintln(console.Unheld(app.Writer), "etcdha", app.Version)
	return err
}

func buildVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" {
		return "(devel)"
	}
	return info.Main.Version
}

package cmdline

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// This file sets up the log on stderr and --quiet. Every command has these flags.

const categoryLog = "log"

// LogFlags returns --log-format, --log-level and --quiet.
func LogFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "log-format", Category: categoryLog, Value: "text", Action: OneOf("log-format", "text", "json"),
			EnvVars: []string{"ETCDHA_LOG_FORMAT"}, Usage: "`FORM` of the log on stderr: text or json"},
		&cli.StringFlag{Name: "log-level", Category: categoryLog, Action: OneOf("log-level", "debug", "info", "warn", "error"),
			EnvVars: []string{"ETCDHA_LOG_LEVEL"}, Usage: "lowest `LEVEL` that is logged: debug, info, warn or error (default: info)"},
		&cli.BoolFlag{
			Name:     "quiet",
			Category: categoryLog,
			Usage:    "show the normal output only if the command fails (useful for cron)",
		},
	}
}

// LogTopic returns the page of "etcdha help log".
func LogTopic() *cli.Command {
	return &cli.Command{
		Name:  categoryLog,
		Usage: "output and logging options: --quiet, --log-format, --log-level",
		UsageText: `etcdha snapshot save --store /var/backups/etcd --quiet
etcdha daemon --config etcdha.yaml --log-format json`,
		Description: `With --quiet, a command that succeeds prints only warnings, and data such as JSON or
manifests. A command that fails prints its full output.

On a terminal, messages are plain sentences, unless --log-format is given. Elsewhere, they are
key=value lines. Only init, recover and the member commands use sentences there too, unless
--log-format or --log-level is given.
The variables ETCDHA_LOG_FORMAT and ETCDHA_LOG_LEVEL set these two flags.`,
		Flags: LogFlags(),
	}
}

// NewLog returns the log that the flags of a command ask for.
func NewLog(c *cli.Context) *slog.Logger {
	level := slog.LevelInfo
	if c.Bool("quiet") || c.IsSet(OnceFlag) { // daemon --once prints its result instead
		level = slog.LevelWarn
	}
	if name := c.String("log-level"); name != "" {
		_ = level.UnmarshalText([]byte(name)) // already validated by the flag
	}

	o := &slog.HandlerOptions{Level: level}
	if logsJSON(c) {
		return slog.New(slog.NewJSONHandler(console.DataWriter(c.App.ErrWriter), o))
	}

	if logsPlain(c) && isService(c) {
		return console.NewTimedLog(console.Unheld(c.App.ErrWriter), level)
	}

	if console.IsTerminal(os.Stderr) {
		o.ReplaceAttr = func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}
	}
	return console.NewLog(console.Unheld(c.App.ErrWriter), logsPlain(c), o)
}

// services lists the commands that run until they are stopped. Their only output is their log.
var services = []string{"etcdha daemon", "etcdha snapshot capture", "etcdha restore follow", "etcdha apiserver follow"}

func isService(c *cli.Context) bool {
	return slices.Contains(services, c.Command.HelpName) && !c.IsSet(OnceFlag)
}

// guided lists the commands and groups whose log lines are mixed with the plans and steps that they print for people.
var guided = []string{"init", "member", "recover"}

// logsPlain reports whether to log plain sentences instead of key=value lines. Plain sentences are the default on a
// terminal. The [guided] commands log them without a terminal too, for example through ssh.
func logsPlain(c *cli.Context) bool {
	if c.IsSet("log-format") {
		return false
	}
	if console.IsTerminal(c.App.ErrWriter) {
		return true
	}

	isGuided := slices.ContainsFunc(strings.Fields(c.Command.HelpName), func(word string) bool { return slices.Contains(guided, word) })
	return isGuided && !c.IsSet("log-level")
}

// PrintError prints the error with which a command has ended, and its hint.
func PrintError(err error) {
	w := console.NewScreen(os.Stderr)
	fmt.Fprintf(w, "etcdha: %s\n%s", text.Error(err), console.Hint(w, fail.Hint(err)))
}

// note implements [Call.Note].
func note(c *cli.Context, line string) {
	if log := NewLog(c); logsJSON(c) {
		log.Info(line)
	} else if log.Enabled(c.Context, slog.LevelInfo) {
		console.Printf(c.App.ErrWriter, "%s\n", line)
	}
}

func logsJSON(c *cli.Context) bool { return c.String("log-format") == "json" }

// ErrLogged marks an error that is in the log already, so that it must not be printed.
var ErrLogged = errors.New("logged")

// Logged wraps an action to implement --quiet. With a JSON log, it also logs the action's error, so that stderr
// contains only JSON.
func Logged(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		commandLog.Store(NewLog(c))

		var held *console.HeldText
		// Do not hide the output if the command may prompt, because the user must see the plan first.
		asks := console.CanAsk() && hasFlag(c.Command, "yes") && !c.Bool("yes")
		if c.Bool("quiet") && !asks {
			held = console.HoldText(c.App.Writer, c.App.ErrWriter)
		}

		err := action(c)
		if err == nil {
			return nil
		}

		if held != nil {
			held.Show()
		}
		if !logsJSON(c) {
			return err
		}

		hint := fail.Hint(err)
		attrs := []any{"error", err.Error(), "hint", hint}
		if len(hint.Commands) > 0 {
			attrs = append(attrs, "commands", hint.Commands)
		}
		NewLog(c).Error("the command has failed", attrs...)
		return fail.As(ErrLogged, err)
	}
}

func hasFlag(c *cli.Command, name string) bool {
	_, ok := FlagsBelow(c)[name]
	return ok
}

// OnceFlag is the flag with which the daemon runs one job and ends.
const OnceFlag = "once"

package daemoncmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
)

// statusOptions are the flags of status.
type statusOptions struct {
	format option.Format
	store  option.Store
	maxAge time.Duration
}

// StatusCommand returns etcdha status.
func StatusCommand() *cli.Command {
	o := &statusOptions{maxAge: config.DefaultMaxAge}
	o.store.IsWanted = asksForStore
	return &cli.Command{
		Name:  "status",
		Usage: "show whether each cluster is safe, or whether a store has a recent backup",
		UsageText: `etcdha status
etcdha status --store s3://backups/etcd --max-age 2h`,
		Description: `The command queries the members and the stores directly, so no daemon has to run. The exit
code is 0 if all clusters are safe, and 13 if a cluster has a warning or is in danger.

With --store, it needs no configuration, and judges only the newest backup. The exit code is
13 if that backup is missing, too old, damaged, suspicious or unreadable.`,
		Flags: append([]cli.Flag{
			&cli.StringFlag{
				Name:        "max-age",
				Action:      o.setMaxAge,
				Usage:       "with --store: the newest backup may be at most this `DURATION` old, such as 2h or 8d",
				DefaultText: status.Age(o.maxAge),
			},
			o.format.Flag(),
		}, o.store.Flags()...),
		Action: cmdline.Action(printStatus, o),
	}
}

func (o *statusOptions) setMaxAge(_ *cli.Context, value string) (err error) {
	o.maxAge, err = duration.Parse(value)
	if err != nil || o.maxAge == 0 {
		return fail.Usagef("--max-age %q: expected a duration such as 90m, 2h or 8d", value)
	}
	return nil
}

// asksForStore reports whether the user asks about a store, and not about the configured clusters. ETCDHA_STORE alone does not
// count, because a monitor whose configuration is missing must not turn green.
func asksForStore(c *cmdline.Call) bool { return c.IsSet("store") && c.IsTyped("store", "max-age") }

// verdictJSON is the JSON output of status for one cluster.
type verdictJSON struct {
	Cluster  string        `json:"cluster"`
	Level    string        `json:"level"`
	Headline string        `json:"headline"`
	Active   string        `json:"active"` // name of the active daemon, or "" if unknown
	Reasons  []reasonJSON  `json:"reasons"`
	Earlier  []lineageJSON `json:"earlierLineages"`
	Daemons  []daemonJSON  `json:"daemons"` // the working daemons, or null if unknown
	Keys     string        `json:"keysNote,omitempty"`
	Files    string        `json:"filesNote,omitempty"`
	Guard    advice.Hint   `json:"guardNote,omitzero"`

	verdict status.Verdict
	active  string // the active daemon for text output, such as "cp1" or "not known"
	daemons status.Daemons

	forgotten []status.Lineage
}

type daemonJSON struct {
	Name string `json:"name"`
	Host string `json:"host,omitempty"`
}

func daemonsJSON(daemons status.Daemons) []daemonJSON {
	if daemons == nil {
		return nil
	}
	all := []daemonJSON{}
	for _, d := range daemons {
		all = append(all, daemonJSON{d.Name, d.Host})
	}
	return all
}

type reasonJSON struct {
	Level string      `json:"level"`
	Text  string      `json:"text"`
	Hint  advice.Hint `json:"hint,omitzero"`
}

func printStatus(ctx context.Context, c *cmdline.Call, o *statusOptions) error {
	if asksForStore(c) {
		return printNewest(ctx, c, o)
	}
	if err := refuseStoreFlags(c); err != nil {
		return err
	}

	service := serviceOptions{config: o.store.Settings.File, election: defaultElection}
	stop := c.Waiting(func() string { return "query the members and the stores" })
	fleet, err := service.inspect(ctx, c, option.ReadConfig)
	stop()
	if err != nil {
		return err
	}

	fleet.Config.IsNamed = c.IsTyped("config")
	return report(c.Stdout, fleet, &o.format)
}

// refuseStoreFlags refuses the flags that have no effect without --store.
func refuseStoreFlags(c *cmdline.Call) error {
	names := []string{"max-age"}
	for _, flag := range option.WithoutSettings(new(option.Store).Flags()) {
		names = append(names, flag.Names()[0])
	}

	for _, name := range names {
		if c.IsTyped(name) {
			return fail.WithHint(fail.Usagef("--%s requires --store", name), "without --store, status judges all configured clusters")
		}
	}
	return nil
}

// report prints the verdicts. It returns a [fail.ErrFindings] unless all clusters are safe.
func report(w io.Writer, fleet status.Fleet, format *option.Format) error {
	verdicts := judge(fleet)
	done, err := format.Print(w, verdicts)
	if err != nil {
		return err
	}

	var unsafe, starting []string
	for _, v := range verdicts {
		if !done {
			v.print(w)
		}

		if v.verdict.IsStarting() {
			starting = append(starting, v.Cluster)
		} else if v.verdict.Level != status.Safe {
			unsafe = append(unsafe, v.Cluster)
		}
	}

	switch {
	case len(unsafe) > 0:
		return fail.As(fail.ErrFindings, fmt.Errorf("not safe: %s", strings.Join(unsafe, ", ")))
	case len(starting) > 0:
		return fail.As(fail.ErrFindings, fmt.Errorf("still starting: %s", strings.Join(starting, ", ")))
	}
	return nil
}

// inspect observes the clusters once. It calls read with the path of the configuration.
func (o *serviceOptions) inspect(ctx context.Context, c *cmdline.Call, read func(string) (*config.File, error)) (status.Fleet, error) {
	options, err := o.complete(c)
	if err != nil {
		return status.Fleet{}, err
	}

	options.Jobs.Log = slog.New(slog.DiscardHandler) // the verdict reports the errors
	options.Load = func() (*config.File, error) { return read(options.Config) }
	s, err := daemon.New(options)
	if err != nil {
		return status.Fleet{}, err
	}

	fleet := s.Inspect(ctx)
	return fleet, ctx.Err()
}

func judge(fleet status.Fleet) (verdicts []verdictJSON) {
	for _, cluster := range fleet.Clusters {
		v := status.Judge(cluster, fleet.Now)
		reasons := []reasonJSON{}
		for _, r := range v.Reasons {
			reasons = append(reasons, reasonJSON{r.Level.String(), r.Text, fleet.Hint(cluster.Name, r.Hint)})
		}
		for i := range v.Causes {
			v.Causes[i].Hint = fleet.Hint(cluster.Name, v.Causes[i].Hint)
		}

		verdicts = append(verdicts, verdictJSON{
			cluster.Name, v.Level.String(), v.Headline, cluster.Active, reasons, earlierLineages(cluster),
			daemonsJSON(cluster.KnownDaemons()), keysNote(cluster), cluster.KeysNote(), guardNote(cluster),
			v, activeDaemon(cluster), cluster.KnownDaemons(), forgottenLineages(cluster, fleet.Now),
		})
	}
	return verdicts
}

// activeDaemon returns the name of the active daemon, or says why it is unknown. The election is stored in etcd, so
// reading it needs quorum.
func activeDaemon(c status.Cluster) string {
	switch {
	case c.Offline:
		return cmp.Or(c.Active, "not known without endpoints")
	case !c.Quorum:
		return cmp.Or(c.Active, "not known")
	}
	return cmp.Or(c.Active, "none seen")
}

// keysNote returns a note about encryption-at-rest keys that the user must keep outside the backups, or "".
func keysNote(c status.Cluster) string {
	stage := c.Encryption()
	if stage.Verdict == "" || stage.Verdict == string(snapshot.Match) || stage.LacksKeys {
		return ""
	}
	return "backup " + c.Latest(status.Rehearsed).ID + " has objects that are encrypted at rest: " + stage.Detail
}

// guardNote returns a note if this host has a member of the cluster that would start without its data. It leaves a
// member that would bootstrap a new cluster to the verdict.
func guardNote(c status.Cluster) advice.Hint {
	setup := etcdflags.OfHost("/")
	if fmt.Sprintf("%x", setup.Owner().Cluster) != c.ID || !host.NeedsGuard(setup) || host.NeedsGuardAgainstBootstrap(setup) {
		return advice.Hint{}
	}
	return advice.Hintf("etcd on this host would start even after losing its data. To prevent that: %s",
		advice.Command("etcdha member guard"))
}

func (v verdictJSON) print(w io.Writer) {
	console.Printf(w, "%s (active daemon: %s)\n", v.Cluster, v.active)
	if len(v.Reasons) == 0 {
		console.Printf(w, "  %s  %s\n", mark(w, status.Safe, v.Level), v.Headline)
	}
	for _, cause := range v.verdict.Causes {
		printCause(w, cause)
	}

	if len(v.daemons) > 0 {
		console.Printf(w, "  daemons  %s\n", v.daemons.String())
	}
	for _, note := range []advice.Hint{advice.Prose(v.Files), advice.Prose(v.Keys), v.Guard} {
		if !note.IsZero() {
			console.Printf(w, "  note     %s\n", note)
		}
	}
	printLineages(w, v.forgotten)
}

func printCause(w io.Writer, c status.Cause) {
	console.Printf(w, "  %s  %s\n", mark(w, c.Level, c.Level.String()), strings.ReplaceAll(c.Text, "\n", "; "))
	for _, detail := range c.Details {
		console.Printf(w, "           - %s\n", strings.ReplaceAll(detail, "\n", "; "))
	}
	for line := range strings.Lines(console.Unbroken(w, c.Hint)) {
		console.Printf(w, "           %s\n", strings.TrimSpace(line))
	}
}

// mark returns a word in the colour of a level, padded to the width of the first column.
func mark(w io.Writer, level status.Level, word string) string {
	colours := map[status.Level]string{status.Safe: console.Green, status.Warning: console.Yellow, status.Danger: console.Red}
	return console.Paint(w, colours[level], fmt.Sprintf("%-7s", word))
}

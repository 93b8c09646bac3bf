package daemoncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// daemonCheckOptions are the flags of daemon check.
type daemonCheckOptions struct {
	format  option.Format
	offline bool
	service serviceOptions
}

func daemonCheckCommand() *cli.Command {
	o := new(daemonCheckOptions)
	return &cli.Command{
		Name:  "check",
		Usage: "check the configuration against the real clusters and stores",
		UsageText: `etcdha daemon check --config etcdha.yaml
etcdha daemon check --config etcdha.yaml --offline`,
		Description: `The command loads the configuration, including its variables and secrets. Then it contacts
every member, tests the election lock, tests each store as "storage check" does, and shows
the jobs scheduled for the next week. It makes no lasting changes.`,
		Flags: append([]cli.Flag{
			configFlag(&o.service.config),
			&cli.BoolFlag{Name: "offline", Destination: &o.offline,
				Usage: "validate only the file, for example in CI; do not access variables, secrets, clusters or stores"},
			o.format.Flag(), o.service.instanceFlag(),
		}, o.service.electionFlags()...),
		Action: cmdline.Action(checkDaemon, o),
	}
}

// checkedFile is the JSON output of daemon check.
type checkedFile struct {
	File   string           `json:"file"`
	Passed bool             `json:"passed"`
	Things []daemon.Checked `json:"checked"`
}

func checkDaemon(ctx context.Context, c *cmdline.Call, o *daemonCheckOptions) error {
	options, err := o.service.complete(c)
	if err != nil {
		return err
	}
	options.Offline = o.offline
	s, err := daemon.New(options)
	if err != nil {
		return err
	}

	results, err := s.Check(ctx)
	if err != nil {
		return err
	}

	file := s.File().Path
	passed := !slices.ContainsFunc(results, func(t daemon.Checked) bool { return t.Checks.Err() != nil })
	done, err := o.format.Print(c.Stdout, checkedFile{file, passed, results})
	if !done {
		printChecked(c.Stdout, s.File(), results)
	}

	if !passed {
		return errors.Join(err, fail.WithHint(fail.Verificationf("%s is not ready to be used", file), "%s", hintFor(results)))
	}

	if !done && o.offline {
		console.PrintNext(c.Stdout, advice.Commandf("etcdha daemon check --config %s", text.Quote(file)))
	} else if !done {
		console.PrintNext(c.Stdout, advice.Commandf("etcdha daemon --config %s", text.Quote(file)))
	}
	return err
}

// hintFor returns the hint for a check that has failed.
func hintFor(results []daemon.Checked) advice.Hint {
	hints := []advice.Hint{advice.Prose("see the lines marked FAIL")}
	for _, t := range results {
		if !slices.ContainsFunc(hints, func(h advice.Hint) bool { return h.Text == t.Hint.Text }) {
			hints = append(hints, t.Hint)
		}
	}
	return advice.Lines(hints...)
}

func printChecked(w io.Writer, f *config.File, results []daemon.Checked) {
	console.Printf(w, "%s: %s, %s\n", f.Path, english.Plural(len(f.Clusters), "cluster", ""), english.Plural(len(f.Stores), "store", ""))
	for _, t := range results {
		console.Printf(w, "\n%s %s\n", t.Kind, t.Name)
		console.PrintChecks(w, t.Checks)
		for _, next := range t.Next {
			fmt.Fprintf(w, "  %s  %-15s %s\n", console.Paint(w, console.Faint, "next"), next.Job, next.Time.Format("2006-01-02 15:04:05Z07:00"))
		}
		printWeek(console.Verbatim(w), t.Next)
	}
}

// printWeek prints a calendar with one row per job. Each row uses the time zone of the job's schedule.
func printWeek(w io.Writer, jobs []daemon.NextRun) {
	if len(jobs) == 0 {
		return
	}

	days := jobs[0].Week
	fmt.Fprintf(w, "  %s  %-15s", console.Paint(w, console.Faint, "week"), "")
	for _, day := range days {
		date, _ := time.Parse(time.DateOnly, day.Date) // the daemon always uses this format
		fmt.Fprintf(w, " %-7s", date.Format("Mon 2"))
	}
	fmt.Fprintln(w, " time zone")

	for _, job := range jobs {
		fmt.Fprintf(w, "        %-15s", job.Job)
		for _, day := range days {
			fmt.Fprintf(w, " %-7s", runsOn(day.Date, job.Week))
		}
		fmt.Fprintln(w, "", job.Zone)
	}
}

// runsOn returns a calendar cell: the time of day if the job runs once on that date, and otherwise the number of runs.
func runsOn(date string, week []daemon.Day) string {
	switch i := slices.IndexFunc(week, func(d daemon.Day) bool { return d.Date == date }); {
	case i < 0:
		return ""
	case week[i].Runs == 0:
		return "-"
	case week[i].Runs == 1:
		return week[i].First.Format("15:04")
	case week[i].Runs == daemon.MaxRunsADay:
		return fmt.Sprintf("%dx+", week[i].Runs)
	default:
		return fmt.Sprintf("%dx", week[i].Runs)
	}
}

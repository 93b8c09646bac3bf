package snapshotcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// logOptions are the flags of snapshot log.
type logOptions struct {
	namespace, since string
	all              bool
	format           option.Format
	encryption       option.Encryption
	moment           option.Moment
	db               option.DB
}

func logCommand() *cli.Command {
	o := new(logOptions)
	return &cli.Command{
		Name:  "log",
		Usage: "print the history of Kubernetes objects: what was created, changed and deleted",
		UsageText: `etcdha snapshot log --now -n shop
etcdha snapshot log --store /var/backups/etcd --since 2h deployments`,
		ArgsUsage: "[FILE|ID|DIR] [TYPE[/NAME]]",
		Description: `A snapshot contains the changes since the last compaction, usually the last 5 to 10 minutes.
With --since and no FILE or ID, the command reads all backups and captured changes since
that time. With --at or --rev, it shows the changes leading up to that time or revision.
Times are in UTC, truncated to seconds.

To print an object as it was before a change, run snapshot extract --before REVISION.`,
		Flags: slices.Concat([]cli.Flag{
			option.NamespaceFlag(&o.namespace),
			&cli.StringFlag{Name: "since", Destination: &o.since, Action: cmdline.NotEmpty("since"),
				Usage: "show only changes since `TIME`, such as 2026-11-20T23:52:11Z or 15m ago"},
			&cli.BoolFlag{
				Name:        "all",
				Aliases:     []string{"a"},
				Destination: &o.all,
				Usage:       "also show changes made by controllers, status changes, and each object in a deleted namespace",
			},
			o.encryption.Flag(), o.format.Flag(),
		}, o.moment.Flags(), o.db.Flags()),
		Action: cmdline.Action(printLog, o),
	}
}

func printLog(ctx context.Context, c *cmdline.Call, o *logOptions) error {
	from, what, err := option.SplitArguments(c.Args)
	if err != nil {
		return err
	}

	l := kubernetes.LogOptions{Prefix: o.db.Prefix.Value, All: o.all || what != ""}
	l.Selector, err = objects.NewSelector(what, o.namespace)
	if err != nil {
		return fail.As(fail.ErrUsage, err)
	}
	l.Decrypter, err = o.encryption.Read()
	if err != nil {
		return err
	}
	if o.since != "" {
		l.Since, err = cmdline.ParseTime("since", o.since)
		if err != nil {
			return err
		}
	}

	return o.print(ctx, c, from, l)
}

// print reads and prints the changes. It assumes that the Kubernetes keys in etcd begin with l.Prefix. If they turn out to have
// another prefix, it starts again with that prefix. The prefix cannot be detected in advance, because the change log includes
// no db file to inspect.
func (o *logOptions) print(ctx context.Context, c *cmdline.Call, from string, l kubernetes.LogOptions) error {
	out := newChangeList(c, o.format)
	r := &logReader{logOptions: o, Call: c, log: kubernetes.NewLog(l, out.print), since: l.Since}
	if err := r.read(ctx, from); err != nil {
		if r.log.Revision() > 0 {
			_ = r.log.Flush() // still print the changes that were read before the error
		}
		return err
	}

	switch found, err := r.log.FoundPrefix(); {
	case o.db.Prefix.IsKnown, found == l.Prefix:
	case err != nil:
		return err
	default:
		l.Prefix = found
		o.db.Prefix.IsKnown = true
		return o.print(ctx, c, from, l)
	}

	if err := r.log.Flush(); err != nil {
		return err
	}
	return out.end()
}

// changeList prints changes as they arrive. It does not keep them, because they may not fit in memory.
type changeList struct {
	*cmdline.Call
	form    option.Format
	long    *option.LongList // for JSON and YAML
	widths  []int
	started bool
}

func newChangeList(c *cmdline.Call, form option.Format) *changeList {
	return &changeList{Call: c, form: form, long: &option.LongList{Form: form, Stdout: c.Stdout}, widths: make([]int, len(changeHeading))}
}

var changeHeading = console.Heading("time", "revision", "change", "object", "by")

// print prints the next batch of changes. A column may be wider than in earlier batches.
func (l *changeList) print(changes []kubernetes.Change) error {
	if !l.form.ForPeople() {
		for _, change := range changes {
			if err := l.long.Add(change); err != nil {
				return err
			}
		}
		return nil
	}

	var rows console.Grid
	if !l.started {
		rows = append(rows, changeHeading)
		l.started = true
	}
	for _, change := range changes {
		rows = append(rows, l.row(change))
	}

	for _, row := range rows {
		l.measure(row)
	}
	rows.Print(l.Stdout, l.widths)
	return nil
}

func (l *changeList) measure(row []console.Cell) {
	for i, cell := range row {
		l.widths[i] = max(l.widths[i], text.Width(text.Line(cell.Text)))
	}
}

func (l *changeList) end() error {
	if l.form.ForPeople() {
		return nil
	}
	return l.long.End()
}

func (l *changeList) row(c kubernetes.Change) []console.Cell {
	return []console.Cell{{Text: timeOf(c)}, {Text: fmt.Sprint(c.Revision)}, {Text: c.Kind}, {Text: changedObject(c)}, {Text: c.By}}
}

// timeOf returns the time of a change, and how uncertain it is.
func timeOf(c kubernetes.Change) string {
	switch {
	case c.From.IsZero():
		return "before " + c.To.UTC().Format(time.DateTime)
	case c.To.IsZero():
		return "after " + c.From.UTC().Format(time.DateTime)
	}

	half := c.To.Sub(c.From) / 2
	at := c.From.Add(half).UTC().Format(time.DateTime)
	if half >= time.Second/2 {
		at += fmt.Sprintf(" ±%.0fs", half.Seconds())
	}
	return at
}

func changedObject(c kubernetes.Change) string {
	name := c.Type + "/" + c.Name
	if c.Namespace != "" {
		name += " -n " + c.Namespace
	}
	if c.Objects > 0 {
		name = fmt.Sprintf("%s, and %s in it", name, english.Plural(c.Objects, "object", ""))
	}
	return name
}

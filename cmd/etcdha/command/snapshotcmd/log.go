package snapshotcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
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
	look             option.DB
}

func logCommand() *cli.Command {
	o := new(logOptions)
	return &cli.Command{
		Name:  "log",
		Usage: "print which Kubernetes objects were created, changed and deleted before a snapshot",
		UsageText: `etcdha snapshot log --now -n shop
etcdha snapshot log --store /var/backups/etcd --since 2h deployments`,
		ArgsUsage: "[FILE|ID|DIR] [TYPE[/NAME]]",
		Description: `A snapshot has the changes since the last compaction: those of the last 5 to 10 minutes. To get
an object back as it was, give the revision of its change to snapshot extract --before.
With --since and without FILE or ID, the changes come from all backups since that time,
and from the log of a capture. --at and --rev show the changes before that moment.`,
		Flags: slices.Concat([]cli.Flag{
			option.NamespaceFlag(&o.namespace),
			&cli.StringFlag{Name: "since", Destination: &o.since, Action: cmdline.NotEmpty("since"), Usage: "only changes since a `TIME`, such as 2026-11-20T23:52:11Z or 15m ago"},
			&cli.BoolFlag{Name: "all", Aliases: []string{"a"}, Destination: &o.all, Usage: "also what controllers write, changes of status, and each object of a deleted namespace"},
			o.encryption.Flag(), o.format.Flag(),
		}, o.moment.Flags(), o.look.Flags()),
		Action: cmdline.Action(printLog, o),
	}
}

func printLog(ctx context.Context, c *cmdline.Call, o *logOptions) error {
	from, what, err := option.SplitArguments(c.Args)
	if err != nil {
		return err
	}
	l := kubernetes.LogOptions{Prefix: o.look.Prefix, All: o.all || what != ""}
	if l.Selector, err = objects.NewSelector(what, o.namespace); err != nil {
		return fail.As(fail.ErrUsage, err)
	}
	if l.Decrypter, err = o.encryption.Read(); err != nil {
		return err
	}
	if o.since != "" {
		if l.Since, err = parseSince(o.since); err != nil {
			return err
		}
	}
	out := newChangeList(c, o.format)
	if err := o.print(ctx, c, from, l, out); err != nil {
		return err
	}
	return out.end()
}

// print prints the changes in the snapshot that from names, or in a snapshot of now, or in all backups since a time.
func (o *logOptions) print(ctx context.Context, c *cmdline.Call, from string, l kubernetes.LogOptions, out *changeList) error {
	if o.moment.IsGiven(c) && o.look.Now {
		return fail.Usagef("--now shows the latest changes: omit --at and --rev")
	}
	if o.look.Now || option.IsDir(from) && !o.moment.IsGiven(c) {
		in, err := o.look.Open(ctx, c, from, new(option.State))
		if err != nil {
			return err
		}
		return printChanges(ctx, c, in, l, out)
	}
	sources, err := o.span(ctx, c, from, l.Since)
	if err != nil {
		return err
	}
	if newest := sources[len(sources)-1]; from == "" && newest.IsBackup() {
		sayEnd(c, newest.Backup, l.Since)
	}
	if len(sources) > 1 {
		out.layout = time.DateTime
	}
	for _, src := range sources {
		in, err := o.look.OpenHistory(ctx, c, src)
		if err != nil {
			return err
		}
		if err := printChanges(ctx, c, in, l, out); err != nil {
			return err
		}
		if src.Backup != nil {
			l.Since, l.After = time.Time{}, src.LastRevision()
		}
	}
	return nil
}

// span returns the snapshots whose histories have the changes since a time. Without a time, or with a snapshot or a moment
// on the command line, that is a single one.
func (o *logOptions) span(ctx context.Context, c *cmdline.Call, from string, since time.Time) ([]*source.Source, error) {
	if o.moment.IsGiven(c) {
		src, err := o.moment.Open(ctx, c, &o.look.Source, from)
		return []*source.Source{src}, err
	}
	if from != "" && from != source.Now || since.IsZero() || len(o.look.Source.Store.URLs.Value()) == 0 {
		src, err := o.look.Find(ctx, c, from, new(option.State))
		return []*source.Source{src}, err
	}
	catalog, err := o.look.Source.Store.OpenCatalogToRead(ctx, c)
	if err != nil {
		return nil, err
	}
	history, err := o.look.Source.History(ctx, c, catalog)
	if err != nil {
		return nil, err
	}
	backups, unreadable, err := catalog.ResolveSince(ctx, since, o.look.Source.Live(c))
	for _, p := range unreadable {
		c.Log.Warn("a backup cannot be read, and the log may lack its changes", "id", p.ID, "error", p.Err)
	}
	if err != nil {
		return nil, err
	}
	var moments []*replay.Moment
	if history != nil {
		moments = history.Since(since)
	}
	if len(backups)+len(moments) == 0 {
		src, err := o.look.Source.OpenBackup(ctx, c, catalog, snapshot.Latest)
		return []*source.Source{src}, err
	}
	return o.join(c, catalog, backups, moments), nil
}

// join returns the sources of backups and of parts of the log, in order. It leaves out the backups that add nothing to the log.
func (o *logOptions) join(c *cmdline.Call, catalog *snapshot.Catalog, backups []*snapshot.Backup, moments []*replay.Moment) []*source.Source {
	var all []*source.Source
	for _, m := range moments {
		all = append(all, o.look.Source.FromMoment(c, catalog, m))
	}
	for _, b := range backups {
		if !slices.ContainsFunc(moments, func(m *replay.Moment) bool { return m.Backup.Revision <= b.Revision && b.Revision <= m.Revision }) {
			own := *catalog // all have the same keys, so that a passphrase is asked for once
			own.Progress = c.Progress("fetch")
			all = append(all, source.FromBackup(&own, b, cmdline.Now))
		}
	}
	slices.SortStableFunc(all, func(a, b *source.Source) int { return cmp.Compare(a.LastRevision(), b.LastRevision()) })
	for i := 1; i < len(all); i++ {
		switch before, p := all[i-1], all[i].Backup.Period(); {
		case p.First <= before.LastRevision():
		case before.IsBackup():
			c.Log.Warn("no backup has the changes in between", "from", option.InUTC(before.Backup.Period().Until), "to", option.InUTC(p.Since))
		default:
			c.Log.Warn("no backup has the changes in between", "revision", before.LastRevision(), "to", option.InUTC(p.Since))
		}
	}
	return all
}

// printChanges prints the changes in one snapshot, and closes it.
func printChanges(ctx context.Context, c *cmdline.Call, in *option.OpenDB, l kubernetes.LogOptions, out *changeList) error {
	defer in.Close()
	changes, err := kubernetes.ReadLog(ctx, in.DB, l)
	if err != nil {
		return err
	}
	if !l.Since.IsZero() {
		warnOfMissing(c, changes, l.Since)
	}
	return out.print(ctx, changes)
}

// warnOfMissing warns of changes since a time that a snapshot does not have.
func warnOfMissing(c *cmdline.Call, changes *kubernetes.Log, since time.Time) {
	if since.After(changes.Last.Add(option.LeaseGap)) {
		c.Log.Warn("the snapshot ends before --since", "end", option.InUTC(changes.Last))
	}
	if changes.Compacted && changes.First.After(since.Add(leaseRenewal)) {
		c.Log.Warn("the history of the snapshot begins after --since: it does not have the changes in between", "from", option.InUTC(since), "to", option.InUTC(changes.First))
	}
}

// leaseRenewal is how often a kubelet renews its lease. The first time in a history can be so much later than its first change.
const leaseRenewal = 10 * time.Second

// sayEnd says which changes are too new for a log of backups.
func sayEnd(c *cmdline.Call, newest *snapshot.Backup, since time.Time) {
	if newest.Started.Before(since) {
		c.Log.Warn("no backup was taken since that time; for the latest changes, use --now", "since", option.InUTC(since), "newest", newest.ID)
		return
	}
	c.Log.Info("the log ends with the newest backup; for later changes, use --now", "id", newest.ID)
}

// changeList prints changes. It keeps none of them, because there can be more than fit into memory.
type changeList struct {
	*cmdline.Call
	form    option.Format
	long    *option.LongList // for programs
	widths  []int
	layout  string // of the times: with the date if the log has more than one day, or several backups
	started bool
}

func newChangeList(c *cmdline.Call, form option.Format) *changeList {
	return &changeList{Call: c, form: form, long: &option.LongList{Form: form, Stdout: c.Stdout}, widths: make([]int, len(changeHeading)), layout: time.TimeOnly}
}

var changeHeading = console.Heading("time", "revision", "change", "object", "by")

// print reads the changes of a snapshot twice for people: for the widths of the columns, and to print them.
func (l *changeList) print(ctx context.Context, changes *kubernetes.Log) error {
	if !l.form.ForPeople() {
		return changes.ForEach(ctx, func(change kubernetes.Change) error { return l.long.Add(change) })
	}
	if changes.First.UTC().Format(time.DateOnly) != changes.Last.UTC().Format(time.DateOnly) {
		l.layout = time.DateTime
	}
	l.measure(changeHeading)
	err := changes.ForEach(ctx, func(change kubernetes.Change) error {
		l.measure(l.row(change))
		return nil
	})
	if err != nil {
		return err
	}
	if !l.started {
		console.Grid{changeHeading}.Print(l.Stdout, l.widths)
		l.started = true
	}
	return changes.ForEach(ctx, func(change kubernetes.Change) error {
		console.Grid{l.row(change)}.Print(l.Stdout, l.widths)
		return nil
	})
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
	return []console.Cell{{Text: timeOf(c, l.layout)}, {Text: fmt.Sprint(c.Revision)}, {Text: c.Kind}, {Text: changedObject(c)}, {Text: c.By}}
}

// parseSince parses a time, or how long ago it was.
func parseSince(s string) (time.Time, error) {
	if ago, err := time.ParseDuration(s); err == nil && ago >= 0 {
		return cmdline.Now().Add(-ago), nil
	}
	at, err := time.Parse(time.RFC3339, s)
	if err != nil {
		return at, fail.WithHint(fail.Usagef("--since %q is not a time", s), "for example --since 15m, or --since 2026-11-20T23:52:11Z")
	}
	return at, nil
}

// timeOf returns the time of a change, and how uncertain it is.
func timeOf(c kubernetes.Change, layout string) string {
	switch {
	case c.From.IsZero():
		return "before " + c.To.UTC().Format(layout)
	case c.To.IsZero():
		return "after " + c.From.UTC().Format(layout)
	}
	half := c.To.Sub(c.From) / 2
	at := c.From.Add(half).UTC().Format(layout)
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
		name = strings.Join([]string{name, fmt.Sprintf("and %d objects in it", c.Objects)}, ", ")
	}
	return name
}

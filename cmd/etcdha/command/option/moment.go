package option

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Moment has the flags that select a point in time, either in a snapshot's history or in the change log after it.
type Moment struct {
	at       string
	Revision int64
	Decrypt  func(key, value []byte) ([]byte, error) // decrypts Leases that are encrypted at rest; may be nil

	time time.Time // the parsed value of --at

	// chosen is the revision that --at or --rev selects. It is set when the snapshot is read.
	chosen int64
}

// Flags returns --at and --rev.
func (o *Moment) Flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name:        "at",
			Destination: &o.at,
			Action:      cmdline.NotEmpty("at"),
			Usage:       "use the state at `TIME`; without " + FileOrID + ", the state comes from the change log or a matching backup",
		},
		&cli.Int64Flag{Name: "rev", Destination: &o.Revision, Usage: "like --at, but use the state at revision `N`"},
	}
}

// IsGiven reports whether the user has chosen a moment.
func (o *Moment) IsGiven(c *cmdline.Call) bool { return c.IsSet("at") || c.IsSet("rev") }

// Repeat returns the flags that select the same moment in a suggested command. For a change log, the flags name the exact
// revision, because the log keeps growing and the same flags could later select a newer revision.
func (o *Moment) Repeat(c *cmdline.Call, src *source.Source) string {
	if revision := src.LogRevision(); revision > 0 {
		return fmt.Sprintf(" --rev %d", revision)
	}
	if o.at != "" { // print an absolute time, because --at may have been relative
		return " --at " + o.time.Format(time.RFC3339Nano)
	}
	return c.Repeat("rev")
}

// OpenOnly opens the snapshot in the command's only argument. With --at or --rev, the argument is optional.
func (o *Moment) OpenOnly(ctx context.Context, c *cmdline.Call, from *Source) (*source.Source, error) {
	if o.IsGiven(c) && len(c.Args) == 0 {
		return o.Open(ctx, c, from, "")
	}

	arg, err := c.OneArg(FileOrID)
	if err != nil {
		return nil, err
	}
	return o.Open(ctx, c, from, arg)
}

// Open opens the snapshot that arg names. If arg is empty, Open finds a backup whose history contains the revision or time
// that --rev or --at selects.
func (o *Moment) Open(ctx context.Context, c *cmdline.Call, from *Source, arg string) (src *source.Source, err error) {
	if err := o.Check(c); err != nil {
		return nil, err
	}
	if arg == "" && !o.IsGiven(c) { // probably an unset shell variable
		return nil, fail.Usagef("%s is empty", FileOrID)
	}

	from.lacksArgument = arg == ""
	if arg == "" || arg == source.Now && o.IsGiven(c) {
		src, err = o.find(ctx, c, from)
	} else {
		src, err = from.open(ctx, c, o.query(arg))
	}
	if err == nil {
		o.Use(c, src)
	}
	return src, err
}

// Use makes src roll its snapshot back to the selected revision or time. It does nothing if src reaches that point by
// replaying the change log.
func (o *Moment) Use(c *cmdline.Call, src *source.Source) {
	if o.IsGiven(c) && src.LogRevision() == 0 {
		src.Moment = o.choose
	}
}

// Check refuses an invalid moment, and parses the time of --at.
func (o *Moment) Check(c *cmdline.Call) (err error) {
	switch {
	case !o.IsGiven(c):
		return nil
	case c.IsSet("at") && c.IsSet("rev"):
		return fail.Usagef("--at and --rev cannot be used together")
	case c.IsSet("rev") && o.Revision < 1:
		return fail.Usagef("--rev %d: revisions begin at 1", o.Revision)
	case c.IsSet("rev"):
		return nil
	}

	o.time, err = cmdline.ParseTime("at", o.at)
	if err == nil && o.time.IsZero() { // the zero time would mean that --at was not given
		return fail.Usagef("--at %s is too far in the past: no backup can be that old", o.at)
	}
	return err
}

// find returns a source from which the selected revision or time can be restored. It prefers the change log, and falls back
// to a backup whose history contains that revision or time.
func (o *Moment) find(ctx context.Context, c *cmdline.Call, from *Source) (*source.Source, error) {
	src, err := from.choose(ctx, c, o.query(source.Now))
	if errors.Is(err, source.ErrNoMoment) {
		return nil, fail.ReplaceHint(err, "the change log does not cover that moment either. Use \"now\" for the newest state, "+
			"or list the time ranges that can be restored: %s", advice.Command("etcdha snapshot list --history"+from.Store.Repeat(c)))
	}
	if err != nil {
		return nil, err
	}

	if lineage := src.Backup.Cluster.Lineage; len(src.Choice.Lineages) > 1 {
		c.Log.Warn("several lineages (histories of the cluster) contain the requested moment", "using", lineage, "hint",
			"choose a lineage (newest first): "+src.Choice.LineageFlags())
	} else if len(src.Choice.Lineages) == 1 {
		c.Log.Debug("using the lineage that contains the requested moment", "lineage", lineage)
	}
	if src.Choice.Moment == nil {
		c.Log.Debug("using the first backup after the requested moment, because its revision history reaches back to that moment",
			"id", src.Name)
	}
	return src, nil
}

func (o *Moment) query(ref string) source.Query {
	return source.Query{Ref: ref, Revision: o.Revision, Time: o.time}
}

// choose returns the revision in db that corresponds to --at or --rev. It implements restore.Moment.
func (o *Moment) choose(ctx context.Context, db *dbfile.File) (int64, error) {
	o.chosen = o.Revision
	if o.at == "" {
		return o.chosen, nil
	}

	timeline, err := objects.ReadTimeline(ctx, db, o.Decrypt)
	if err != nil {
		return 0, err
	}

	last, _ := timeline.Time(math.MaxInt64)
	if o.time.After(last.Add(LeaseGap)) {
		return 0, fail.WithHint(fail.Usagef("the snapshot ends at %s", InUTC(last)), "omit --at to use the whole snapshot")
	}

	revision, ok := timeline.Revision(o.time)
	if !ok {
		_, first := timeline.Time(0)
		return 0, fail.WithHint(fail.Usagef("the snapshot's history begins at %s, which is later than --at %s", InUTC(first), o.at),
			"use --at %s for the earliest moment, or omit --at and pass @%s as the backup id, which selects the last backup before that time",
			InUTC(first), InUTC(o.time))
	}

	o.chosen = revision
	return revision, nil
}

// LeaseGap is the longest expected time between two Lease renewals in a running cluster. Each kubelet renews its Lease
// every ten seconds.
const LeaseGap = time.Minute

// InUTC returns a time in the form that --at takes. It rounds up, so that the moment is not before t.
func InUTC(t time.Time) string {
	return t.Add(time.Second - 1).UTC().Truncate(time.Second).Format(time.RFC3339)
}

// Print prints the revision to which the snapshot was rolled back, and names the data that cannot be rolled back.
func (o *Moment) Print(w io.Writer) {
	if o.chosen > 0 {
		fmt.Fprintf(w,
			"  moment     revision %d; users, alarms and the cluster version have no history, so they are from the time of the snapshot\n", o.chosen)
	}
}

// State has the flags that select a past state in a snapshot. Without any of them, the newest state is used.
type State struct {
	Moment Moment
	before int64
}

// Flags returns --at, --rev and --before.
func (o *State) Flags() []cli.Flag {
	return append(o.Moment.Flags(),
		&cli.Int64Flag{Name: "before", Destination: &o.before, Usage: "like --at, but use the state before revision `N`"})
}

func (o *State) isGiven(c *cmdline.Call) bool { return c.IsSet("before") || o.Moment.IsGiven(c) }

// Check refuses an invalid state, and turns --before into a revision.
func (o *State) Check(c *cmdline.Call) error {
	switch {
	case !c.IsSet("before"):
		if o.Moment.IsGiven(c) {
			return o.Moment.Check(c)
		}
	case o.Moment.IsGiven(c):
		return fail.Usagef("give only one of --at, --rev and --before")
	case o.before < 2:
		return fail.Usagef("--before %d: there is no earlier revision, because revisions begin at 1", o.before)
	default:
		o.Moment.Revision = o.before - 1
	}
	return nil
}

// RevisionIn returns the revision of the state in a snapshot.
func (o *State) RevisionIn(ctx context.Context, c *cmdline.Call, in *OpenDB) (int64, error) {
	first := max(in.Report.CompactRevision, 1)
	last := in.Report.CurrentRevision()
	if !o.isGiven(c) || in.atMoment {
		return last, nil
	}

	revision, err := o.Moment.choose(ctx, in.DB)
	if err == nil && (revision < first || revision > last) {
		err = fail.WithHint(fail.Usagef("%s does not have revision %d", in.Name, revision), "it has every revision from %d to %d",
			first, last)
	}
	return revision, err
}

package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// momentOptions choose a moment in the history of a snapshot, or in the log after it.
type momentOptions struct {
	at       string
	revision int64
	decrypt  func(key, value []byte) ([]byte, error) // for leases that are encrypted at rest; it may be nil

	time   time.Time // of at
	chosen int64     // the revision of the moment, once the snapshot was read
}

func (o *momentOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "at", Destination: &o.at, Action: cmdline.NotEmpty("at"), Usage: "the cluster as it was at `TIME`; without " + fileOrID + ", from the log or the backup that has it"},
		&cli.Int64Flag{Name: "rev", Destination: &o.revision, Usage: "the cluster as it was at revision `N`, likewise"},
	}
}

// isGiven reports whether the user has chosen a moment.
func (o *momentOptions) isGiven(c *cmdline.Call) bool { return c.IsSet("at") || c.IsSet("rev") }

// repeat returns the flags that choose the same moment of src, for a command to type next. A log goes on growing.
func (o *momentOptions) repeat(c *cmdline.Call, src *source.Source) string {
	if revision := src.LogRevision(); revision > 0 {
		return fmt.Sprintf(" --rev %d", revision)
	}
	return c.Repeat("at", "rev")
}

// openOnly opens the only argument. With a moment, the argument can be omitted.
func (o *momentOptions) openOnly(ctx context.Context, c *cmdline.Call, from *sourceOptions) (*source.Source, error) {
	if o.isGiven(c) && len(c.Args) == 0 {
		return o.open(ctx, c, from, "")
	}
	arg, err := c.OneArg(fileOrID)
	if err != nil {
		return nil, err
	}
	return o.open(ctx, c, from, arg)
}

// open opens the snapshot arg. If arg is empty, it finds the backup whose history has the moment.
func (o *momentOptions) open(ctx context.Context, c *cmdline.Call, from *sourceOptions, arg string) (src *source.Source, err error) {
	if err := o.check(c); err != nil {
		return nil, err
	}
	if arg == "" || arg == source.Now && o.isGiven(c) {
		src, err = o.find(ctx, c, from)
	} else if src, err = from.open(ctx, c, arg); err == nil && o.isGiven(c) {
		src, err = o.continued(ctx, c, from, src)
	}
	if err == nil {
		o.use(c, src)
	}
	return src, err
}

// use cuts a snapshot at the moment, if the user has chosen one and no log leads there.
func (o *momentOptions) use(c *cmdline.Call, src *source.Source) {
	if o.isGiven(c) && src.LogRevision() == 0 {
		src.Moment = o.choose
	}
}

func (o *momentOptions) check(c *cmdline.Call) (err error) {
	switch {
	case !o.isGiven(c):
		return nil
	case c.IsSet("at") && c.IsSet("rev"):
		return fail.Usagef("--at and --rev are two ways to choose a moment: give one")
	case c.IsSet("rev") && o.revision < 1:
		return fail.Usagef("--rev %d: revisions begin at 1", o.revision)
	case c.IsSet("rev"):
		return nil
	}
	if o.time, err = time.Parse(time.RFC3339, o.at); err != nil {
		return fail.WithHint(fail.Usagef("--at %q is not a time", o.at), "for example --at 2026-11-20T23:52:11Z, or with the offset of your time zone, 2026-11-21T00:52:11+01:00")
	}
	return nil
}

// find returns the moment from the log or, if that does not have it, the backup whose history has it.
func (o *momentOptions) find(ctx context.Context, c *cmdline.Call, from *sourceOptions) (*source.Source, error) {
	catalog, err := from.store.openCatalogToRead(ctx, c)
	if err != nil {
		return nil, err
	}
	catalog.Progress = c.Progress("fetch")
	h, err := from.history(ctx, c, catalog)
	if err != nil {
		return nil, err
	}
	m, err := o.inLog(ctx, h)
	if err != nil {
		return nil, err
	}
	if m != nil {
		return from.fromMoment(c, catalog, m), nil
	}
	var b *snapshot.Backup
	if o.at != "" {
		b, err = catalog.ResolveTime(ctx, o.time, from.live(c))
	} else {
		b, err = catalog.ResolveRevision(ctx, o.revision, from.live(c))
	}
	if errors.Is(err, fail.ErrUsage) && h != nil {
		err = cmp.Or(h.Lost(o.revision), fail.ReplaceHint(err, "the log does not have it either. now is the newest moment, and this lists all: etcdha snapshot list --history%s", from.store.repeat(c)))
	}
	if err != nil {
		return nil, err
	}
	c.Log.Info("using the first backup after that moment", "id", b.ID)
	return source.FromBackup(catalog, b, cmdline.Now), nil
}

// choose is the restore.Moment.
func (o *momentOptions) choose(ctx context.Context, db *dbfile.File) (int64, error) {
	o.chosen = o.revision
	if o.at == "" {
		return o.chosen, nil
	}
	timeline, err := objects.ReadTimeline(ctx, db, o.decrypt)
	if err != nil {
		return 0, err
	}
	last, _ := timeline.Time(math.MaxInt64)
	if o.time.After(last.Add(leaseGap)) {
		return 0, fail.WithHint(fail.Usagef("the snapshot ends at %s", inUTC(last)), "omit --at to use all of it")
	}
	revision, ok := timeline.Revision(o.time)
	if !ok {
		_, first := timeline.Time(0)
		return 0, fail.WithHint(fail.Usagef("the history of the snapshot begins at %s, after --at %s", inUTC(first), o.at),
			"the nearest moments are --at %s, and the backup before it: @%s in place of --at", inUTC(first), inUTC(o.time))
	}
	o.chosen = revision
	return revision, nil
}

// leaseGap is the longest time that a cluster with a running control plane renews no lease. Kubelets renew theirs every ten
// seconds.
const leaseGap = time.Minute

// inUTC returns a time in the form that --at takes. It rounds up, so that the moment is not before t.
func inUTC(t time.Time) string {
	return t.Add(time.Second - 1).UTC().Truncate(time.Second).Format(time.RFC3339)
}

// print prints at which revision the data was cut, and what was not.
func (o *momentOptions) print(w io.Writer) {
	if o.chosen > 0 {
		fmt.Fprintf(w, "  moment     revision %d; users, alarms and the cluster version are those of the time of the snapshot\n", o.chosen)
	}
}

// stateOptions choose which state of the history in a snapshot is meant. Without one, it is the newest.
type stateOptions struct {
	moment momentOptions
	before int64
}

func (o *stateOptions) flags() []cli.Flag {
	return append(o.moment.flags(),
		&cli.Int64Flag{Name: "before", Destination: &o.before, Usage: "the cluster as it was before revision `N`, likewise"})
}

func (o *stateOptions) isGiven(c *cmdline.Call) bool { return c.IsSet("before") || o.moment.isGiven(c) }

func (o *stateOptions) check(c *cmdline.Call) error {
	switch {
	case !c.IsSet("before"):
		if o.moment.isGiven(c) {
			return o.moment.check(c)
		}
	case o.moment.isGiven(c):
		return fail.Usagef("give one of --at, --rev and --before")
	case o.before < 2:
		return fail.Usagef("--before %d: revisions begin at 1", o.before)
	default:
		o.moment.revision = o.before - 1
	}
	return nil
}

// revisionIn returns the revision of the state in a snapshot.
func (o *stateOptions) revisionIn(ctx context.Context, c *cmdline.Call, in *looked) (int64, error) {
	first, last := max(in.Report.CompactRevision, 1), in.Report.CurrentRevision()
	if !o.isGiven(c) || in.atMoment {
		return last, nil
	}
	revision, err := o.moment.choose(ctx, in.DB)
	if err == nil && (revision < first || revision > last) {
		err = fail.WithHint(fail.Usagef("%s does not have revision %d", in.name, revision), "it has every revision from %d to %d", first, last)
	}
	return revision, err
}

package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/preview"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// previewOptions are the flags for previewing a restore.
type previewOptions struct {
	wanted  bool
	against string // FILE or ID

	onlyChanges bool
}

func (o *previewOptions) flags() []cli.Flag {
	return []cli.Flag{
		cmdline.DryRunFlag(),
		&cli.BoolFlag{
			Name:        "preview",
			Destination: &o.wanted,
			Usage:       "only show which objects a restore would bring back, and which the live cluster would lose",
		},
		&cli.StringFlag{
			Name:        "against",
			Destination: &o.against,
			Action:      cmdline.NotEmpty("against"),
			Usage:       "with --preview: compare with the newer snapshot `FILE|ID` instead of the live cluster",
		},
	}
}

func previewRestore(ctx context.Context, c *cmdline.Call, o *restoreOptions, src *source.Source) error {
	back, err := openDB(ctx, src, o.spoolDir)
	if err != nil {
		return withoutKey(err)
	}
	defer back.Close()

	prefix, err := o.without.prefix.In(ctx, back.DB)
	if err != nil {
		return err
	}
	without, err := o.without.keys(ctx, back.DB, back.Report.CurrentRevision())
	if err != nil {
		return err
	}

	present, err := o.openPresent(ctx, c)
	if err != nil {
		return err
	}

	var presentDB *dbfile.File
	var name string
	if present != nil {
		defer present.Close()
		presentDB, name = present.DB, present.Name
	}

	p, err := preview.New(ctx, prefix, back.DB, presentDB, without...)
	if err != nil {
		return fmt.Errorf("preview %s: %w", src.Name, err)
	}
	if o.preview.onlyChanges {
		printChanges(c.Stdout, p, back, present)
		return nil
	}
	if len(p.Back) == 0 && len(p.Gone) == 0 {
		return fail.Usagef("--preview: no Kubernetes objects found below %s", prefix)
	}

	o.result.setContent(src, back.Report)
	o.result.Preview = newPreviewResult(p)
	printPreview(c.Stdout, src, back.Report, p, name, o.without.found)
	warnOfOwnEtcd(c, usedEtcd(), back.Report.StorageVersion)
	return nil
}

// openDB verifies a snapshot and opens it.
func openDB(ctx context.Context, src *source.Source, spoolDir string) (*source.Opened, error) {
	opened, err := src.Verify(ctx, spoolDir)
	if err != nil {
		return nil, err
	}
	if err := opened.Readable(); err != nil {
		_ = opened.Close()
		return nil, fmt.Errorf("%s: %w", src.Name, err)
	}
	return opened, nil
}

// openPresent opens the snapshot to compare with: the value of --against, or a new snapshot of the live cluster. If the
// cluster is down and the user typed no endpoints, it returns a nil snapshot and no error.
func (o *restoreOptions) openPresent(ctx context.Context, c *cmdline.Call) (*option.OpenDB, error) {
	if o.preview.against != "" {
		src, err := o.source.Open(ctx, c, o.preview.against)
		if err != nil {
			return nil, fmt.Errorf("--against: %w", err)
		}
		opened, err := openDB(ctx, src, o.spoolDir)
		if err != nil {
			return nil, err
		}
		return &option.OpenDB{Verification: opened.Verification, Name: src.Name, Close: opened.Close}, nil
	}

	present, err := o.takePresent(ctx, c)
	if err == nil {
		return present, nil
	}
	if ctx.Err() == nil && !c.IsTyped("endpoints", "discovery-srv") {
		c.Log.Info("the live cluster is not responding: showing only the objects in the snapshot", "error", err)
		return nil, nil
	}
	return nil, fail.WithHint(fmt.Errorf("read the live cluster: %w", err), "omit the endpoints to see only the objects in the snapshot")
}

// takePresent takes a snapshot of the most up-to-date member, and names it after that member's endpoint. It works without quorum.
func (o *restoreOptions) takePresent(ctx context.Context, c *cmdline.Call) (*option.OpenDB, error) {
	config, err := o.source.Etcd.Config(ctx, c)
	if err != nil {
		return nil, err
	}
	cluster, err := snapshot.Connect(ctx, config, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	defer cluster.Close()

	newest := cluster.Newest()
	db, err := snapshot.SaveTemporary(diskspace.With(ctx, diskspace.Urgent), snapshot.SaveOptions{
		Member: newest, SpoolDir: o.spoolDir, LiveHash: snapshot.LiveOff,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("read the live cluster"),
	})
	if err != nil {
		return nil, err
	}
	return &option.OpenDB{Verification: db.Verification, Name: newest.Endpoint, Close: db.Close}, nil
}

func printPreview(w io.Writer, src *source.Source, r *dbfile.Report, p *preview.Preview, present string, leftOut []objects.ID) {
	console.Printf(w, "%s: revision %d, %s. Nothing was written\n", src.Name, r.CurrentRevision(), english.Plural(int(r.TotalKeys), "key", ""))
	printCounts(w, "Will exist after the restore", p.Back)
	if len(leftOut) > 0 {
		fmt.Fprintln(w, "\nThese objects will not be restored. They will be saved to files instead:")
	}
	for _, id := range leftOut {
		console.Printf(w, "  %s%s\n", id, inNamespace(id))
	}

	switch {
	case present == "":
		fmt.Fprint(w,
			"\nCannot show which objects will be lost: the live cluster is not responding. Use --against to compare with a newer snapshot\n")
	case len(p.Gone) == 0:
		console.Printf(w, "\nEvery object in %s is also in the snapshot, possibly in an older version\n", present)
	default:
		printCounts(w, console.Paint(w, console.Red, "Will be gone")+", but currently exists at "+text.Line(present), p.Gone)
	}
	printHazards(w, p, ". To omit these objects, add --without TYPE/NAME or --without "+webhooks)
}

// printHazards prints the objects that could keep the restored cluster from working. remedy is appended to the sentence
// about blocking objects.
func printHazards(w io.Writer, p *preview.Preview, remedy string) {
	if len(p.Nodes) > 0 {
		console.Printf(w, "\nThe restore will bring back Nodes that no longer exist: %s\n", strings.Join(p.Nodes, ", "))
	}

	if len(p.Blockers) > 0 {
		fmt.Fprintf(w, "\n%s until a Pod behind their Service is running%s:\n",
			console.Paint(w, console.Yellow, "These objects will block requests"), remedy)
		tab := console.NewColumns(w)
		for _, b := range p.Blockers {
			console.PrintRow(tab, "  "+b.ID.String(), "Service "+b.Service, "blocks "+b.Blocks)
		}
		_ = tab.Flush()
	}

	for i, v := range p.Volumes {
		if i == 0 {
			fmt.Fprintf(w, "\n%s. Stop the Pods that currently write to them:\n",
				console.Paint(w, console.Red, "These volumes will be bound to a different claim after the restore"))
		}
		console.Printf(w, "  %s: bound to %s now, and will be bound to %s after the restore\n", v.Name, v.Now, v.Claim)
	}
}

// printCounts prints the number of objects of each type, and in which namespaces they are.
func printCounts(w io.Writer, title string, counts map[objects.ID]int) {
	byType := make(map[objects.Type][]objects.ID)
	total := 0
	for id, n := range counts {
		byType[id.Type] = append(byType[id.Type], id)
		total += n
	}

	fmt.Fprintf(w, "\n%s: %s\n", title, english.Plural(total, "object", ""))
	tab := console.NewColumns(w)
	for _, t := range slices.SortedFunc(maps.Keys(byType), func(a, b objects.Type) int { return cmp.Compare(a.String(), b.String()) }) {
		ids := byType[t]
		sum := 0
		slices.SortFunc(ids, func(a, b objects.ID) int {
			return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.Namespace, b.Namespace))
		})

		var places []string
		for _, id := range ids {
			sum += counts[id]
			if id.Namespace != "" {
				places = append(places, fmt.Sprintf("%s %d", id.Namespace, counts[id]))
			}
		}

		const shown = 8
		if more := len(places) - shown; more > 0 {
			places = append(places[:shown], fmt.Sprintf("and %d more namespaces", more))
		}
		console.PrintRow(tab, "  "+t.String(), sum, strings.Join(places, ", "))
	}
	_ = tab.Flush()
}

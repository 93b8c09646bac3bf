package restorecmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/restore/preview"
	"github.com/etcdha/etcdha/restore/source"
)

// RecoverPreviewCommand returns the hidden preview command that etcdha recover --at runs on a host. Unlike restore
// --preview, it omits unchanged objects.
func RecoverPreviewCommand() *cli.Command {
	o := &restoreOptions{preview: previewOptions{wanted: true, onlyChanges: true}}
	return &cli.Command{
		Name: "preview", Hidden: true, Usage: "print which objects a restore changes (used by etcdha recover)", ArgsUsage: option.FileOrID,
		Flags:  slices.Concat(o.moment.Flags(), o.source.Flags()),
		Action: cmdline.UrgentAction(previewChanges, o),
	}
}

func previewChanges(ctx context.Context, c *cmdline.Call, o *restoreOptions) error {
	src, err := o.moment.OpenOnly(ctx, c, &o.source)
	if err != nil {
		return err
	}
	return previewRestore(ctx, c, o, src)
}

// printChanges prints how a restore would change the live cluster. present is nil if the cluster does not answer.
func printChanges(w io.Writer, p *preview.Preview, back *source.Opened, present *option.OpenDB) {
	keys := english.Plural(int(back.Report.TotalKeys), "key", "")
	if present == nil {
		fmt.Fprintf(w, "\nThe cluster will have %s. The changed objects cannot be listed, because the cluster is not responding.\n", keys)
	} else {
		fmt.Fprintf(w, "\nThe cluster will have %s; it currently has %d.\n", keys, present.Report.TotalKeys)
	}
	if present != nil && len(p.Back)+len(p.Gone) > 0 {
		printCounts(w, "Will come back", p.Missing)
		printCounts(w, "Will be changed back", p.Changed)
		printCounts(w, console.Paint(w, console.Red, "Will be gone"), p.Gone)
	}
	printHazards(w, p, "")
}

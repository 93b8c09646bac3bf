package snapshotcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cmd/etcdha/command/snapshotcmd/treemap"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// inspectOptions are the flags of snapshot inspect.
type inspectOptions struct {
	format option.Format
	db     option.DB
}

func inspectCommand() *cli.Command {
	o := new(inspectOptions)
	return &cli.Command{
		Name:  "inspect",
		Usage: "show what uses the space in a db: types, namespaces, the largest objects and history",
		UsageText: `etcdha snapshot inspect --now
etcdha snapshot inspect backup.db -w svg > space.svg`,
		ArgsUsage: "[FILE|ID|DIR]",
		Flags: slices.Concat([]cli.Flag{
			o.format.FlagOf("`FORM` of the output: simple, json, yaml, svg (a chart of space used by type and namespace)",
				option.Simple, option.Table, option.JSON, option.YAML, option.SVG),
		}, o.db.Flags()),
		Action: cmdline.Action(inspect, o),
	}
}

func inspect(ctx context.Context, c *cmdline.Call, o *inspectOptions) error {
	from := ""
	if len(c.Args) > 0 {
		var err error
		if from, err = c.OneArg(option.FileOrID); err != nil {
			return err
		}
	}

	in, err := o.db.Open(ctx, c, from, new(option.State))
	if err != nil {
		return err
	}
	defer in.Close()

	prefix, err := o.db.Prefix.In(ctx, in.DB)
	if err != nil { // the sizes are still useful
		c.Log.Warn("cannot count the objects", "error", err, "hint", fail.Hint(err))
	}

	usage, err := kubernetes.Inspect(ctx, in.DB, in.Report, cmp.Or(prefix, objects.DefaultPrefix))
	if err != nil {
		return err
	}

	if o.format == option.SVG {
		_, err := console.DataWriter(c.Stdout).Write(drawUsage(in.Name, usage))
		return err
	}
	if done, err := o.format.Print(c.Stdout, usage); done {
		return err
	}
	printUsage(c, usage)
	return nil
}

// drawUsage draws the space of a db by type and namespace, with its history and its free pages.
func drawUsage(name string, u *kubernetes.Usage) []byte {
	tiles := []treemap.Tile{
		{Label: "history", Detail: console.Size(u.History), Weight: u.History, Faint: true},
		{Label: "free", Detail: console.Size(u.Free), Weight: u.Free, Faint: true},
	}
	for _, share := range u.Types {
		tiles = append(tiles, treemap.Tile{
			Label:  strings.TrimSuffix(typeOf(share)+" -n "+share.Namespace, " -n "),
			Detail: fmt.Sprintf("%s, %s", console.Size(share.Bytes), english.Plural(int(share.Objects), "object", "")),
			Weight: share.Bytes,
		})
	}
	return treemap.SVG(fmt.Sprintf("%s: %s", name, console.Size(u.Size)), tiles)
}

// typeOf returns the Kubernetes type of the objects that s counts, or a label for etcd keys outside Kubernetes.
func typeOf(s kubernetes.Share) string { return cmp.Or(s.Type, "(other keys)") }

func printUsage(c *cmdline.Call, u *kubernetes.Usage) {
	console.Printf(c.Stdout, "%s: %s of objects, %s of history that compaction would remove, %s of free space\n\n", console.Size(u.Size),
		console.Size(u.Live), console.Size(u.History), console.Size(u.Free))

	rows := console.Grid{console.Heading("type", "namespace", "objects", "size")}
	const most = 20
	for _, share := range u.Types[:min(len(u.Types), most)] {
		rows = append(rows, []console.Cell{
			{Text: typeOf(share)},
			{Text: share.Namespace},
			{Text: fmt.Sprint(share.Objects)},
			{Text: console.Size(share.Bytes)},
		})
	}
	rows.Print(c.Stdout, rows.Widths())
	if more := len(u.Types) - most; more > 0 {
		console.Printf(c.Stdout, "and %d more; -w json lists them all\n", more)
	}

	for _, list := range []struct {
		title   string
		objects []kubernetes.ObjectSize
	}{{"largest", u.Largest}, {"most often changed", u.Changing}} {
		rows := console.Grid{console.Heading(list.title, "size", "changes")}
		for _, o := range list.objects {
			rows = append(rows, []console.Cell{{Text: o.Key}, {Text: console.Size(o.Bytes)}, {Text: fmt.Sprint(o.Changes)}})
		}
		fmt.Fprintln(c.Stdout)
		rows.Print(c.Stdout, rows.Widths())
	}
}

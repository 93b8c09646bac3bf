package snapshotcmd

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// diffOptions are the flags of snapshot diff.
type diffOptions struct {
	namespace  string
	all        bool
	format     option.Format
	encryption option.Encryption
	db         option.DB
}

func diffCommand() *cli.Command {
	o := new(diffOptions)
	o.db.Source.Store.Need = option.UnlessFiles
	return &cli.Command{
		Name:  "diff",
		Usage: "compare the Kubernetes objects in two snapshots, field by field",
		UsageText: `etcdha snapshot diff backup.db --now
etcdha snapshot diff monday.db friday.db -n shop`,
		ArgsUsage: "FILE|ID [FILE|ID]",
		Description: `With --now, the first snapshot is compared with the running cluster. Changed Secrets are
listed, but their data is not printed.`,
		Flags: slices.Concat([]cli.Flag{
			option.NamespaceFlag(&o.namespace),
			&cli.BoolFlag{Name: "all", Aliases: []string{"a"}, Destination: &o.all, Usage: "also show changes made by controllers"},
			o.encryption.Flag(), o.format.Flag(),
		}, o.db.Flags()),
		Action: cmdline.Action(compareSnapshots, o),
	}
}

func compareSnapshots(ctx context.Context, c *cmdline.Call, o *diffOptions) error {
	want := 2
	if o.db.Now {
		want = 1
	}
	if len(c.Args) != want {
		return fail.WithHint(fail.Usagef("snapshot diff compares two snapshots, or one with the running cluster"),
			"%s or %s", advice.Command("etcdha snapshot diff FILE|ID FILE|ID"), advice.Command("etcdha snapshot diff FILE|ID --now"))
	}

	d := kubernetes.DiffOptions{All: o.all}
	var err error
	d.Selector, err = objects.NewSelector("", o.namespace)
	if err != nil {
		return err
	}
	d.Decrypter, err = o.encryption.Read()
	if err != nil {
		return err
	}

	older := o.db
	newer := o.db
	older.Now = false
	before, err := older.Open(ctx, c, c.Args[0], new(option.State))
	if err != nil {
		return err
	}
	defer before.Close()

	after, err := newer.Open(ctx, c, append(c.Args, "")[1], new(option.State))
	if err != nil {
		return err
	}
	defer after.Close()

	d.Prefix, err = o.db.Prefix.In(ctx, before.DB)
	if err != nil {
		return err
	}
	if o.namespace == "" {
		if err := reportOtherKeys(ctx, c, d.Prefix, before.DB, after.DB); err != nil {
			return err
		}
	}

	if o.format.ForPeople() {
		return kubernetes.Diff(ctx, before.DB, after.DB, d, func(found kubernetes.Difference) error {
			printDifference(c, found)
			return nil
		})
	}

	out := &option.LongList{Form: o.format, Stdout: c.Stdout}
	if err := kubernetes.Diff(ctx, before.DB, after.DB, d, func(found kubernetes.Difference) error { return out.Add(found) }); err != nil {
		return err
	}
	return out.End()
}

// reportOtherKeys prints the number of keys that belong to neither Kubernetes nor etcdha, because the comparison omits them.
func reportOtherKeys(ctx context.Context, c *cmdline.Call, prefix string, before, after *dbfile.File) error {
	var counts [2]int
	for i, db := range []*dbfile.File{before, after} {
		err := db.ForEachLive(ctx, func(r dbfile.Record) error {
			key := string(r.Key)
			if !strings.HasPrefix(key, path.Join("/", prefix)) && !strings.HasPrefix(key, apiserver.Prefix) && key != "compact_rev_key" {
				counts[i]++
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	if counts != [2]int{} {
		console.Printf(console.Unheld(c.Stderr), "Keys outside of Kubernetes are not compared: %d before, %d after.\n", counts[0], counts[1])
	}
	return nil
}

func printDifference(c *cmdline.Call, d kubernetes.Difference) {
	name := d.Type + "/" + d.Name
	if d.Namespace != "" {
		name += " -n " + d.Namespace
	}
	console.Printf(console.Verbatim(c.Stdout), "%s  %s\n", d.Kind, name)
	if d.Unread != "" {
		console.Printf(c.Stdout, "    %s\n", d.Unread)
	}

	for _, field := range d.Fields {
		if field.Before == nil && field.After == nil {
			console.Printf(console.Verbatim(c.Stdout), "    %s\n", field.Field)
			continue
		}
		console.Printf(console.Verbatim(c.Stdout), "    %s: %s -> %s\n", field.Field, valueOf(field.Before), valueOf(field.After))
	}
}

// valueOf returns the value of a field in one line.
func valueOf(value any) string {
	if value == nil {
		return "(none)"
	}
	text, _ := json.Marshal(value) // cannot fail for a value that was decoded from JSON
	return string(text)
}

package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// extractOptions are the flags of snapshot extract.
type extractOptions struct {
	namespace, keys    string
	raw, keepAddresses bool
	missing, changed   bool
	encryption         option.Encryption
	state              option.State
	db                 option.DB
}

func extractCommand() *cli.Command {
	o := new(extractOptions)
	return &cli.Command{
		Name:  "extract",
		Usage: "print Kubernetes objects from a snapshot as manifests for kubectl apply",
		UsageText: `etcdha snapshot extract backup.db configmaps/kubeadm-config -n kube-system
etcdha snapshot extract backup.db --missing -n shop | kubectl apply --server-side -f -`,
		ArgsUsage: "[FILE|ID|DIR] [TYPE[/NAME]]",
		Description: `Each object is printed as it was before its deletion began, without the fields that the
server sets. Objects that a controller recreates are omitted, unless you name them as
TYPE/NAME. Without FILE|ID, the objects come from the newest backup, or from the backup that
covers the requested revision or time. Secrets are printed in plain text.`,
		Flags: slices.Concat([]cli.Flag{
			option.NamespaceFlag(&o.namespace),
		}, o.state.Flags(), []cli.Flag{
			&cli.BoolFlag{
				Name:        "missing",
				Destination: &o.missing,
				Usage:       "print only objects that are missing from the running cluster",
			},
			&cli.BoolFlag{
				Name:        "changed",
				Destination: &o.changed,
				Usage:       "print only objects that have changed in the running cluster, as input for kubectl replace",
			},
			&cli.BoolFlag{
				Name:        "keep-addresses",
				Destination: &o.keepAddresses,
				Usage:       "keep allocated addresses and node ports of Services",
			},
			&cli.BoolFlag{Name: "raw", Destination: &o.raw, Usage: "print everything as it was stored, status and uids included"},
			&cli.StringFlag{
				Name:        "prefix",
				Destination: &o.keys,
				Action:      cmdline.NotEmpty("prefix"),
				Usage:       "print all etcd keys that begin with `KEY`, as lines for etcdctl txn",
			},
			o.encryption.Flag(),
		}, o.db.Flags()),
		Action: cmdline.Action(extract, o),
	}
}

func extract(ctx context.Context, c *cmdline.Call, o *extractOptions) error {
	from, what, err := option.SplitArguments(c.Args)
	if err != nil {
		return err
	}
	e, err := o.selection(what)
	if err != nil {
		return err
	}
	o.state.Moment.Decrypt = e.Decrypter.Decrypt
	if err := o.state.Check(c); err != nil {
		return err
	}

	wantsAsItWas := o.raw || c.IsSet("rev")
	e.RefusesPartial = o.namespace != "" && !e.MadeAnew && !wantsAsItWas
	if o.db.Now && from == "" {
		return o.extractNow(ctx, c, e)
	}

	in, err := o.db.Open(ctx, c, from, &o.state)
	if err != nil {
		return err
	}
	defer in.Close()

	return o.extractSnapshot(ctx, c, in, e)
}

// extractSnapshot prints the selection from an open snapshot.
func (o *extractOptions) extractSnapshot(ctx context.Context, c *cmdline.Call, in *option.OpenDB, e kubernetes.ExtractOptions) (err error) {
	e.Revision, err = o.state.RevisionIn(ctx, c, in)
	if err != nil {
		return err
	}

	if o.keys == "" {
		e.Prefix, err = o.db.Prefix.In(ctx, in.DB)
		if err != nil {
			return err
		}
	}

	e.Present = in.DB
	if (o.missing || o.changed) && !o.db.Now {
		present, err := o.db.Take(ctx, c)
		if err != nil {
			return fmt.Errorf("read the running cluster: %w", err)
		}
		defer present.Close()
		e.Present = present.DB
	}

	return o.print(ctx, c, in.DB, e)
}

// print prints the selected keys or objects as they were at e.Revision.
func (o *extractOptions) print(ctx context.Context, c *cmdline.Call, db dbfile.Records, e kubernetes.ExtractOptions) error {
	out := c.Private(console.DataWriter(c.Stdout))
	if o.keys != "" {
		return extractKeys(ctx, db, o.keys, e.Revision, out)
	}

	result, err := kubernetes.Extract(ctx, db, e, func(manifest []byte) error {
		_, err := fmt.Fprintf(out, "---\n%s", manifest)
		return err
	})
	if partial, ok := errors.AsType[*kubernetes.PartialError](err); ok {
		line := option.RetypeWithout(c, "at", "before")
		return fail.WithHint(fail.As(fail.ErrUnsafe, err),
			"to print the objects from before the deletion:\n  %s\nto print only the remaining objects:\n  %s",
			advice.Commandf("%s --before %d", line, partial.Began), advice.Commandf("%s --rev %d", line, e.Revision))
	}
	if err != nil {
		return err
	}
	return reportExtracted(c, result, e.Revision)
}

// selection returns which objects are wanted, and in which form.
func (o *extractOptions) selection(what string) (e kubernetes.ExtractOptions, err error) {
	filters := o.namespace != "" || o.missing || o.changed
	switch {
	case o.keys != "" && (what != "" || filters):
		return e, fail.Usagef("--prefix selects raw etcd keys, and cannot be combined with TYPE, --namespace, --missing or --changed")
	case o.raw && (o.missing || o.changed):
		return e, fail.Usagef("--raw prints objects exactly as stored, and cannot be combined with --missing or --changed")
	}

	e = kubernetes.ExtractOptions{
		MadeAnew: strings.Contains(what, "/"), KeepAddresses: o.keepAddresses, Raw: o.raw, Missing: o.missing, Changed: o.changed,
	}
	e.Selector, err = objects.NewSelector(what, o.namespace)
	if err != nil {
		return e, fail.As(fail.ErrUsage, err)
	}
	e.Decrypter, err = o.encryption.Read()
	return e, err
}

// reportExtracted logs what was left out, and returns an error if something is missing.
func reportExtracted(c *cmdline.Call, r *kubernetes.Extracted, revision int64) error {
	if r.Cascade > 0 && r.Objects+r.Omitted > 0 {
		c.Log.Warn("some objects were deleted together with their namespace, so they may be missing from the output; "+
			"to print them as they were before the deletion, repeat the command with --before REVISION, using the revision shown here",
			"revision", r.Cascade)
	}
	if r.Omitted > 0 {
		c.Log.Info("some objects were left out, because they have finished running (such as Jobs) or because a controller recreates them",
			"objects", r.Omitted, "hint", "to print one, specify its TYPE/NAME")
	}
	if r.Removed > 0 {
		c.Log.Warn("left out objects whose types Kubernetes no longer supports, such as PodSecurityPolicy", "objects", r.Removed)
	}
	if r.Ending > 0 {
		c.Log.Warn("some objects were not printed, because the running cluster is still deleting them. "+
			"To print them, repeat the command after the deletion has finished", "objects",
			r.Ending)
	}
	if r.Twice {
		c.Log.Info("kubectl rejects custom resources until their CRD exists: apply the output twice, so that the first run creates the CRDs")
	}

	switch {
	case r.Unread > 0:
		return fmt.Errorf("%s could not be read:\n  %w", english.Plural(r.Unread, "object", ""), errors.Join(r.Errors...))
	case r.Objects > 0:
		c.Log.Debug("printed", "objects", r.Objects, "revision", revision)
		return nil
	case r.Omitted+r.Same+r.Ending > 0:
		c.Log.Info("no objects to print", "revision", revision)
		return nil
	case r.Removed > 0:
		return errors.New("all selected objects have types that Kubernetes no longer supports") //nolint:staticcheck // a proper name
	case r.Deletion > 0:
		return fail.WithHint(fmt.Errorf(
			"no such object exists at revision %d: the object existed earlier, but was deleted (its deletion began at revision %d)",
			revision, r.Deletion),
			"to print the object as it was before its deletion, add --before %d", r.Deletion)
	}
	return fail.WithHint(fmt.Errorf("no such object exists at revision %d", revision), "an earlier backup may have it: %s",
		advice.Command("etcdha snapshot list"))
}

package restorecmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// withoutOptions are the flags that omit objects from a restore.
type withoutOptions struct {
	names     cli.StringSlice
	namespace string
	prefix    option.Prefix
	found     []objects.ID // the omitted objects, filled in during the restore
}

// webhooks is the value of --without that omits all admission webhooks. After a restore, a webhook without a running
// Pod can block every request.
const webhooks = "webhooks"

func (o *withoutOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "without", Destination: &o.names, Action: cmdline.NoneEmpty("without"),
			Usage: "omit the object `TYPE/NAME` (or all admission " + webhooks + ") from the restore, and save the omitted objects as files; " +
				"may be repeated"},
		&cli.StringFlag{Name: "namespace", Aliases: []string{"n"}, Destination: &o.namespace,
			Usage: "`NAMESPACE` of the objects that --without names"},
		o.prefix.Flag(),
	}
}

// selection returns the function that finds the keys to omit, or nil without --without.
func (o *withoutOptions) selection() (restore.Selection, error) {
	var wanted []*leftOut
	for _, name := range o.names.Value() {
		if name == webhooks {
			wanted = append(wanted, &leftOut{what: webhooks, selects: isWebhook})
			continue
		}

		selector, err := objects.NewSelector(name, o.namespace)
		if err != nil || !strings.Contains(name, "/") {
			return nil, fail.WithHint(fail.Usagef("--without %q is not TYPE/NAME", name),
				"for example --without deployments/web -n shop, or --without %s", webhooks)
		}
		wanted = append(wanted, &leftOut{what: name, selects: selector.Selects})
	}

	if len(wanted) == 0 {
		if o.namespace != "" {
			return nil, fail.Usagef("--namespace requires --without")
		}
		return nil, nil
	}

	return func(ctx context.Context, db *dbfile.File, revision int64) (keys [][]byte, err error) {
		prefix, err := o.prefix.In(ctx, db)
		if err != nil {
			return nil, err
		}

		known := false
		err = db.ForEachLiveAt(ctx, revision, func(r dbfile.Record) error {
			id, ok := objects.ParseKey(prefix, r.Key)
			known = known || ok
			if ok && selected(wanted, id) {
				o.found = append(o.found, id)
				keys = append(keys, bytes.Clone(r.Key))
			}
			return nil
		})
		if err == nil && !known {
			err = fail.Usagef("--without: the snapshot has no Kubernetes objects under %s", prefix)
		}

		for _, w := range wanted {
			if err == nil {
				err = w.check()
			}
		}
		return keys, err
	}, nil
}

// keys returns the etcd keys of the omitted objects.
func (o *withoutOptions) keys(ctx context.Context, db *dbfile.File, revision int64) ([][]byte, error) {
	selection, err := o.selection()
	if selection == nil {
		return nil, err
	}
	return selection(ctx, db, revision)
}

// leftOut is one value of --without, and the objects that it matches.
type leftOut struct {
	what    string
	selects func(objects.ID) bool
	found   []objects.ID
}

func isWebhook(id objects.ID) bool {
	return id.Resource == "validatingwebhookconfigurations" || id.Resource == "mutatingwebhookconfigurations"
}

func selected(wanted []*leftOut, id objects.ID) bool {
	found := false
	for _, w := range wanted {
		if w.selects(id) {
			w.found = append(w.found, id)
			found = true
		}
	}
	return found
}

// check returns an error unless this value of --without matches exactly one object. The value "webhooks" may match any
// number.
func (w *leftOut) check() error {
	switch {
	case w.what == webhooks || len(w.found) == 1:
		return nil
	case len(w.found) == 0:
		return fail.WithHint(fail.Usagef("--without %s: the snapshot has no such object", w.what),
			"name the object as you would for kubectl get, with -n for its namespace")
	}
	return fail.WithHint(fail.Usagef("--without %s: the name matches %d objects, including one in namespace %s",
		w.what, len(w.found), w.found[0].Namespace), "-n chooses one")
}

// print prints what was left out, and how to put it back.
func (o *withoutOptions) print(w io.Writer, dataDir string) {
	if len(o.names.Value()) == 0 {
		return
	}
	if len(o.found) == 0 {
		fmt.Fprintf(w, "  left out   nothing, because the snapshot has no %s\n", webhooks)
		return
	}

	dir := restore.LeftOut(dataDir)
	console.Printf(w, "  left out   %d, saved as files in %s\n", len(o.found), dir)
	for _, id := range o.found {
		console.Printf(w, "             %s%s\n", id, inNamespace(id))
	}

	putBack := advice.Commandf(`cd %s && find . -type f -exec sh -c 'etcdctl put "${1#.}" < "$1"' - {} \;`, text.Quote(dir))
	console.Printf(w, "             To put them back once the cluster is running:\n             %s\n", putBack)
}

func inNamespace(id objects.ID) string {
	if id.Namespace == "" {
		return ""
	}
	return " in namespace " + id.Namespace
}

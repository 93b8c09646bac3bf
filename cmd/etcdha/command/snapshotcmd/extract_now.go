package snapshotcmd

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// extractNow prints the selection from the running cluster. It takes a snapshot only if one request is not enough.
func (o *extractOptions) extractNow(ctx context.Context, c *cmdline.Call, e kubernetes.ExtractOptions) error {
	live, err := o.db.Connect(ctx, c)
	if err != nil {
		return err
	}
	defer live.Close()

	// An object that is found under the default prefix proves that prefix.
	e.Prefix = o.db.Prefix.Value
	selected, present, err := o.readSelection(ctx, c, live.Member, e)
	if err == nil {
		e.Revision = selected.Revision
		e.Present = present
		return o.print(ctx, c, selected, e)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	// The snapshot also explains a failure better. For example, it knows which revisions are left after a compaction.
	c.Log.Debug("the selection needs a snapshot", "reason", err)
	in, err := live.Take(ctx, c)
	if err != nil {
		return err
	}
	defer in.Close()

	return o.extractSnapshot(ctx, c, in, e)
}

// readSelection reads a named object, or the keys under --prefix, from a member. The results are those of [kubernetes.ReadNamed].
func (o *extractOptions) readSelection(ctx context.Context, c *cmdline.Call, m *snapshot.Member, e kubernetes.ExtractOptions,
) (selected, present *dbfile.Excerpt, err error) {
	if c.IsSet("at") {
		return nil, nil, errors.New("only the history of the Leases converts a time to a revision")
	}

	e.Revision = o.state.Moment.Revision
	if o.keys == "" {
		return kubernetes.ReadNamed(ctx, m, e)
	}

	excerpts, err := m.Read(ctx, []dbfile.Range{{Key: o.keys, IsPrefix: true}}, e.Revision)
	if err != nil {
		return nil, nil, err
	}
	return excerpts[0], nil, nil
}

package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// compactOptions are the flags of the "compact" command.
type compactOptions struct {
	physical bool
	etcd     option.Connection
}

// CompactCommand returns the "etcdha compact" command.
func CompactCommand() *cli.Command {
	o := new(compactOptions)
	return &cli.Command{
		Name:    "compact",
		Aliases: []string{"compaction"}, // the command's name in etcdctl
		Usage:   "remove the history before a revision (default: all history)",
		UsageText: `etcdha compact
etcdha compact 48213100`,
		ArgsUsage: "[REVISION]",
		Description: `Without REVISION, the command compacts up to the newest revision and waits for the
compaction. Then member defrag can shrink the dbs. Current objects are not affected. Clients
that watch from an older revision have to list their objects again.`,
		Flags: append([]cli.Flag{
			cmdline.DryRunFlag(),
			&cli.BoolFlag{Name: "physical", Destination: &o.physical, Usage: "with REVISION: wait until the history is removed from the db"},
		}, o.etcd.Flags()...),
		Action: cmdline.Action(compact, o),
	}
}

func compact(ctx context.Context, c *cmdline.Call, o *compactOptions) error {
	revision, err := revisionOrNewest(c)
	if err != nil {
		return err
	}

	config, err := o.etcd.Config(ctx, c)
	if err != nil {
		return err
	}
	m := &option.Cluster{Client: option.ConnectMembers(config), Endpoints: config.Endpoints}
	defer m.Client.Close()

	seen, leader, err := m.ObserveLeader(ctx, c)
	if err != nil {
		return err
	}
	newest := leader.Status.Revision
	if c.Would("remove the history before revision %d", cmp.Or(revision, newest)) {
		return nil
	}

	requests := []compaction{{leader.Endpoint, revision, o.physical}}
	if revision == 0 {
		requests = compactionsForAll(seen, newest)
	}

	for _, r := range requests {
		err = r.send(ctx, config)
		// The request to the first member, or an earlier run of the command, may have compacted this revision already.
		if revision == 0 && errors.Is(err, rpctypes.ErrCompacted) {
			err = nil
		}
		if err != nil {
			return fail.WithHint(err, "the newest revision is %d", newest)
		}
	}

	fmt.Fprintln(c.Stdout, "compacted revision", cmp.Or(revision, newest))
	console.PrintNext(c.Stderr, option.WithTypedFlags(c, defragAll))
	return nil
}

// compaction is a compaction request for one member. If wait is set, the request blocks until the member has removed
// the history, even if an earlier request started the compaction.
type compaction struct {
	endpoint string
	revision int64
	wait     bool
}

// compactionsForAll returns a blocking compaction request for each responding member. A single request is not enough,
// because a member waits only for its own compaction.
func compactionsForAll(o *membership.Observation, newest int64) (requests []compaction) {
	for _, m := range o.Listed() {
		if m.Status != nil {
			requests = append(requests, compaction{m.Endpoint, newest, true})
		}
	}
	return requests
}

func (r compaction) send(ctx context.Context, config etcdclient.Config) error {
	done := askEndpoint(ctx, config, r.endpoint, func(ctx context.Context, client *clientv3.Client) (*clientv3.CompactResponse, error) {
		if r.wait {
			// This call has no timeout, because compacting gigabytes takes minutes.
			return client.Compact(ctx, r.revision, clientv3.WithCompactPhysical())
		}

		ctx, cancel := context.WithTimeout(ctx, config.CommandTimeout)
		defer cancel()
		return client.Compact(ctx, r.revision)
	})
	if done.err != nil {
		return fmt.Errorf("compact revision %d: %w", r.revision, done.err)
	}
	return nil
}

// revisionOrNewest parses the REVISION argument. If there is no argument, it returns 0, which stands for the newest revision.
func revisionOrNewest(c *cmdline.Call) (int64, error) {
	if len(c.Args) == 0 {
		return 0, nil
	}

	arg, err := c.OneArg("[REVISION]")
	if err != nil {
		return 0, err
	}

	revision, err := strconv.ParseInt(arg, 10, 64)
	if err != nil || revision <= 0 {
		return 0, fail.WithHint(fail.Usagef("%q is not a revision", arg), "to remove all history, run the command without a revision")
	}
	return revision, nil
}

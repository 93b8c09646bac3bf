package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

type defragOptions struct {
	members option.Members
	minFree string
}

func defragCommand() *cli.Command {
	o := new(defragOptions)
	minFree := &cli.StringFlag{
		Name:        "min-free",
		Usage:       "skip a member unless this `PERCENTAGE` of its db, and at least 1 MiB, is free",
		Destination: &o.minFree,
	}

	return &cli.Command{
		Name:  "defrag",
		Usage: "defragment every voter, one at a time, the leader last",
		UsageText: `etcdha member defrag
etcdha member defrag --min-free 30%`,
		Description: `A member serves no requests while its db is rewritten. This takes about as long as writing
the db to disk. A member is defragmented only if all other members are healthy. The leader
transfers leadership before it is defragmented. etcd does not defragment learners. If a
member's disk is on this host, it must have room for a copy of the data in use.`,
		Flags:  slices.Concat([]cli.Flag{minFree, o.members.ZoneFlag()}, o.members.Etcd.Flags(), []cli.Flag{cmdline.DryRunFlag()}),
		Action: cmdline.Action(defrag, o),
	}
}

// threshold returns the value of --min-free as a fraction, or 0 without that flag.
func (o *defragOptions) threshold(c *cmdline.Call) (float64, error) {
	if !c.IsSet("min-free") {
		return 0, nil
	}

	share, err := config.ParseMinFree(o.minFree)
	if err != nil {
		return 0, fmt.Errorf("--min-free: %w", err)
	}
	return share, nil
}

func defrag(ctx context.Context, c *cmdline.Call, o *defragOptions) error {
	minFree, err := o.threshold(c)
	if err != nil {
		return err
	}

	m, err := o.members.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	var done []string
	options := membership.DefragOptions{
		Client: m.Client, Observe: m.ObserveOptions(), Who: cmdline.Operator(), Free: minFree,
		Progress: func(p membership.DefragProgress) {
			printDefrag(c, p)
			if p.Done {
				done = append(done, p.Member)
			}
		},
		Observed: func(o *membership.Observation) {
			printSkipped(c, o, minFree, done)
			if !c.DryRun {
				printAfterDefrag(c, o)
			}
		},
	}

	if c.DryRun {
		return printDefragPlan(ctx, c, options)
	}
	return membership.Defrag(ctx, options)
}

// printDefragPlan prints which members would be defragmented.
func printDefragPlan(ctx context.Context, c *cmdline.Call, o membership.DefragOptions) error {
	planned, err := membership.PlanDefrag(ctx, o)
	if err != nil {
		return err
	}

	var names []string
	for _, m := range planned {
		names = append(names, m.Label())
	}
	c.Would("defragment %s", cmp.Or(strings.Join(names, ", then "), "no member"))
	return nil
}

// printSkipped prints a line for each voter that is below the threshold. It omits the voters in done.
func printSkipped(c *cmdline.Call, o *membership.Observation, minFree float64, done []string) {
	for _, m := range o.Listed() {
		isSkipped := !m.Learner && m.Status != nil && m.Status.FreesLittle(minFree)
		if !isSkipped || slices.Contains(done, m.Label()) {
			continue
		}

		size, free := m.Status.DBSize, m.Status.DBSize-m.Status.DBSizeInUse
		limit := "1 MiB"
		if float64(free) < minFree*float64(size) {
			limit = fmt.Sprintf("%.4g%%", 100*minFree)
		}
		console.Printf(c.Stdout, "Skipping %s: less than %s of its db is free (%s of %s)\n",
			m.Label(), limit, console.Size(free), console.Size(size))
	}
}

// printAfterDefrag prints which failures the cluster survives, and what to run next.
func printAfterDefrag(c *cmdline.Call, o *membership.Observation) {
	fmt.Fprintf(c.Stderr, "\n%s\n", paintSummary(c.Stderr, o))

	next := option.NextAfter(membership.Findings(withHostCommands(o)))
	if o.Alarmed(membership.NoSpace) {
		// Suggest disarming the NOSPACE alarm, unless a member's db is known to be still full. This may be unknown, because
		// etcd reports its quota only since version 3.6.
		next = disarmAll
		if warnFull(c, o) {
			next = advice.Command("etcdha snapshot inspect --now")
		}
	}

	if next != "" {
		console.PrintNext(c.Stderr, option.WithTypedFlags(c, next))
	}
}

func printDefrag(c *cmdline.Call, p membership.DefragProgress) {
	switch {
	case p.Warning != "":
		fmt.Fprintf(console.Unheld(c.Stderr), "  %s  %s\n", console.Paint(c.Stderr, console.Yellow, "warn"), p.Warning)
	case p.Done:
		fmt.Fprintf(c.Stdout, "Finished defragmenting %s: the db size is now %s (was %s)\n",
			p.Member, console.Size(p.After), console.Size(p.Before))
	case p.Leader:
		fmt.Fprintf(c.Stderr, "defragmenting %s, the former leader (%s)\n", p.Member, console.Size(p.Before))
	default:
		fmt.Fprintf(c.Stderr, "defragmenting %s (%s)\n", p.Member, console.Size(p.Before))
	}
}

// EtcdctlDefragCommand returns the "etcdha defrag" command, which takes etcdctl's flags and works like "member defrag".
func EtcdctlDefragCommand() *cli.Command {
	o := new(endpointOptions)
	return &cli.Command{
		Name:      "defrag",
		Usage:     "defragment the members in --endpoints, with the safety checks of member defrag",
		UsageText: "etcdha defrag --cluster",
		Flags:     append(append([]cli.Flag{o.everyMemberFlag(), option.UnusedWriteOutFlag()}, o.etcd.Flags()...), cmdline.DryRunFlag()),
		Action:    cmdline.Action(defragEndpoints, o),
	}
}

func defragEndpoints(ctx context.Context, c *cmdline.Call, o *endpointOptions) error {
	etcd, err := o.connection(ctx, c)
	if err != nil {
		return err
	}
	m := &option.Cluster{Client: option.ConnectMembers(etcd), Endpoints: etcd.Endpoints}
	defer m.Client.Close()

	seen, err := membership.Observe(ctx, m.Client, m.ObserveOptions()) // provides the member names
	if err != nil {
		return err
	}
	asked, failed := endpointsByID(ctx, m, etcd.CommandTimeout)
	if len(asked) == 0 {
		return failed
	}

	if c.Would("defragment %s", strings.Join(slices.Sorted(maps.Values(asked)), ", ")) {
		return nil
	}

	finished := 0
	var began time.Time
	var last *membership.Observation
	err = membership.Defrag(ctx, membership.DefragOptions{
		Client: m.Client, Observe: m.ObserveOptions(), Who: cmdline.Operator(), Members: slices.Collect(maps.Keys(asked)),
		Progress: func(p membership.DefragProgress) {
			if !p.Done {
				began = cmdline.Now()
				printDefrag(c, p)
				return
			}

			finished++
			for id, endpoint := range asked {
				if seen.Label(id) == p.Member {
					console.Printf(c.Stdout, "Finished defragmenting etcd member[%s]. took %s\n", endpoint, cmdline.Now().Sub(began))
				}
			}
		},
		Observed: func(o *membership.Observation) { last = o },
	})
	if err == nil && finished < len(asked) {
		err = fail.WithHint(fmt.Errorf("%d of %d members were not defragmented", len(asked)-finished, len(asked)), "%s", advice.MemberStatus)
	}
	if err := errors.Join(err, failed); err != nil {
		return err
	}

	printAfterDefrag(c, last)
	return nil
}

// endpointsByID maps the ID of each member to its endpoint. The error joins the failures of
// all endpoints that do not answer.
func endpointsByID(ctx context.Context, m *option.Cluster, timeout time.Duration) (map[quorum.ID]string, error) {
	var failed []error
	endpoints := make(map[quorum.ID]string)
	for _, endpoint := range m.Endpoints {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		status, err := m.Client.Status(ctx, endpoint)
		cancel()

		if err != nil {
			failed = append(failed, fmt.Errorf("defragment %w", err))
		} else if endpoints[status.MemberID] == "" {
			endpoints[status.MemberID] = endpoint
		}
	}
	return endpoints, errors.Join(failed...)
}

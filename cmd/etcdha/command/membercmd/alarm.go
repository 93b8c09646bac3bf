package membercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// alarmOptions are the flags of the alarm commands.
type alarmOptions struct {
	// forceUnsafe is the user's reason for forcibly disarming a CORRUPT alarm. It is empty without --force-unsafe.
	forceUnsafe string

	format  option.Format
	cluster option.Members
}

// AlarmCommand returns the "etcdha alarm" command.
func AlarmCommand() *cli.Command {
	list := new(alarmOptions)
	disarm := new(alarmOptions)

	return &cli.Command{
		Name:   "alarm",
		Usage:  "list and disarm etcd alarms",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			{
				Name:      "list",
				Usage:     "list the alarms as etcdctl does, and explain them",
				UsageText: "etcdha alarm list",
				Flags:     append([]cli.Flag{list.format.Flag()}, list.cluster.Etcd.Flags()...),
				Action:    cmdline.Action(listAlarms, list),
			},
			{
				Name:      "disarm",
				Usage:     "disarm NOSPACE alarms after you have freed space",
				UsageText: "etcdha alarm disarm",
				Description: `A CORRUPT alarm is disarmed only if all voters hold the same data. Otherwise, replace the
member reported by etcdha alarm list. A NOSPACE alarm comes back with the next write unless
you free space first.`,
				Flags: slices.Concat([]cli.Flag{
					cmdline.DryRunFlag(),
					forceFlag(&disarm.forceUnsafe, "also disarm CORRUPT alarms; requires a `REASON`"),
					disarm.format.Flag(),
				}, disarm.cluster.Etcd.Flags()),
				Action: cmdline.Action(disarmAlarms, disarm),
			},
		},
	}
}

func listAlarms(ctx context.Context, c *cmdline.Call, o *alarmOptions) error {
	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	seen, err := observeAlarms(ctx, m)
	if err != nil {
		return err
	}

	if !seen.HasQuorum {
		fmt.Fprintln(console.Unheld(c.Stderr), "no quorum: this list comes from the members that answer, and may be out of date")
	}
	if err := o.print(c.Stdout, seen, seen.Alarms); err != nil {
		return err
	}

	// Explain what each alarm means and how to clear it.
	for _, a := range seen.Alarms {
		f := withHostCommands(seen).AlarmFinding(a)
		fmt.Fprintln(c.Stderr, f.Text)
		console.PrintIndented(c.Stderr, "  ", option.AddTypedFlags(c, f.Remedy))
	}
	return nil
}

// observeAlarms observes a cluster as far as its alarms need it. A leader with quorum knows all alarms, so the other members are
// awaited only if it has lost its quorum, or to find out which member is corrupt.
func observeAlarms(ctx context.Context, m *option.Cluster) (*membership.Observation, error) {
	options := m.ObserveOptions()
	options.SkipsStragglers = true
	seen, err := membership.Observe(ctx, m.Client, options)
	if err != nil {
		return nil, err
	}

	isSkipped := func(m membership.Member) bool { return errors.Is(m.Err, etcdclient.ErrNotAwaited) }
	isPartial := !seen.HasQuorum && slices.ContainsFunc(seen.Members, isSkipped)
	if isPartial || seen.Alarmed(membership.Corrupt) {
		return m.Observe(ctx)
	}
	return seen, nil
}

// etcdctlAlarms is the JSON output of etcdctl's alarm commands.
type etcdctlAlarms struct {
	Header etcdctlHeader  `json:"header"`
	Alarms []etcdctlAlarm `json:"alarms,omitempty"`
}

type etcdctlAlarm struct {
	MemberID etcdctlID `json:"memberID"`
	Alarm    int       `json:"alarm"` // etcd's numeric code for the alarm type
}

// print prints alarms in etcdctl's text or JSON format.
func (o *alarmOptions) print(w io.Writer, seen *membership.Observation, alarms []membership.Alarm) error {
	id := func(n uint64) etcdctlID { return etcdctlID{n, o.cluster.Etcd.Hex} }
	var out etcdctlAlarms
	out.Header = etcdctlHeader{ClusterID: id(seen.ClusterID), MemberID: id(uint64(seen.Leader))}
	if leader := seen.Member(seen.Leader); leader != nil && leader.Status != nil {
		out.Header.Revision = leader.Status.Revision
		out.Header.RaftTerm = leader.Status.RaftTerm
	}

	for _, a := range alarms {
		if o.format.ForPeople() {
			fmt.Fprintf(w, "memberID:%d alarm:%s\n", uint64(a.MemberID), a.Type)
		}
		out.Alarms = append(out.Alarms, etcdctlAlarm{id(uint64(a.MemberID)), alarmNumbers[a.Type]})
	}

	_, err := o.format.Print(w, out)
	return err
}

var alarmNumbers = map[membership.AlarmType]int{membership.NoSpace: 1, membership.Corrupt: 2}

func disarmAlarms(ctx context.Context, c *cmdline.Call, o *alarmOptions) error {
	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	seen, leader, err := m.ObserveLeader(ctx, c)
	if err != nil {
		return err
	}

	var disarmed []membership.Alarm
	var refused error
	for _, a := range seen.Alarms {
		if err := o.checkDisarm(seen, a); err != nil {
			refused = errors.Join(refused, err)
			continue
		}
		if c.Would("disarm %s of %s", a.Type, seen.Label(a.MemberID)) {
			continue
		}

		o.warnForced(c, seen, a)
		if err := m.Client.Disarm(ctx, leader.Endpoint, a); err != nil {
			return fmt.Errorf("disarm %s of %s: %w", a.Type, seen.Label(a.MemberID), err)
		}
		disarmed = append(disarmed, a)
	}

	if slices.ContainsFunc(disarmed, func(a membership.Alarm) bool { return a.Type == membership.NoSpace }) {
		warnFull(c, seen)
	}
	return errors.Join(o.print(c.Stdout, seen, disarmed), refused)
}

// checkDisarm refuses to disarm a CORRUPT alarm while the members have different data, because the data would diverge
// further with every write.
func (o *alarmOptions) checkDisarm(seen *membership.Observation, a membership.Alarm) error {
	if a.Type != membership.Corrupt || seen.Outlived(a) || o.forceUnsafe != "" {
		return nil
	}

	f := withHostCommands(seen).AlarmFinding(a)
	return fail.WithHint(fail.Unsafef("the CORRUPT alarm was not disarmed: %s", f.Text), "%s", f.Remedy)
}

func (o *alarmOptions) warnForced(c *cmdline.Call, seen *membership.Observation, a membership.Alarm) {
	if a.Type == membership.Corrupt && !seen.Outlived(a) {
		console.Printf(console.Unheld(c.Stderr), "%s  disarming a CORRUPT alarm (your reason: %s): %s\n",
			console.Paint(c.Stderr, console.Red, "UNSAFE"), o.forceUnsafe, seen.AlarmFinding(a).Text)
	}
}

// warnFull warns about the members that will raise a NOSPACE alarm again on their next write. It reports whether the db
// of a voter is still full.
func warnFull(c *cmdline.Call, seen *membership.Observation) (isFull bool) {
	warn := func(format string, args ...any) {
		console.Printf(console.Unheld(c.Stderr), "%s  %s\n",
			console.Paint(c.Stderr, console.Yellow, "warn"), option.AddTypedFlags(c, advice.Hintf(format, args...)))
	}

	for _, m := range seen.Members {
		switch {
		case m.Ghost:
		case m.Status == nil:
			warn("%s is down: if its db is full, the alarm will return when the member starts. In that case, "+
				"run %s and %s again", m.Label(), defragAll, disarmAll)
		case m.Status.Full() && m.Learner:
			warn("the db on member %s is still %s (quota: %s), so the alarm will come back. "+
				"A learner cannot be defragmented: run %s, then add the member again",
				m.Label(), console.Size(m.Status.DBSize), console.Size(m.Status.DBSizeQuota), seen.Layout().Remove(m.Label()))
		case m.Status.Full():
			warn("the db on member %s is still %s (quota: %s), so the alarm will come back",
				m.Label(), console.Size(m.Status.DBSize), console.Size(m.Status.DBSizeQuota))
			isFull = true
		}
	}

	if isFull {
		remedy := advice.Hintf("unless you have just done so: %s", option.CommandsFor(seen).NearQuota())
		console.PrintIndented(console.Unheld(c.Stderr), "      ", option.AddTypedFlags(c, remedy))
	}
	return isFull
}

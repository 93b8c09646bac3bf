package membercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// whatIfOptions are the flags of the "member what-if" command. The lists contain comma-separated names.
type whatIfOptions struct {
	lose, add, remove cli.StringSlice
	format            option.Format
	cluster           option.Members
}

func whatIfCommand() *cli.Command {
	o := new(whatIfOptions)
	return &cli.Command{
		Name:  "what-if",
		Usage: "simulate how losing, adding or removing members would affect quorum",
		UsageText: `etcdha member what-if --lose m1,m2
etcdha member what-if --add m4,m5 --lose m1,m2`,
		Description: `Removals and additions are simulated before failures. A new member counts as a healthy
voter. With --lose, the exit code is 13 if too few healthy voters would be left for quorum.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringSliceFlag{Name: "lose", Destination: &o.lose, Usage: "`MEMBERS` to treat as failed (names or ids, comma separated)"},
			&cli.StringSliceFlag{Name: "add", Destination: &o.add, Usage: "`NAMES` of new members, comma separated"},
			&cli.StringSliceFlag{Name: "remove", Destination: &o.remove,
				Usage: "`MEMBERS` to treat as removed (names or ids, comma separated)"},
			o.cluster.ZoneFlag(), o.format.Flag(),
		}, o.cluster.Etcd.Flags()),
		Action: cmdline.Action(whatIf, o),
	}
}

func whatIf(ctx context.Context, c *cmdline.Call, o *whatIfOptions) error {
	question := whatIfQuestion{
		remove: cmdline.SplitLists(o.remove.Value()...),
		add:    cmdline.SplitLists(o.add.Value()...),
		lose:   cmdline.SplitLists(o.lose.Value()...),
	}
	if len(question.remove)+len(question.add)+len(question.lose) == 0 {
		return fail.WithHint(fail.Usagef("member what-if needs --lose, --add or --remove"),
			"for example %s", advice.Command("etcdha member what-if --lose m2,m3"))
	}

	var err error
	question.zones, err = option.ParseZones(o.cluster.Zones.Value())
	if err != nil {
		return err
	}

	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	seen, err := m.Observe(ctx)
	if err == nil {
		err = option.CheckZones(seen, m.Zones, question.add)
	}
	if err != nil {
		return err
	}

	states, err := question.simulate(seen)
	if err != nil {
		return err
	}

	lost := question.checkQuorum(states[len(states)-1])
	done, err := o.format.Print(c.Stdout, simulationOutput(states))
	if done {
		return errors.Join(err, lost)
	}

	printSimulation(c.Stdout, seen, states)
	for _, f := range controlplane.FindUnused(ctx, m.Client.Registry(m.Endpoints), seen, host.FindAPIServer()) {
		console.Printf(c.Stdout, "\n  %s  %s\n", console.Paint(c.Stdout, console.Yellow, "warn"), f.Text)
	}
	return lost
}

// simulatedState is the state of the cluster after a simulated change.
type simulatedState struct {
	what  string
	state quorum.State
	err   error // why the change would currently be refused, or nil
}

// whatIfQuestion lists the names or IDs of the members to remove, add and lose. The changes are simulated in that order.
type whatIfQuestion struct {
	remove, add, lose []string
	zones             map[string]string // keyed by member name
}

// simulate returns the current state of the cluster, followed by its state after each change.
func (q whatIfQuestion) simulate(o *membership.Observation) ([]simulatedState, error) {
	states := []simulatedState{{"now", o.Reported(), nil}}
	for _, arg := range q.remove {
		m, err := o.Named(arg)
		if err != nil {
			return nil, err
		}

		var refused error
		if o, refused, err = withoutMember(o, m); err != nil {
			return nil, err
		}
		states = append(states, simulatedState{"after remove " + m.Label(), o.Reported(), refused})
	}

	state := o.Reported()
	for i, name := range q.add {
		refused := quorum.Check(state, quorum.Step{Kind: quorum.AddLearner})
		// These made-up IDs are too small to collide with the ID of a real member.
		m := quorum.Member{ID: quorum.ID(i + 1), Name: name, Started: true, Answers: true, CaughtUp: true, Zone: q.zones[name]}
		state.Members = append(slices.Clone(state.Members), m)
		states = append(states, simulatedState{"after add " + name, state, refused})
	}

	if len(q.lose) == 0 {
		return states, nil
	}
	ids, err := idsOf(o, state, q.lose)
	return append(states, simulatedState{"without " + strings.Join(q.lose, ", "), state.Lose(ids...), nil}), err
}

// checkQuorum returns a [fail.ErrFindings] if the cluster would not survive the loss of the members, so that a script can stop.
func (q whatIfQuestion) checkQuorum(last simulatedState) error {
	if len(q.lose) == 0 || last.state.Count().Tolerates() >= 0 {
		return nil
	}
	return fail.As(fail.ErrFindings, fmt.Errorf("quorum would be lost %s", last.what))
}

// withoutMember simulates "member remove", including any leadership transfer. It returns the resulting cluster, and the
// reason if the removal would be refused.
func withoutMember(o *membership.Observation, m *membership.Member) (after *membership.Observation, refused, err error) {
	steps, err := membership.Remove(m.ID.String()).Steps(o)
	if err != nil {
		return nil, nil, err
	}

	for _, p := range membership.MakePlan(o, steps) {
		if refused == nil {
			refused = p.Refused()
		}
		o = o.After(p.Step)
	}
	return o, refused, nil
}

// idsOf resolves member names to IDs in the simulated state, which includes the removals and additions.
func idsOf(o *membership.Observation, state quorum.State, names []string) ([]quorum.ID, error) {
	var ids []quorum.ID
	for _, name := range names {
		m, err := o.Named(name)
		if err == nil {
			ids = append(ids, m.ID)
			continue
		}

		i := slices.IndexFunc(state.Members, func(added quorum.Member) bool { return added.Name == name && o.Member(added.ID) == nil })
		if i < 0 {
			return nil, err
		}
		ids = append(ids, state.Members[i].ID)
	}
	return ids, nil
}

func printSimulation(w io.Writer, o *membership.Observation, states []simulatedState) {
	tab := console.NewColumns(w)
	console.PrintRow(tab, states[0].what, o.Summary()) // the summary has more detail than the voter count
	for _, m := range states[1:] {
		console.PrintRow(tab, m.what, m.state.Count())
	}
	_ = tab.Flush() // write errors are ignored for human-readable output

	for _, m := range states {
		if m.err != nil {
			console.Printf(w, "\n  %s  this change would currently be refused: %v\n", console.Paint(w, console.Yellow, "warn"), m.err)
		}
	}

	last := states[len(states)-1].state
	if warning := last.Count().EvenCost(); warning != "" {
		console.Printf(w, "\n  %s  %s\n", console.Paint(w, console.Yellow, "warn"), warning)
	}
	if zones := last.Zones(); len(zones) > 0 {
		fmt.Fprintln(w)
		printZones(w, zones)
	}
}

type simulatedStateJSON struct {
	What    string         `json:"what"`
	Quorum  countJSON      `json:"quorum"`
	Refused string         `json:"refused,omitempty"` // why the change would currently be refused
	Zones   []zoneLossJSON `json:"zones,omitempty"`
}

func simulationOutput(states []simulatedState) []simulatedStateJSON {
	var out []simulatedStateJSON
	for _, m := range states {
		j := simulatedStateJSON{What: m.what, Quorum: countOf(m.state.Count()), Zones: zonesOutput(m.state)}
		if m.err != nil {
			j.Refused = m.err.Error()
		}
		out = append(out, j)
	}
	return out
}

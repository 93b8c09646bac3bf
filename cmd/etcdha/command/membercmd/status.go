package membercmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/status/observed"
)

// verdictWait is how long "member status" waits for the overall verdict (safe, warning or danger) that "etcdha status"
// would give. The time is long enough for requests to a cluster without quorum to time out. A longer limit would let a
// slow store keep the operator waiting.
const verdictWait = 20 * time.Second

// memberStatusOptions are the flags of the "member status" command.
type memberStatusOptions struct {
	hash    bool
	format  option.Format
	cluster option.Members
	store   option.Store
}

func memberStatusCommand() *cli.Command {
	o := &memberStatusOptions{store: option.Store{Need: option.Optional}}
	return &cli.Command{
		Name:  "status",
		Usage: "show which failures the cluster can survive, and each member's problems",
		UsageText: `etcdha member status
etcdha member status --zone m1=a --zone m2=b --zone m3=c`,
		Description: `The command queries every member, not only the endpoints. It also works without
quorum, and then shows which data can be recovered. If a store is configured, the data is
compared with the newest backup in it. The exit code is 1 if quorum is lost, and
0 otherwise, even if problems are found.`,
		Flags: slices.Concat([]cli.Flag{
			o.format.Flag(), o.cluster.ZoneFlag(),
			&cli.BoolFlag{
				Name:        "hash",
				Destination: &o.hash,
				Usage:       "compare the members' data by hashing it, one member at a time; each member pauses writes for about half a second per GB",
			},
		}, o.cluster.Etcd.Flags(), o.store.Flags()),
		Action: cmdline.Action(memberStatus, o),
	}
}

func memberStatus(ctx context.Context, c *cmdline.Call, o *memberStatusOptions) error {
	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	waitForVerdict := daemoncmd.StartVerdict(ctx, c, o.store.Settings, verdictWait)
	before := o.readStore(ctx, c, nil)

	seen, err := membership.Observe(ctx, m.Client, m.ObserveOptions())
	work := unfinished.OnHost(cmdline.Now(), remote.IsLocked(cmdline.Now()))
	if hint := unfinished.OutageHint(work); err != nil && !hint.IsZero() {
		return fail.ReplaceHint(err, "%s", hint)
	} else if err != nil {
		return option.WithRecoveryOrder(err, m.Endpoints)
	}

	if err := option.CheckZones(seen, m.Zones, nil); err != nil {
		return err
	}
	seen = withHostCommands(seen)

	lost := findLost(ctx, m, seen, before)
	if lost != nil {
		lost = findLost(ctx, m, seen, o.readOwnBackups(ctx, c, m.Config, before))
	}

	var differing []membership.Finding
	var hashErr error
	if o.hash || seen.Alarmed(membership.Corrupt) {
		differing, hashErr = membership.AgreeHash(ctx, m.Client, seen)
	}

	registry := m.Client.Registry(m.Endpoints)
	change := m.Client.Unfinished(ctx, seen)
	var withdrawn []membership.Finding
	// Look for members that are marked for removal only if no membership change is unfinished. The fix for an unfinished
	// change also clears those marks.
	if len(change) == 0 {
		withdrawn = controlplane.FindWithdrawn(ctx, registry, seen)
	}

	findings := slices.Concat(unfinished.Findings(append(work, change...)...), membership.Findings(seen), withdrawn,
		host.FindDeparture(etcdflags.OfHost("/"), seen),
		controlplane.FindUnused(ctx, registry, seen, host.FindAPIServer()), differing, lost)
	membership.SortFindings(findings)
	next := option.WithTypedFlags(c, option.NextAfter(rootsOf(findings)))
	findings = option.AddToRemedies(c, findings)

	out := statusOf(seen, findings)
	out.Verdict = waitForVerdict()
	done, err := o.format.Print(c.Stdout, out)
	if !done {
		printMemberStatus(c.Stdout, seen, findings, out.Verdict, next)
	} else if err != nil {
		return err
	}

	switch {
	case seen.IsBusy():
		return errors.Join(option.ErrBusy, hashErr)
	case !seen.HasQuorum:
		return errors.Join(errors.New("quorum is lost"), hashErr)
	}
	return hashErr
}

// rootsOf returns the root causes: the findings that are not explained by another finding.
func rootsOf(findings []membership.Finding) (roots []membership.Finding) {
	for _, c := range observed.Causes(findings) {
		roots = append(roots, findings[c.Root])
	}
	return roots
}

// The types below are the JSON output of the member commands. IDs are hexadecimal strings, as in the text output,
// because many JSON parsers round 64-bit numbers.

type countJSON struct {
	Voters    int `json:"voters"`
	Healthy   int `json:"healthy"`
	Quorum    int `json:"quorum"`
	Tolerates int `json:"tolerates"` // if negative, the number of voters missing for quorum
}

func countOf(n quorum.Count) countJSON {
	return countJSON{n.Voters, n.Able, n.Quorum(), n.Tolerates()}
}

type zoneLossJSON struct {
	Zone string    `json:"zone"`
	Left countJSON `json:"left"` // the voters that remain if the zone is lost
}

func zonesOutput(s quorum.State) []zoneLossJSON {
	var out []zoneLossJSON
	for _, z := range s.Zones() {
		out = append(out, zoneLossJSON{z.Zone, countOf(z.Left)})
	}
	return out
}

type memberStatusJSON struct {
	Cluster   string               `json:"cluster"`
	HasQuorum bool                 `json:"hasQuorum"`
	Quorum    countJSON            `json:"quorum"`
	Leader    string               `json:"leader,omitempty"`
	Members   []memberStateJSON    `json:"members"`
	Zones     []zoneLossJSON       `json:"zones,omitempty"`
	Findings  []membership.Finding `json:"findings"`
	Verdict   *daemoncmd.Verdict   `json:"verdict,omitempty"` // set only if the cluster is in the configuration file
}

type memberStateJSON struct {
	ID          string                 `json:"id"`
	Name        string                 `json:"name"`
	Role        string                 `json:"role"` // "leader", "voter", "learner", or "none" for a removed member
	Zone        string                 `json:"zone,omitempty"`
	PeerURLs    []string               `json:"peerURLs"`
	ClientURLs  []string               `json:"clientURLs"`
	Answers     bool                   `json:"answers"`
	CaughtUp    bool                   `json:"caughtUp"`
	Error       string                 `json:"error,omitempty"` // why the member does not respond
	Seconds     float64                `json:"seconds"`         // the response time
	Alarms      []membership.AlarmType `json:"alarms"`
	Version     string                 `json:"version,omitempty"`
	DBSize      int64                  `json:"dbSize"`      // in bytes
	DBSizeInUse int64                  `json:"dbSizeInUse"` // in bytes
	DBSizeQuota int64                  `json:"dbSizeQuota"` // in bytes, or 0 if unknown
	Revision    int64                  `json:"revision"`
	RaftTerm    uint64                 `json:"raftTerm"`
	RaftIndex   uint64                 `json:"raftIndex"`
	RaftApplied uint64                 `json:"raftAppliedIndex"`
	Errors      []string               `json:"errors,omitempty"` // errors that the member reports, other than alarms
	Health      membership.Health      `json:"health"`
}

func statusOf(o *membership.Observation, findings []membership.Finding) memberStatusJSON {
	state := o.Reported()
	out := memberStatusJSON{
		Cluster: quorum.ID(o.ClusterID).String(), HasQuorum: o.HasQuorum, Quorum: countOf(state.Count()),
		Members: []memberStateJSON{}, Zones: zonesOutput(state), Findings: append([]membership.Finding{}, findings...),
	}
	if o.Leader != 0 {
		out.Leader = o.Leader.String()
	}

	for _, m := range o.Members {
		out.Members = append(out.Members, memberStateOf(o, m))
	}
	return out
}

func memberStateOf(o *membership.Observation, m membership.Member) memberStateJSON {
	out := memberStateJSON{
		ID:         m.ID.String(),
		Name:       m.Name,
		Role:       memberRole(o, m),
		Zone:       m.Zone,
		PeerURLs:   m.PeerURLs,
		ClientURLs: append([]string{}, m.ClientURLs...),
		CaughtUp:   m.CaughtUp,
		Health:     o.Health(&m),
		Seconds:    m.Latency.Round(time.Microsecond).Seconds(),
		Alarms:     append([]membership.AlarmType{}, m.Alarms...),
	}

	if m.Err != nil {
		out.Error = m.Err.Error()
	}

	if st := m.Status; st != nil {
		out.Answers = true
		out.Version = st.Version
		out.DBSize = st.DBSize
		out.DBSizeInUse = st.DBSizeInUse
		out.DBSizeQuota = st.DBSizeQuota
		out.Revision = st.Revision
		out.RaftTerm = st.RaftTerm
		out.RaftIndex = st.RaftIndex
		out.RaftApplied = st.RaftApplied
		out.Errors = st.Errors
	}
	return out
}

// withHostCommands returns an observation whose findings suggest the commands of this host's installer, if the
// installer manages the cluster.
func withHostCommands(o *membership.Observation) *membership.Observation {
	return o.WithCommands(etcdflags.OfHost("/").CommandsFor(o.ClusterID))
}

package membercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// memberListOptions are the flags of the "member list" command.
type memberListOptions struct {
	format      option.Format
	consistency string // "l" for linearizable, "s" for serializable
	cluster     option.Members
}

func memberListCommand() *cli.Command {
	o := new(memberListOptions)
	return &cli.Command{
		Name:      "list",
		Usage:     "list the members as etcdctl does, even when quorum is lost",
		UsageText: "etcdha member list -w table",
		Description: `The fields are: id, status, name, peer URLs, client URLs, whether it is a learner. Without
quorum, the list comes from the members that respond, with a warning on stderr.`,
		Flags: slices.Concat([]cli.Flag{
			o.format.Flag(),
			&cli.StringFlag{
				Name:        "consistency",
				Destination: &o.consistency,
				Value:       "l",
				Action:      cmdline.OneOf("consistency", "l", "s"),
				Usage:       "`MODE`: l (linearizable) or s (serializable: one member's view); if you specify l, the command fails if quorum is lost",
			},
		}, o.cluster.Etcd.Flags()),
		Action: cmdline.Action(listMembers, o),
	}
}

func listMembers(ctx context.Context, c *cmdline.Call, o *memberListOptions) error {
	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	timeout := o.cluster.Etcd.Client.CommandTimeout
	if c.IsTyped("consistency") || o.consistency == "s" {
		answer := listFromAny(ctx, m, o.consistency == "l", timeout)
		if answer.Err != nil {
			return answer.Err
		}
		return o.print(ctx, c, m, answer.Value, answer.Endpoint)
	}

	answer, survivors := currentList(ctx, m, timeout)
	switch {
	case answer.Err == nil:
		return o.print(ctx, c, m, answer.Value, answer.Endpoint)
	case survivors == nil:
		return answer.Err
	}
	return o.printSurvivors(ctx, c, m, survivors)
}

// A listReply is a member list, and the endpoint that sent it.
type listReply = etcdclient.Reply[membership.List]

// listFromAny returns the member list of the first endpoint that has one.
func listFromAny(ctx context.Context, m *option.Cluster, linearizable bool, timeout time.Duration) listReply {
	request := func(ctx context.Context, endpoint string) (membership.List, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return m.Client.Members(ctx, endpoint, linearizable)
	}

	// An earlier endpoint takes precedence, unless the list shows that it belongs to the same cluster.
	isEnough := func(replies []listReply) bool {
		i := slices.IndexFunc(replies, func(r listReply) bool { return r.Err == nil })
		return i >= 0 && etcdclient.AreMissingAmong(replies[:i], replies[i].Value.ClientURLs())
	}
	return etcdclient.First(etcdclient.AskAll(ctx, m.Endpoints, request, isEnough))
}

// currentList returns the linearizable member list. If that fails, it also returns an observation that has the list of at least
// one member, or nil.
func currentList(ctx context.Context, m *option.Cluster, timeout time.Duration) (answer listReply, survivors *membership.Observation) {
	// A member without a leader refuses at once. The observation then waits for an election and for the other members together.
	answer = listFromAny(clientv3.WithRequireLeader(ctx), m, true, timeout)
	if answer.Err == nil {
		return answer, nil
	}

	options := m.ObserveOptions()
	options.Timeout = min(timeout, membership.AnswerTimeout)
	seen, err := membership.Observe(ctx, m.Client, options)
	switch {
	case errors.Is(err, etcdclient.ErrSearching):
		return listReply{Err: err}, nil
	case err != nil || len(seen.Lists) == 0:
		return answer, nil // the original error says why each endpoint failed
	case seen.HasQuorum && !etcdclient.IsTimeout(answer.Err):
		return listFromAny(ctx, m, true, timeout), seen // the election is over
	}
	return answer, seen
}

// printSurvivors prints the member list as seen by the members that still respond. If their lists differ, it prints
// each list and returns an error.
func (o *memberListOptions) printSurvivors(ctx context.Context, c *cmdline.Call, m *option.Cluster, seen *membership.Observation) error {
	first := seen.Lists[0]
	if !seen.HasQuorum {
		fmt.Fprintf(console.Unheld(c.Stderr), "no quorum: this list comes from %s and may be out of date\n", holders(seen, first))
	}

	var err error
	for _, other := range seen.Lists[1:] {
		if !first.Same(&other) {
			fmt.Fprintf(c.Stderr, "another list, of %s:\n", holders(seen, other))
			for _, row := range memberRows(other.Members) {
				console.Printf(console.Verbatim(c.Stderr), "  %s\n", strings.Join(row, ", "))
			}
			err = errors.New("the members report different member lists")
		}
	}

	return errors.Join(o.print(ctx, c, m, first, sourceOf(seen, first)), fail.WithHint(err, "%s", advice.MemberStatus))
}

// sourceOf returns the endpoint that has sent a member list.
func sourceOf(o *membership.Observation, list membership.List) string {
	if m := o.Member(list.MemberID); m != nil {
		return m.Endpoint
	}
	return ""
}

// holders returns the comma-separated names of the members that report the given member list.
func holders(o *membership.Observation, list membership.List) string {
	var names []string
	for _, other := range o.Lists {
		if list.Same(&other) {
			names = append(names, o.Label(other.MemberID))
		}
	}
	return strings.Join(names, ", ")
}

func (o *memberListOptions) print(ctx context.Context, c *cmdline.Call, m *option.Cluster, list membership.List, endpoint string) error {
	if o.format.ForPeople() {
		o.format.PrintRows(c.Stdout, []string{"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"}, memberRows(list.Members))
		return nil
	}

	var status membership.Status // needed only for the raft term
	var err error
	// Do not ask a removed member for its status, because that makes etcd panic.
	if slices.ContainsFunc(list.Members, func(m membership.Listed) bool { return m.ID == list.MemberID }) {
		if status, err = m.Client.Status(ctx, endpoint); err != nil {
			return err
		}
	}

	_, err = o.format.Print(c.Stdout, membersOutput(o.cluster.Etcd.Hex, list.ClusterID, list.MemberID, status.RaftTerm, list.Members))
	return err
}

// The member output below matches etcdctl's exactly, because scripts parse it.

// memberRows returns a row for each member, with the columns of "etcdctl member list".
func memberRows(members []membership.Listed) [][]string {
	var rows [][]string
	for _, m := range members {
		started := "started"
		if m.Name == "" {
			started = "unstarted"
		}
		rows = append(rows, []string{
			m.ID.String(), started, m.Name,
			strings.Join(m.PeerURLs, ","), strings.Join(m.ClientURLs, ","), strconv.FormatBool(m.Learner),
		})
	}
	return rows
}

// etcdctlMembers is the JSON output of etcdctl's member commands.
type etcdctlMembers struct {
	Header  etcdctlHeader   `json:"header"`
	Member  *etcdctlMember  `json:"member,omitempty"` // the added member, if any
	Members []etcdctlMember `json:"members"`
}

type etcdctlHeader struct {
	ClusterID etcdctlID `json:"cluster_id"`
	MemberID  etcdctlID `json:"member_id"`
	Revision  int64     `json:"revision,omitempty"` // omitted by the member commands
	RaftTerm  uint64    `json:"raft_term,omitempty"`
}

type etcdctlMember struct {
	ID         etcdctlID `json:"ID"`
	Name       string    `json:"name,omitempty"`
	PeerURLs   []string  `json:"peerURLs,omitempty"`
	ClientURLs []string  `json:"clientURLs,omitempty"`
	IsLearner  bool      `json:"isLearner,omitempty"`
}

// etcdctlID is a member or cluster ID. As in etcdctl, it is printed as a decimal number, or as a hexadecimal string with --hex.
type etcdctlID struct {
	id  uint64
	hex bool
}

func (i etcdctlID) String() string {
	if i.hex {
		return fmt.Sprintf("%x", i.id)
	}
	return strconv.FormatUint(i.id, 10)
}

func (i etcdctlID) MarshalJSON() ([]byte, error) {
	if i.hex {
		return strconv.AppendQuote(nil, i.String()), nil
	}
	return []byte(i.String()), nil
}

// membersOutput returns a member list in etcdctl's JSON format. from is the member that reported the list.
func membersOutput(hex bool, cluster uint64, from quorum.ID, term uint64, members []membership.Listed) etcdctlMembers {
	id := func(n uint64) etcdctlID { return etcdctlID{n, hex} }
	out := etcdctlMembers{
		Header:  etcdctlHeader{ClusterID: id(cluster), MemberID: id(uint64(from)), RaftTerm: term},
		Members: []etcdctlMember{},
	}
	for _, m := range members {
		out.Members = append(out.Members, etcdctlMember{id(uint64(m.ID)), m.Name, m.PeerURLs, m.ClientURLs, m.Learner})
	}
	return out
}

// stepLine returns the line that etcdctl prints after a step, or "" if etcdctl has no such step. leader is the leader
// before the step. asLearner is the value of --learner.
func stepLine(o *membership.Observation, p membership.Step, leader quorum.ID, asLearner bool) string {
	switch p.Kind {
	case quorum.AddLearner:
		if asLearner {
			return fmt.Sprintf("Member %16x added as learner to cluster %16x", uint64(p.ID), o.ClusterID)
		}
		return fmt.Sprintf("Member %16x added to cluster %16x", uint64(p.ID), o.ClusterID)
	case quorum.Promote:
		return fmt.Sprintf("Member %16x promoted in cluster %16x", uint64(p.ID), o.ClusterID)
	case quorum.Remove:
		return fmt.Sprintf("Member %16x removed from cluster %16x", uint64(p.ID), o.ClusterID)
	case quorum.Update:
		return fmt.Sprintf("Member %16x updated in cluster %16x", uint64(p.ID), o.ClusterID)
	case quorum.MoveLeader:
		return fmt.Sprintf("Leadership transferred from %s to %s", leader, p.ID)
	}
	return ""
}

package membership

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// The members of k0s listen for clients only on loopback, so that each host can ask only its own member. The metrics of that
// member show to which others it is connected. This is enough to report on the cluster, but not to change it.

// peerReader is a [Reader] that knows the connections between members.
type peerReader interface {
	activePeers(ctx context.Context, endpoint string) map[quorum.ID]bool
}

// activePeers reports for each peer of a member whether they are connected. It returns nil if the metrics do not answer.
func (c *EtcdClient) activePeers(ctx context.Context, endpoint string) map[quorum.ID]bool {
	return c.askAside(ctx, endpoint, "/metrics").peers
}

// activePeer matches the gauge of a connection (server/etcdserver/api/rafthttp/metrics.go of etcd).
var activePeer = regexp.MustCompile(`^etcd_network_active_peers\{.*Remote="([0-9a-f]+)"`)

// readPeer notes a sample of that gauge, and ignores any other.
func (a *aside) readPeer(name string, value float64) {
	found := activePeer.FindStringSubmatch(name)
	if found == nil {
		return
	}
	if a.peers == nil {
		a.peers = make(map[quorum.ID]bool)
	}
	id, _ := strconv.ParseUint(found[1], 16, 64) // no member has an id that overflows
	a.peers[quorum.ID(id)] = value > 0
}

// findConnected adds what the only member that answers knows of the others, if all of them advertise loopback.
func (l *look) findConnected(ctx context.Context, o *Observation) {
	r, ok := l.r.(peerReader)
	if !ok || !o.HasQuorum || len(l.answers) != 1 || !o.sharesLoopback() {
		return
	}
	own := l.answers[0]
	peers := r.activePeers(ctx, own.endpoint)
	if peers == nil {
		return
	}
	o.localOnly = true
	for _, m := range o.Listed() {
		m.connected = m.ID == own.id || peers[m.ID]
		if !m.connected && m.Started() {
			m.Err = fmt.Errorf("this member has no peer connection with the local member, %s", o.Label(own.id))
		}
	}
}

// sharesLoopback reports whether there are several started members, and all advertise the same loopback URL.
func (o *Observation) sharesLoopback() bool {
	var urls []string
	for _, m := range o.Listed() {
		urls = append(urls, m.ClientURLs...)
	}
	return len(urls) > 1 && len(slices.Compact(urls)) == 1 && etcdclient.OnLoopback(urls[0])
}

// Reported is [Observation.State] for reports: it also counts members that are [Connected]. Do not decide a change by it.
func (o *Observation) Reported() quorum.State {
	s := o.State()
	for i, m := range o.Listed() {
		if m.connected {
			s.Members[i].Answers, s.Members[i].CaughtUp = true, true
		}
	}
	return s
}

const localOnlyText = "all members advertise loopback addresses, so only the local member can be queried. The state of the others is " +
	"inferred " +
	"from its peer connections"

// errLocalOnly refuses a change that needs the state of every member.
var errLocalOnly = fail.WithHint(fail.Unsafef(localOnlyText),
	"change members with the tool that installed the cluster. To defragment, run etcdctl defrag on one host at a time")

package membership

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// In k0s, members listen for clients only on loopback, so each host can query only its local member. That member's
// metrics show which peers are connected. This is enough to report on the cluster, but not to change it.

// peerReader is a [Reader] that knows the connections between members.
type peerReader interface {
	activePeers(ctx context.Context, endpoint string) map[quorum.ID]bool
}

// activePeers reports which peers are connected to the member at endpoint. It returns nil if the metrics are unavailable.
func (c *EtcdClient) activePeers(ctx context.Context, endpoint string) map[quorum.ID]bool {
	return c.fetchHTTPInfo(ctx, endpoint, "/metrics").peers
}

// activePeer matches etcd's gauge for a peer connection, which is defined in server/etcdserver/api/rafthttp/metrics.go.
var activePeer = regexp.MustCompile(`^etcd_network_active_peers\{.*Remote="([0-9a-f]+)"`)

// readPeer records a sample of the etcd_network_active_peers gauge. It ignores all other metrics.
func (a *httpInfo) readPeer(name string, value float64) {
	found := activePeer.FindStringSubmatch(name)
	if found == nil {
		return
	}

	if a.peers == nil {
		a.peers = make(map[quorum.ID]bool)
	}

	id, _ := strconv.ParseUint(found[1], 16, 64) // a member id always fits in 64 bits
	a.peers[quorum.ID(id)] = value > 0
}

// findConnected infers the members' state from the local member's peer connections. It does so only if all members
// advertise a loopback client URL, and only the local member answers.
func (l *observer) findConnected(ctx context.Context, o *Observation) {
	r, ok := l.reader.(peerReader)
	onlyLocalAnswers := len(l.answers) == 1 && o.sharesLoopback()
	if !ok || !o.HasQuorum || !onlyLocalAnswers {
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

// Reported is like [Observation.State], but also treats a member as healthy if it is only known to have a peer connection
// (see [Connected]). Use the result only to show the cluster's status, never to decide on a change.
func (o *Observation) Reported() quorum.State {
	s := o.State()
	for i, m := range o.Listed() {
		if m.connected {
			s.Members[i].Answers = true
			s.Members[i].CaughtUp = true
		}
	}
	return s
}

const localOnlyText = "all members advertise loopback addresses, so only the local member can be queried. " +
	"The state of the others is inferred from its peer connections"

// errLocalOnly is the error for a change when only the local member can be queried. A change needs the state of every member.
var errLocalOnly = fail.WithHint(fail.Unsafef(localOnlyText),
	"change members with the tool that installed the cluster. To defragment, run %s on one host at a time",
	advice.Command("etcdctl defrag"))

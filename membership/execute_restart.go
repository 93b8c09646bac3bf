package membership

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// After a member's peer URLs are updated, no other step is taken until that member has restarted.
//
// A running etcd does not notice the update. The other members keep their existing connections, so the member looks
// healthy even if the new URLs are wrong. If several members got wrong URLs in turn, the next network interruption
// would cost quorum.

// pendingRestart describes a member whose peer URLs were updated, and that has not been seen to restart yet.
type pendingRestart struct {
	step  Step
	began time.Time // when the member's etcd started; zero if unknown
}

// startTimer is a [Client] that can report when the etcd at an endpoint started. The zero time means unknown.
type startTimer interface {
	StartTime(ctx context.Context, endpoint string) time.Time
}

func (r *run) startTime(ctx context.Context, id quorum.ID) time.Time {
	client, ok := r.Client.(startTimer)
	m := r.last.member(id)
	if !ok || m == nil || m.Endpoint == "" {
		return time.Time{}
	}
	return client.StartTime(ctx, m.Endpoint)
}

// startTimeTolerance is how much the reported start time of one process may vary. A process derives its start time from
// the host's boot time, which shifts when the clock is corrected.
const startTimeTolerance = 2 * time.Second

// awaitRestart refuses the next step of the plan until the member that was updated last has restarted.
func (r *run) awaitRestart(ctx context.Context, plan []Planned) {
	if r.pendingRestart == nil || len(plan) == 0 {
		return
	}

	s := r.pendingRestart.step
	if !r.pendingRestart.began.IsZero() && r.startTime(ctx, s.ID).Sub(r.pendingRestart.began) > startTimeTolerance {
		r.pendingRestart = nil
		return
	}

	plan[0].Refusal = nil
	plan[0].Hazard = &Hazard{
		Step: plan[0].Step, Member: s.ID,
		Text:   fmt.Sprintf("%s has new peer URLs, but does not appear to have restarted", s.Name),
		Remedy: restartCommand(s.Name, s.PeerURLs) + "\nthen repeat this command to continue",
	}
}

// restartCommand returns the command that restarts a member with new peer URLs.
func restartCommand(name string, peerURLs []string) string {
	return installer.Set(name, peerSettings(peerURLs)...)
}

// peerSettings returns the etcd settings for new peer URLs. etcd cannot listen on a host name, so it listens on 0.0.0.0 instead.
func peerSettings(peerURLs []string) []string {
	listens := peerURLs
	if slices.ContainsFunc(etcdclient.Hosts(peerURLs...), func(host string) bool { return net.ParseIP(host) == nil }) {
		listens = urlsAt(peerURLs, "0.0.0.0")
	}
	return []string{"listen-peer-urls=" + strings.Join(listens, ","), "initial-advertise-peer-urls=" + strings.Join(peerURLs, ",")}
}

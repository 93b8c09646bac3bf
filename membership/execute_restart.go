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

// An etcd that runs does not notice that the cluster has new peer URLs for it. The others keep their connections to it, so
// that it looks healthy, and use the new URLs only for new connections. If wrong URLs were given to one member after the
// other, the next interruption of the network would cost quorum. So after an update, no other step is taken before that
// member has restarted.

// updated is a member whose peer URLs were changed, and that was not seen to restart since.
type updated struct {
	step  Step
	began time.Time // when its etcd was started; zero if unknown
}

// startTimer is a [Client] that knows when the etcd at an endpoint was started. It returns the zero time if it does
// not know.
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

// startDoubt is the error of a start time. A process computes its own from the time at which its host was booted, and that
// changes when the clock is corrected.
const startDoubt = 2 * time.Second

// awaitRestart refuses the next step of the plan until the member that was updated last has restarted.
func (r *run) awaitRestart(ctx context.Context, plan []Planned) {
	if r.updated == nil || len(plan) == 0 {
		return
	}
	s := r.updated.step
	if !r.updated.began.IsZero() && r.startTime(ctx, s.ID).Sub(r.updated.began) > startDoubt {
		r.updated = nil
		return
	}
	plan[0].Refusal, plan[0].Hazard = nil, &Hazard{
		Step: plan[0].Step, Member: s.ID,
		Text:   fmt.Sprintf("%s has new peer URLs, but does not appear to have restarted", s.Name),
		Remedy: restartAt(s.Name, s.PeerURLs) + "\nthen repeat this command to continue",
	}
}

// restartAt returns the command that restarts a member with new peer URLs.
func restartAt(name string, peerURLs []string) string {
	return installer.Set(name, peerSettings(peerURLs)...)
}

// peerSettings returns the settings for new peer URLs. etcd listens only at addresses, not at names.
func peerSettings(peerURLs []string) []string {
	listens := peerURLs
	if slices.ContainsFunc(etcdclient.Hosts(peerURLs...), func(host string) bool { return net.ParseIP(host) == nil }) {
		listens = urlsAt(peerURLs, "0.0.0.0")
	}
	return []string{"listen-peer-urls=" + strings.Join(listens, ","), "initial-advertise-peer-urls=" + strings.Join(peerURLs, ",")}
}

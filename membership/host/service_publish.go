package host

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// restartTime estimates how long kubelet and a small etcd take to restart and reconnect to the other members.
const restartTime = 6 * time.Second

// publishTimeout returns how long etcd waits before it publishes its name again. See ServerConfig.ReqTimeout in etcd's source.
func publishTimeout(setup *etcdflags.Setup) time.Duration {
	return 5*time.Second + 2*etcdflags.ElectionTimeout(setup.Value("election-timeout"))
}

// startLearner starts the etcd of a new member. If etcd has received its data but does not answer, it is restarted,
// provided that a restart is quicker than waiting. With the default election timeout, waiting is always quicker.
//
// A starting etcd publishes its name with a raft request, and answers clients only after it has applied that request.
// The raft snapshot that the leader sends often covers the request already. The learner then never applies the request,
// and sends it again only after a timeout.
func (s *Service) startLearner(ctx context.Context) error {
	p := s.program()
	_, isPod := p.manager.(*staticPod)
	window := publishTimeout(s.Setup) - restartTime
	mayRestart := isPod && p.answers != nil && window > settleTime
	if !mayRestart || stackedAPIServer() != nil { // a stacked apiserver would have to restart too
		return s.Start(ctx)
	}

	hasData := func(ctx context.Context) bool { return s.ownMember(ctx) != nil }
	first := *p
	first.answers = hasData // the first start is complete once the data has arrived
	if err := s.Control.Start(ctx, &first); err != nil {
		return err
	}

	if !s.hangsWithData(ctx, p, window, hasData) {
		return s.Control.Start(ctx, p) // Start detects an etcd that keeps exiting
	}

	s.Did("etcd has its data, and restarts so that it answers sooner")
	return s.killAndStart(ctx, p)
}

// hangsWithData reports whether etcd has received its data but lets requests time out. It checks only while the process is
// younger than the given window. A refused request does not count as a hang, because a learner on etcd 3.5 refuses this request
// anyway.
func (c *Control) hangsWithData(ctx context.Context, p *Program, window time.Duration, hasData func(context.Context) bool) bool {
	started, _ := p.manager.state(ctx) // on error, the zero start time skips the loop
	for c.Now().Sub(started.since).Abs() < window {
		hadData := hasData(ctx)
		asked := c.Now()
		if p.isServing(ctx) || c.Now().Sub(asked) < pollInterval {
			return false
		}
		if hadData {
			return true
		}
	}
	return false
}

// killAndStart restarts a program without a grace period. Use it only for a program that kubelet has just started and
// that has no clients.
func (c *Control) killAndStart(ctx context.Context, p *Program) error {
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	if err := p.manager.end(ctx, c, 0); err != nil {
		return fmt.Errorf("restart %s: %w", p.Name, err)
	}
	return c.start(ctx, []*Program{p})
}

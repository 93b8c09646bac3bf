package host

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// restartTime allows for the restart of kubelet and of a small etcd, and for its new connections to the other members.
const restartTime = 6 * time.Second

// publishTimeout returns how long etcd waits for its first request: ServerConfig.ReqTimeout in its source.
func publishTimeout(setup *etcdflags.Setup) time.Duration {
	return 5*time.Second + 2*etcdflags.ElectionTimeout(setup.Value("election-timeout"))
}

// startLearner starts the etcd of a new member. If that has its data and does not answer, it is restarted, provided that this is
// quicker than to wait. With the default election timeout, it never is.
//
// etcd answers clients once it has applied the request that publishes its name. The leader's snapshot often includes that request.
// The learner then never applies it, and sends it again only after a timeout.
func (s *Service) startLearner(ctx context.Context) error {
	p := s.program()
	_, isPod := p.manager.(*staticPod)
	window := publishTimeout(s.Setup) - restartTime
	mayRestart := isPod && p.answers != nil && window > settleTime
	if !mayRestart || stackedAPIServer() != nil { // that would have to restart, too
		return s.Start(ctx)
	}
	hasData := func(ctx context.Context) bool { return s.ownMember(ctx) != nil }
	first := *p
	first.answers = hasData // its start need not wait for more
	if err := s.Control.Start(ctx, &first); err != nil {
		return err
	}
	if !s.hangsWithData(ctx, p, window, hasData) {
		return s.Control.Start(ctx, p) // which notices an etcd that keeps exiting
	}
	s.Did("etcd has its data, and restarts so that it answers sooner")
	return s.killAndStart(ctx, p)
}

// hangsWithData reports whether a process that is younger than window has its data, and lets a request time out. A refusal does
// not count: a learner of etcd 3.5 refuses the request.
func (c *Control) hangsWithData(ctx context.Context, p *Program, window time.Duration, hasData func(context.Context) bool) bool {
	started, _ := p.manager.state(ctx) // an unknown time is long ago
	for c.Now().Sub(started.since).Abs() < window {
		hadData, asked := hasData(ctx), c.Now()
		if p.isServing(ctx) || c.Now().Sub(asked) < pollInterval {
			return false
		}
		if hadData {
			return true
		}
	}
	return false
}

// killAndStart is [Control.Restart] for a program that serves nobody, and that kubelet has just started.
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

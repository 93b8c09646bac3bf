package host

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// restartTime estimates how long kubelet and a small etcd take to restart and reconnect to the other members.
const restartTime = 6 * time.Second

// publishTimeout returns the timeout of the raft request with which a starting etcd announces its name to the cluster. After
// this timeout, etcd sends the request again. See ServerConfig.ReqTimeout in etcd's source.
func publishTimeout(setup *etcdflags.Setup) time.Duration {
	return 5*time.Second + 2*etcdflags.ElectionTimeout(setup.Value("election-timeout"))
}

// startLearner starts the etcd of a new member. That etcd may stall after it has received its data. startLearner then
// restarts etcd, if a restart is quicker than waiting for the stall to end. With the default election timeout, waiting is
// always quicker.
//
// The stall arises as follows. A starting etcd publishes its name with a raft request, and answers clients only after it
// has applied that request. Often, the leader sends a raft snapshot that already includes the request's effect. The
// learner then never applies the request itself, and waits for a timeout before it sends the request again.
func (s *Service) startLearner(ctx context.Context) error {
	p := s.program()
	_, isPod := p.manager.(*staticPod)
	window := publishTimeout(s.Setup) - restartTime
	mayRestart := isPod && p.answers != nil && window > settleTime
	// Do not restart etcd if the local kube-apiserver uses only this etcd, because it would have to restart too.
	if !mayRestart || stackedAPIServer() != nil {
		return s.Start(ctx)
	}

	hasData := func(ctx context.Context) bool { return s.ownMember(ctx) != nil }
	first := *p
	// Make the Start call below return as soon as etcd has received its data. Normally, Start waits until etcd answers
	// clients.
	first.answers = hasData
	if err := s.Control.Start(ctx, &first); err != nil {
		return err
	}

	if !s.hangsWithData(ctx, p, window, hasData) {
		return s.Control.Start(ctx, p) // Start detects an etcd that keeps exiting
	}

	s.Did("etcd has its data, and restarts so that it answers sooner")
	return s.killAndStart(ctx, p)
}

// hangsWithData reports whether etcd has received its data but still lets a test request time out. Once the etcd process is
// older than maxAge, hangsWithData returns false. A request that etcd rejects at once does not count as a hang.
func (c *Control) hangsWithData(ctx context.Context, p *Program, maxAge time.Duration, hasData func(context.Context) bool) bool {
	started, _ := p.manager.state(ctx) // after an error, started.since is zero, so the loop does not run
	for c.Now().Sub(started.since).Abs() < maxAge {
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

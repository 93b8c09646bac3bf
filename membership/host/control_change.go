package host

import (
	"context"
	"errors"
	"time"
)

// restartGrace is the time that an etcd follower gets to finish its requests before it is killed. A longer time would not
// help: etcd would spend it waiting for its clients' watches to end.
const restartGrace = time.Second

// RestartWith changes a program's files and restarts it. systemd or kubelet starts the program again even if etcdha is
// killed. For etcd, the caller must transfer the leadership first.
func (c *Control) RestartWith(ctx context.Context, p *Program, change func() error) error {
	one := []*Program{p}
	unlock, err := c.begin(ctx, one, true)
	if err != nil {
		return err
	}
	defer unlock()

	if u, isUnit := p.manager.(unit); isUnit {
		if err := change(); err != nil {
			return err
		}
		return c.restartUnit(ctx, p, u)
	}

	if err := c.tryKubelet(ctx, one); err != nil {
		return err
	}

	// Kill kubelet before changing the files. The apiserver must stop before etcd, but a running kubelet would react to
	// the change by stopping etcd first. kubelet would also restart the apiserver as soon as etcdha stopped it.
	hasEndedKubelet := endKubelet(ctx, one)

	// Stop the old etcd process even if ctx is canceled. Otherwise it would keep the ports that the new etcd process
	// needs.
	uninterrupted := context.WithoutCancel(ctx)
	err = change()
	if err == nil {
		err = c.endAfterClient(uninterrupted, p)
	}

	if err == nil && ctx.Err() == nil {
		return c.start(ctx, one)
	}

	if hasEndedKubelet {
		err = errors.Join(err, c.kubelet(uninterrupted, "restart"))
	}
	return errors.Join(err, ctx.Err())
}

// endAfterClient stops an etcd, after stopping the apiserver that depends on it. The apiserver's clients then move to
// another apiserver instead of waiting for this etcd.
func (c *Control) endAfterClient(ctx context.Context, p *Program) error {
	if p.client == nil {
		return c.end(ctx, p)
	}
	if client := p.client(); client != nil {
		if err := client.manager.end(ctx, c, apiServerGrace); err != nil {
			return err
		}
	}
	return p.manager.end(ctx, c, restartGrace)
}

func (c *Control) restartUnit(ctx context.Context, p *Program, u unit) error {
	before, err := u.state(ctx)
	if err != nil {
		return err
	}

	if err := ReloadUnits(ctx); err != nil {
		return err
	}
	_ = systemctl(ctx, "reset-failed", string(u)) // reset systemd's start limit
	if err := systemctl(ctx, "restart", "--no-block", string(u)); err != nil {
		return err
	}

	err = c.await(ctx, p, func() (string, error) {
		if s, _ := u.state(ctx); s.run != "" && s.run == before.run {
			return p.Name + " is shutting down", nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}

	return c.awaitStart(ctx, p, before)
}

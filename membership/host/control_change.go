package host

import (
	"context"
	"errors"
	"time"
)

// restartGrace lets an etcd that does not lead end its requests. It would use any longer time to wait for the watches of its clients.
const restartGrace = time.Second

// RestartWith changes the files of a program, and restarts it. systemd or kubelet start it again even if the call is killed.
// An etcd must have handed over its leadership.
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
	hasEndedKubelet := endKubelet(ctx, one) // it would end etcd before its apiserver, and start that again at once
	whole := context.WithoutCancel(ctx)     // an old etcd that is left would keep the ports of the new one
	if err = change(); err == nil {
		err = c.endAfterClient(whole, p)
	}
	if err == nil && ctx.Err() == nil {
		return c.start(ctx, one)
	}
	if hasEndedKubelet {
		err = errors.Join(err, c.kubelet(whole, "restart"))
	}
	return errors.Join(err, ctx.Err())
}

// endAfterClient first ends the apiserver that depends on an etcd. That sends its clients to another one, where they would
// otherwise wait for this etcd.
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
	_ = systemctl(ctx, "reset-failed", string(u)) // as in enable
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

package host

import (
	"context"
)

// RestartWith changes the files of a program, and restarts it. systemd or kubelet start it again even if the call is killed.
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
	if err := change(); err != nil {
		return err
	}
	if err := c.end(ctx, p); err != nil {
		return err
	}
	return c.start(ctx, one)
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

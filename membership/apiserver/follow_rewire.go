package apiserver

import (
	"context"
	"errors"
	"slices"
)

// rewire applies the chosen server list to the apiserver. The file and the members are checked again under the lock,
// because acquiring the lock can take minutes.
func (c *checkRun) rewire(ctx context.Context, choice Choice) error {
	c.Log.Info("rewiring", "file", c.file.Path, "from", c.file.Servers, "to", choice.Servers)
	s, err := c.site(ctx)
	if err == nil {
		s.Recheck = func(m *Membership) error { return c.recheck(m, choice.Servers) }
		err = c.wrapSite(s).Rewire(ctx, c.file, choice.Servers)
	}

	switch {
	case errors.Is(err, errMembersChanged), errors.Is(err, ErrChanged):
		c.Log.Info("did not update the kube-apiserver's file, because the file or the etcd member list changed in the meantime; "+
			"checking again whether an update is needed", "file", c.file.Path, "what", err)
		c.pending = pending{}
		return nil
	case err != nil && ctx.Err() != nil:
		return err
	case err != nil:
		c.rewireAttempts = c.rewireAttempts.afterFailedRewire(c.Now(), choice.Servers, err)
		c.metrics.rewires.WithLabelValues(resultFailed).Inc()
		return c.rewireAttempts.err
	}

	c.rewireAttempts = attempts{}
	c.pending = pending{}
	c.list.servers = choice.Servers
	c.metrics.rewires.WithLabelValues(resultDone).Inc()
	c.metrics.rewired.Set(unixSeconds(c.Now()))
	c.metrics.servers.Set(float64(len(choice.Servers)))
	c.metrics.inStep.Set(1)
	c.metrics.pending.Set(0)

	c.Log.Info("rewired", "file", c.file.Path, "servers", choice.Servers)
	return nil
}

// errMembersChanged means that the membership changed while the agent waited for the lock, so the chosen list is outdated.
var errMembersChanged = errors.New("the member list changed while waiting for the lock")

// recheck returns an error unless the membership m still requires the given servers.
func (c *checkRun) recheck(m *Membership, servers []string) error {
	choice, err := c.choose(m)
	if err != nil || !SameServers(choice.Servers, servers) {
		return errMembersChanged
	}
	return nil
}

// progress logs the stages of a rewiring, and keeps the health check passing meanwhile.
type progress struct{ *Follower }

func (p progress) Doing(stage string) {
	p.health.heartbeat(p.Now())
	p.Log.Info(stage, "file", p.File)
}

func (p progress) Waiting(string) { p.health.heartbeat(p.Now()) }

func (p progress) Done(result string) {
	p.health.heartbeat(p.Now())
	p.Log.Info(result, "file", p.File)
}

// updateConfig writes the apiserver's server list to kubeadm's configuration, for use by upgrades. It does nothing for
// a stacked etcd, whose configuration has no server list.
func (c *checkRun) updateConfig(ctx context.Context, choice Choice) error {
	switch {
	case c.UpdateConfig == nil, choice.Topology != External, c.pending.exists(),
		slices.Equal(c.configAttempts.servers, c.file.Servers):
		return nil
	case c.Now().Before(c.configAttempts.until):
		return c.configAttempts.err
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := c.UpdateConfig(ctx, c.file.Servers); err != nil {
		c.metrics.configFailures.Inc()
		c.configAttempts = c.configAttempts.afterFailure(c.Now(), maxConfigBackoff, withStage("update kubeadm's configuration", err))
		return c.configAttempts.err
	}

	c.configAttempts = attempts{servers: c.file.Servers}
	return nil
}

package apiserver

import (
	"context"
	"errors"
	"slices"
)

// rewire applies the chosen server list to the apiserver. The file and the members are checked again under the lock,
// because acquiring the lock can take minutes.
func (v *visit) rewire(ctx context.Context, choice Choice) error {
	v.Log.Info("rewiring", "file", v.file.Path, "from", v.file.Servers, "to", choice.Servers)
	s, err := v.site(ctx)
	if err == nil {
		s.Recheck = func(m *Membership) error { return v.recheck(m, choice.Servers) }
		err = v.enter(s).Rewire(ctx, v.file, choice.Servers)
	}

	switch {
	case errors.Is(err, errMoved), errors.Is(err, ErrChanged):
		v.Log.Info("did not update the kube-apiserver's file, because the file or the etcd member list changed in the meantime; "+
			"checking again whether an update is needed", "file", v.file.Path, "what", err)
		v.pending = pending{}
		return nil
	case err != nil && ctx.Err() != nil:
		return err
	case err != nil:
		v.tried = v.tried.rewired(v.Now(), choice.Servers, err)
		v.metrics.rewires.WithLabelValues(resultFailed).Inc()
		return v.tried.err
	}

	v.tried = attempts{}
	v.pending = pending{}
	v.list.servers = choice.Servers
	v.metrics.rewires.WithLabelValues(resultDone).Inc()
	v.metrics.rewired.Set(seconds(v.Now()))
	v.metrics.servers.Set(float64(len(choice.Servers)))
	v.metrics.inStep.Set(1)
	v.metrics.pending.Set(0)

	v.Log.Info("rewired", "file", v.file.Path, "servers", choice.Servers)
	return nil
}

// errMembersChanged means that the membership changed while the agent waited for the lock, so the chosen list is outdated.
var errMoved = errors.New("the member list changed while waiting for the lock")

// recheck returns an error unless the membership m still requires the given servers.
func (v *visit) recheck(m *Membership, servers []string) error {
	choice, err := v.choose(m)
	if err != nil || !SameServers(choice.Servers, servers) {
		return errMoved
	}
	return nil
}

// progress logs the stages of a rewiring, and keeps the health check passing meanwhile.
type progress struct{ *Follower }

func (p progress) Doing(stage string) {
	p.health.beat(p.Now())
	p.Log.Info(stage, "file", p.File)
}

func (p progress) Waiting(string) { p.health.beat(p.Now()) }

func (p progress) Done(result string) {
	p.health.beat(p.Now())
	p.Log.Info(result, "file", p.File)
}

// updateConfig writes the apiserver's server list to kubeadm's configuration, for use by upgrades. It does nothing for
// a stacked etcd, whose configuration has no server list.
func (v *visit) updateConfig(ctx context.Context, choice Choice) error {
	switch {
	case v.UpdateConfig == nil, choice.Topology != External, v.pending.waits(),
		slices.Equal(v.config.servers, v.file.Servers):
		return nil
	case v.Now().Before(v.config.until):
		return v.config.err
	}

	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	if err := v.UpdateConfig(ctx, v.file.Servers); err != nil {
		v.metrics.configFailures.Inc()
		v.config = v.config.again(v.Now(), configPause, during("update kubeadm's configuration", err))
		return v.config.err
	}

	v.config = attempts{servers: v.file.Servers}
	return nil
}

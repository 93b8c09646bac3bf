package jobs

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/status"
)

// localGuard says whether the member on this host needs "etcdha member guard". It is zero if no member was found.
type localGuard struct {
	member         uint64
	wouldBootstrap bool
}

// readLocalGuard reads the settings of a cluster's member on this host. It returns the zero value if the member's disk hangs.
func readLocalGuard(ctx context.Context, log *slog.Logger, c *config.Cluster) localGuard {
	if !isOnHost(c) {
		return localGuard{}
	}

	ctx, cancel := context.WithTimeout(ctx, keysWait)
	defer cancel()

	g, _ := callOrAbandon(ctx, log, 0, func() (localGuard, error) {
		setup, err := host.SetupFor(c.Endpoints)
		if err != nil { // "etcdha member guard" would refuse too
			return localGuard{}, err
		}
		return localGuard{member: setup.Owner().Member, wouldBootstrap: host.NeedsGuardAgainstBootstrap(setup)}, nil
	})
	return g
}

// unguarded returns the member's ID if it would bootstrap a new cluster, and otherwise 0.
func (g localGuard) unguarded() uint64 {
	if !g.wouldBootstrap {
		return 0
	}
	return g.member
}

// findUnguarded returns the value of [status.Observation.Unguarded]. The settings on this host take precedence over the report of
// this host's daemon, which may be a few seconds old.
func (w *Worker) findUnguarded(ctx context.Context, o *membership.Observation, daemons status.Daemons) (ids []string) {
	local := readLocalGuard(ctx, w.Log, &w.cluster)
	if id := local.unguarded(); id != 0 {
		ids = append(ids, fmt.Sprintf("%x", id))
	}

	for _, d := range daemons {
		if d.Unguarded != 0 && d.Unguarded != local.member {
			ids = append(ids, fmt.Sprintf("%x", d.Unguarded))
		}
	}

	for _, m := range o.Listed() {
		if uint64(m.ID) != local.member && isUnguardedPod(o, m) {
			ids = append(ids, m.ID.String())
		}
	}
	return ids
}

// isUnguardedPod reports whether a member is a static pod that would bootstrap a new cluster. kubelet restarts such a pod when its
// manifest changes, so the flags of the running member are also those of its next start. That does not hold under systemd.
func isUnguardedPod(o *membership.Observation, m *membership.Member) bool {
	if m.Status == nil || !o.HasStackedPod(m.Name) {
		return false
	}
	bootstraps, known := etcdflags.Bootstraps(m.Status.Flags)
	return known && bootstraps
}

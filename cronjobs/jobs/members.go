package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
)

func (w *Worker) observeOptions(endpoints []string) membership.ObserveOptions {
	return membership.ObserveOptions{
		Endpoints: endpoints, Zones: w.cluster.Zones, Now: w.Now,
		LookupHost: net.DefaultResolver.LookupHost, LeadsHere: host.LeadsHere,
	}
}

// observe reads the state of the members once.
func (w *Worker) observe(ctx context.Context) (*membership.Observation, error) {
	return w.observeWith(ctx, nil)
}

// observeWith is [Worker.observe] with a function for [membership.ObserveOptions.OnNoLeader].
func (w *Worker) observeWith(ctx context.Context, onNoLeader func(clusterID uint64)) (*membership.Observation, error) {
	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()

	o, err := withFallback(ctx, w, func(endpoints []string, id uint64) (*membership.Observation, error) {
		options := w.observeOptions(endpoints)
		options.ClusterID = id
		options.OnNoLeader = onNoLeader
		options.Earlier = cmp.Or(w.observed.Load(), new(membership.Observation))

		// Drop the name of the operation from an error. The verdict and the alerts say in their own words what has failed.
		o, err := membership.Observe(ctx, client, options)
		return o, cmp.Or(errors.Unwrap(err), err)
	})
	if err != nil {
		return nil, err
	}

	w.id.Store(o.ClusterID)
	w.observed.Store(o)
	w.finder.Learn(o)
	if w.SaveMembers {
		w.finder.Save()
	}
	return o, nil
}

func (w *Worker) connect(ctx context.Context) (*snapshot.Cluster, error) {
	c, err := withFallback(ctx, w, func(endpoints []string, id uint64) (*snapshot.Cluster, error) {
		return w.connectTo(ctx, endpoints, id, w.Log)
	})
	if err == nil {
		w.id.Store(c.ID)
	}
	return c, err
}

// connectToVoter is like [Worker.connect], but tries the other members if the endpoints lead only to learners. A
// learner can neither serve a backup nor list the members.
func (w *Worker) connectToVoter(ctx context.Context) (*snapshot.Cluster, error) {
	c, err := w.connect(ctx)
	if err != nil || c.HasVoter() {
		return c, err
	}

	others, _ := w.finder.Others(ctx, w.etcd)
	if len(others) == 0 {
		// Only learners are known. Return the connection anyway: the caller fails when it finds no member to back up.
		return c, nil
	}
	c.Close()
	return w.connectTo(ctx, others, c.ID, w.Log)
}

// connectTo connects to the given endpoints. If id is not 0, the responding cluster must have that id.
func (w *Worker) connectTo(ctx context.Context, endpoints []string, id uint64, log *slog.Logger) (*snapshot.Cluster, error) {
	config := w.etcd
	config.Endpoints = endpoints
	return connectCluster(ctx, config, id, log)
}

func connectCluster(ctx context.Context, config etcdclient.Config, id uint64, log *slog.Logger) (*snapshot.Cluster, error) {
	c, err := snapshot.Connect(ctx, config, log)
	if err == nil && id != 0 && c.ID != id {
		c.Close()
		return nil, fmt.Errorf("another cluster answers, %x", c.ID)
	}
	return c, err
}

// AskEndpoints returns an error if any configured endpoint does not respond. The jobs need only one working endpoint.
// The error is a [fail.ErrUsage] if invalid certificate or key files prevent all connections.
func (w *Worker) AskEndpoints(ctx context.Context) error {
	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()

	ask := func(ctx context.Context, endpoint string) (_ membership.Status, err error) {
		defer fail.Recover(w.Log, &err)

		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		return client.Status(ctx, endpoint)
	}

	var errs []error
	for _, r := range etcdclient.AskAll(ctx, w.cluster.Endpoints, ask, nil) {
		errs = append(errs, r.Err)
	}

	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, fail.ErrUsage) }); i >= 0 {
		// A usage error means that this host's certificate or key files are invalid, so the endpoints are not to blame.
		return errs[i]
	}
	return errors.Join(errs...)
}

// hostSetup returns how etcd is installed on this host. The result is cached, because a host's installer does not change.
var hostSetup = sync.OnceValue(func() *etcdflags.Setup { return etcdflags.OfHost("/") })

func (w *Worker) remedies() status.Remedies {
	return w.remediesWith(hostSetup().CommandsFor(w.id.Load()).ForMembersAt(w.cluster.Endpoints...))
}

func (w *Worker) remediesWith(commands installer.Commands) status.Remedies {
	remedies := status.Remedies{Renew: commands.Renewal()}

	switch {
	case commands.IsManaged():
		remedies.Recover = commands.Recover()
		remedies.NearQuota = commands.NearQuota()
	case isRecovering(w.unfinishedOnHost()):
		remedies.Recover = awaitRecovery
	}
	return remedies
}

var _ = register(jobname.Health, (*Worker).health)

// health checks the members, and returns an error if they need attention.
func (w *Worker) health(ctx context.Context, _ cronjobs.Run) (string, error) {
	o, err := w.observe(ctx)
	if err != nil {
		return "", err
	}

	var bad []membership.Finding
	for _, f := range findings(o, w.remedies()) {
		isExpected := f.ByChoice || f.Planned
		if f.Severity != membership.Notice && !isExpected {
			bad = append(bad, f)
		}
	}
	if stale, isAll := w.staleFindings(ctx, o); isAll { // with only stale endpoints, a new node would not find the cluster
		bad = append(bad, stale...)
	}
	if len(bad) == 0 {
		return o.Summary(), nil
	}

	causes := w.causesOf(ctx, o, bad)
	text := causes[0].Text
	if n := len(causes) - 1; n > 0 {
		text += fmt.Sprintf(" (and %d more)", n)
	}

	err = errors.New(text)
	if !causes[0].Remedy.IsZero() {
		err = fail.WithHint(err, "%s", causes[0].Remedy)
	}
	return "", err
}

// causesOf groups findings by their cause. An unfinished operation is included only if it explains one of the findings.
func (w *Worker) causesOf(ctx context.Context, o *membership.Observation, found []membership.Finding) []finding.Cause {
	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()
	work := findUnfinished(append(w.unfinishedOnHost(), unfinished.Observed(ctx, client, o)...))

	causes := observed.Causes(slices.Concat(found, work))
	return slices.DeleteFunc(causes, func(c finding.Cause) bool { return c.Covers[0] >= len(found) })
}

var _ = register(jobname.Defrag, (*Worker).defrag)

// defrag defragments one member after the other.
func (w *Worker) defrag(ctx context.Context, run cronjobs.Run) (string, error) {
	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()

	minFree := w.cluster.MinFree()
	var done, warned []string
	err := membership.Defrag(ctx, membership.DefragOptions{
		Client: client, Observe: w.observeOptions(w.finder.Complete(ctx, w.etcd)), Who: w.lockHolder(), Free: minFree, MayAct: run.MayAct,
		Progress: func(p membership.DefragProgress) {
			switch {
			case p.Warning != "":
				w.Log.Warn("defragment", "warning", p.Warning)
				warned = append(warned, p.Warning)
			case p.Done:
				done = append(done, fmt.Sprintf("%s from %s to %s", p.Member, humanize.IBytes(uint64(p.Before)), humanize.IBytes(uint64(p.After))))
			default:
				w.Log.Info("defragmenting", "member", p.Member, "size", humanize.IBytes(uint64(p.Before)))
			}
		},
	})

	if err == nil && len(done) == 0 {
		nothing := fmt.Sprintf("nothing to defragment: no member would free at least 1 MiB and %.4g%% of its db", 100*minFree)
		return strings.Join(append([]string{nothing}, warned...), "; "), nil
	}
	return strings.Join(done, ", "), err
}

// lockMembership takes the membership lock, so that no other process defragments a member during a snapshot. A defragmentation
// would block the member until the snapshot stream ends. Only a run that may overlap with another, active instance needs this
// lock. The active instance therefore takes its own snapshots without it.
//
// The lock is unavailable during an alarm or without quorum. In these cases, the backup is taken without the lock.
func (w *Worker) lockMembership(ctx context.Context) (release func(), err error) {
	client := membership.Connect(w.etcd, w.Now)
	lock, err := client.Lock(ctx, w.finder.Complete(ctx, w.etcd), w.lockHolder())
	if _, locked := errors.AsType[*membership.LockedError](err); locked || ctx.Err() != nil {
		client.Close()
		return nil, fmt.Errorf("lock the membership: %w", errors.Join(err, ctx.Err()))
	}
	if err != nil {
		w.Log.Warn("cannot acquire the membership lock; taking the snapshot anyway, although a concurrent defragmentation could block it",
			"error", err)
	}

	return func() {
		defer client.Close()
		if lock == nil {
			return
		}

		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandTimeout)
		defer cancel()
		if err := lock.Release(ctx); err != nil {
			w.Log.Warn("cannot release the membership lock; it will expire on its own", "error", err)
		}
	}, nil
}

// lockHolder returns the name that operators see when this daemon holds the membership lock.
func (w *Worker) lockHolder() string { return strings.TrimSpace("etcdha daemon " + w.Instance) }

package jobs

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/observed"
)

// Observe implements [cronjobs.Worker]. It reads the members and stores concurrently, so that a hung member or store
// does not delay the rest.
func (w *Worker) Observe(ctx context.Context) status.Observation {
	seen := make([]status.Store, len(w.configured))
	reading, cancel := w.reserveTime(ctx)
	defer cancel()

	var wg fail.Group
	for i, s := range w.configured {
		wg.Go(func() { seen[i] = w.observeStore(reading, s) })
	}
	var members status.Observation
	wg.Go(func() { members = w.ObserveMembers(ctx) })
	var foreign status.ForeignStore
	wg.Go(func() { foreign = w.observeForeign(ctx) })
	wg.Wait()

	restore := w.observeRestore(ctx, seen)
	members.Restore = restore
	if members.Lost == nil && members.Revision > 0 && status.FindLost(&members, seen) != nil {
		// A backup is ahead of the members, which looks like data loss. However, the backup may have been taken after the
		// members responded. Ask the members again to be sure.
		members = w.ObserveMembers(ctx)
	}

	members.Stores = seen
	members.Restore = restore
	members.ForeignStore = foreign
	return members
}

// reserveTime returns a context that expires after five sixths of the time left in ctx. If a store hangs, the remaining
// time is still enough to plan a restore from the other stores.
func (w *Worker) reserveTime(ctx context.Context) (context.Context, context.CancelFunc) {
	ends, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, ends.Add(-ends.Sub(w.Now())/6))
}

// ObserveMembers is like [Worker.Observe], but compares the members with the cached state of the stores instead of
// reading them. It returns when ctx ends, even if the certificate files are on a hung mount.
func (w *Worker) ObserveMembers(ctx context.Context) status.Observation {
	if w.cluster.IsOffline() {
		return status.Observation{Observed: w.Now()}
	}

	restore := cmp.Or(w.restore.Load(), new(cachedRestore)).Restore
	var before []status.Store
	for _, s := range w.configured {
		store, all := s.cache.contents()
		for _, k := range all {
			store.Backups = append(store.Backups, k.Backup)
		}
		before = append(before, store)
	}

	seen, err := callOrAbandon(ctx, w.Log, 0, func() (status.Observation, error) { return w.readMemberStatus(ctx), nil })
	if err != nil {
		seen.Err, seen.Hint = err.Error(), fail.Hint(err)
	}

	seen.Keys = w.keys
	seen.EtcdDisks = w.observeEtcdDisks(ctx, seen.ID)
	if err := w.CheckIdentities(); err != nil {
		seen.KeyErr = err.Error()
	}

	if seen.Revision > 0 {
		seen.Restore = restore
		seen.Lost = status.FindLost(&seen, before)
	}
	if seen.Lost != nil {
		pulse, _ := w.readPulse(ctx) // the error can be ignored: etcdha recover also shows the restore point
		seen.Remedies.StoreEnd = pulse.End
	}
	return seen
}

func (w *Worker) observeStore(ctx context.Context, s *configuredStore) status.Store {
	seen, all, err := w.backups(ctx, s) // err is also reported in seen.Err
	var restorable []*cachedBackup
	var history []snapshot.Period
	for _, k := range all {
		seen.Backups = append(seen.Backups, k.Backup)
		if !k.Emergency && k.Rung > status.Failed {
			restorable = append(restorable, k)
			history = append(history, k.history)
		}
	}

	seen.Earlier = seen.EarlierLineages()
	for i := range seen.Earlier {
		seen.Earlier[i].Expires = w.cluster.KeepIn(s.config.Name).Lineages > 0
	}

	if err == nil {
		seen.Withheld = w.readNewest(ctx, s, seen.Latest(status.Listed), all)
		disk := w.observeStoreDisk(ctx, s)
		seen.Disk = disk.Disk
		seen.SharesDiskWith = disk.etcdDirs
		w.addLogSizes(ctx, s, seen.Earlier)
	}

	var logErr error
	if err == nil && slices.Contains(w.cluster.Capture, s.config.Name) {
		logErr = w.refreshLog(ctx, s, slices.DeleteFunc(restorable, func(k *cachedBackup) bool { return w.isFuture(k.Started) }))
	}
	if k := s.cache.log.Load(); k != nil {
		seen.Log = k.Log
		history = append(history, k.periods...)
	}
	if logErr != nil {
		seen.Log.Err = logErr.Error()
	}

	for _, p := range snapshot.Periods(history) {
		seen.History = append(seen.History, status.Period{Since: p.Since, Until: p.Until})
	}
	return seen
}

func (w *Worker) readMemberStatus(ctx context.Context) (seen status.Observation) {
	witnesses := w.newWitnessCall(ctx)
	defer witnesses.stop()

	o, err := w.observeWith(ctx, witnesses.start)
	seen.Remedies = w.remedies()
	work := w.unfinishedOnHost()
	if err != nil {
		seen.Err, seen.Hint = err.Error(), fail.Hint(err)
		seen.IsDown = etcdclient.Down(err)

		// Choose the hint. If a recovery has stopped etcd, the hint must not advise starting etcd manually.
		switch {
		case !seen.IsDown:
		case isRecovering(work):
			seen.Hint = awaitRecovery
		case !unfinished.OutageHint(work).IsZero():
			seen.Hint = unfinished.OutageHint(work)
		default:
			seen.Hint = advice.Lines(seen.Hint, seen.Remedies.Quorum())
			seen.EmptyDataDir = w.emptyDataDir()
		}

		seen.Certificates = w.certificates(nil)
		return seen
	}

	if commands := o.Commands(); commands.InPods() { // the configured endpoints may not show that
		seen.Remedies = w.remediesWith(commands)
	}

	seen.Observed = w.Now()
	seen.HasPlannedWork = o.HasPlannedWork() || isRecovering(work)
	observed.Members(o, w.localID(ctx), &seen)

	// If this host has left the cluster, report that fact. The stale endpoints are then only a consequence.
	stale := w.findDeparture(o)
	if len(stale) == 0 {
		stale, _ = w.staleFindings(ctx, o)
	}
	seen.Remedies.CutOff = w.findCutOff(ctx, o, witnesses)

	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()

	left := findUnfinished(append(work, unfinished.Observed(ctx, client, o)...))
	seen.Findings = observed.Findings(slices.Concat(findings(o, seen.Remedies), left, stale, w.findUnused(ctx, o)))
	seen.Certificates = w.certificates(o)
	seen.Daemons, seen.Failures = observed.Daemons(ctx, client, o, w.cluster.Name)
	seen.Unguarded = w.findUnguarded(ctx, o, seen.Daemons)
	seen.LacksKubeSystem = observed.LacksKubeSystem(ctx, client, o)
	return seen
}

// emptyDataDir returns the data directory of this host's member if it is known to hold no data, and otherwise "".
func (w *Worker) emptyDataDir() string {
	if !isOnHost(&w.cluster) {
		return ""
	}
	return host.EmptiedDataDir(etcdflags.OfHost("/"))
}

func (w *Worker) findUnused(ctx context.Context, o *membership.Observation) []membership.Finding {
	leader := o.Member(o.Leader)
	if leader == nil || leader.Status == nil {
		return nil
	}

	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()
	registry := apiserver.NewRegistry(client.Conn, []string{leader.Endpoint}, apiserver.DefaultEtcdPrefix)
	return controlplane.FindUnused(ctx, registry, o, host.FindAPIServer())
}

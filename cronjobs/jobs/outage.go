package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/restore/recovery/observe"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage"
)

// witnessWait is how long findCutOff waits for a sign that the cluster is still serving. In this time, a daemon on
// another host can write one file of the change log to a bucket. findCutOff waits only when it first sees an outage.
const witnessWait = 15 * time.Second

// findCutOff returns the names of the leaderless members if the rest of the cluster is still serving, and otherwise "".
// It uses the same evidence as etcdha recover: new writes to the stores, and the Kubernetes API.
func (w *Worker) findCutOff(ctx context.Context, o *membership.Observation, early *witnessCall) string {
	var names []string
	var revision int64
	unseen, voters := 0, 0
	for _, m := range o.Listed() {
		if m.Status != nil && m.Status.Leader == 0 {
			names = append(names, m.Label())
			revision = max(revision, m.Status.Revision)
		} else if !m.Learner {
			unseen++
		}
		if !m.Learner {
			voters++
		}
	}

	w.watchMu.Lock()
	defer w.watchMu.Unlock()

	if o.HasQuorum || len(names) == 0 || 2*unseen <= voters {
		w.watch = nil
		return ""
	}

	ctx, cancel := w.reserveTime(ctx)
	defer cancel()

	witnesses, isAsked := early.wait(ctx, o.ClusterID)
	if !isAsked {
		w.watch = cmp.Or(w.watch, w.newWatch(o.ClusterID, witnessWait))
		witnesses = w.watch.Ask(ctx)
	}

	if witnesses.Evidence(revision) == "" {
		return ""
	}
	return strings.Join(names, " and ")
}

// newWatch returns a watch for signs that a cluster is still serving.
func (w *Worker) newWatch(clusterID uint64, patience time.Duration) *observe.Watch {
	watch := &observe.Watch{Now: w.Now, Patience: patience, Read: func(ctx context.Context) (source.Pulse, error) {
		pulse, err := w.readPulse(ctx)
		if pulse.Cluster != fmt.Sprintf("%x", clusterID) {
			return source.Pulse{}, err
		}
		return pulse, nil
	}}
	if isOnHost(&w.cluster) {
		watch.Kubeconfig = host.AdminKubeconfig()
	}
	return watch
}

func isOnHost(c *config.Cluster) bool { return c.Local != "" || c.OfHost }

// readPulse searches the stores for the most recent sign that the cluster was running. It skips stores whose last read
// failed, because they may hang.
func (w *Worker) readPulse(ctx context.Context) (source.Pulse, error) {
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()

	return callOrAbandon(ctx, w.Log, 0, func() (source.Pulse, error) {
		stores := source.Stores{Log: w.Log}
		for _, s := range w.configured {
			if last, _ := s.cache.contents(); last.Err != "" {
				continue
			}
			if v, err := w.openStore(ctx, s); err == nil {
				stores.Open = append(stores.Open, source.Store{URL: v.name, Catalog: v.Catalog})
			}
		}

		if len(stores.Open) == 0 {
			return source.Pulse{}, storage.ErrUnavailable
		}
		return stores.Pulse(ctx)
	})
}

// awaitRecovery is the advice that replaces [installer.Recover] while a recovery is running.
var awaitRecovery = advice.Prose("wait for the recovery that is running")

// unfinishedOnHost returns the unfinished operations that are recorded on this host.
func (w *Worker) unfinishedOnHost() []unfinished.Work {
	if !isOnHost(&w.cluster) {
		return nil
	}
	return unfinished.OnHost(w.Now(), remote.IsLocked(w.Now()))
}

// findDeparture returns a finding if this host has left its cluster. It returns nil while a command has locked the
// host, because the command may be replacing the host's member.
func (w *Worker) findDeparture(o *membership.Observation) []membership.Finding {
	if !isOnHost(&w.cluster) || remote.IsLocked(w.Now()) {
		return nil
	}
	return host.FindDeparture(etcdflags.OfHost("/"), o)
}

func isRecovering(all []unfinished.Work) bool {
	return slices.ContainsFunc(all, func(w unfinished.Work) bool { return w.Code == finding.RecoveryUnfinished && w.IsRunning })
}

// findUnfinished returns findings for the unfinished operations that are no longer running.
func findUnfinished(all []unfinished.Work) []membership.Finding {
	found := unfinished.Findings(slices.DeleteFunc(all, func(w unfinished.Work) bool { return w.IsRunning })...)
	for i, f := range found {
		if a := host.FindAPIServer(); f.Code == finding.RecoveryUnfinished && a != nil && a.Path == host.StoppedAPIServer {
			found[i].Severity = membership.Critical
			found[i].Text = f.Text + ", and kube-apiserver is stopped"
		}
	}
	return found
}

// findings returns the findings of the members, with the remedies that apply to this cluster now.
func findings(o *membership.Observation, r status.Remedies) []membership.Finding {
	commands := hostSetup().CommandsFor(o.ClusterID).WithRecover(r.Recover)
	all := membership.Findings(o.WithCommands(commands))

	for i := range all {
		f := &all[i]
		switch {
		case r.CutOff != "" && f.Code == finding.QuorumLost:
			f.Text = r.Outage()
			f.Remedy = r.Quorum()
		case r.CutOff != "" && f.Code == finding.MemberDown:
			f.Remedy = advice.Prose(installer.CheckPeers)
		}
	}
	return all
}

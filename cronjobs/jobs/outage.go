package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/installer"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery/observe"
	"github.com/etcdha/etcdha/restore/source"
)

// pulseLasts is two intervals of a capture to a bucket. It ends before the alert about a cluster that has really stopped.
const pulseLasts = 20 * time.Second

// findCutOff returns the members that answer without a quorum, if the other members still write their changes to a store.
func (w *Worker) findCutOff(ctx context.Context, o *membership.Observation) string {
	if o.HasQuorum || len(w.cluster.Capture) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	pulse, err := within(ctx, w.Log, 0, func() (source.Pulse, error) { return w.readPulse(ctx) })
	if err != nil || pulse.Cluster != fmt.Sprintf("%x", o.ClusterID) || w.Now().Sub(pulse.Time).Abs() > pulseLasts {
		return ""
	}
	var names []string
	for _, m := range o.Listed() {
		switch {
		case m.Status == nil:
		case m.Status.Revision >= pulse.Revision:
			return ""
		default:
			names = append(names, m.Label())
		}
	}
	return strings.Join(names, " and ")
}

func (w *Worker) readPulse(ctx context.Context) (source.Pulse, error) {
	stores := source.Stores{Log: w.Log}
	for _, s := range w.shelves {
		if !slices.Contains(w.cluster.Capture, s.config.Name) {
			continue
		}
		v, err := w.vault(ctx, s)
		if err != nil {
			return source.Pulse{}, err
		}
		stores.Open = append(stores.Open, source.Store{URL: v.name, Catalog: v.Catalog})
	}
	return stores.Pulse(ctx)
}

// awaitRecovery takes the place of [installer.Recover].
const awaitRecovery = "wait for the recovery that is running"

// seeRecovery reports whether etcdha recover is changing this host. If one has stopped before its end, it returns a finding.
func (w *Worker) seeRecovery() (isRunning bool, unfinished []membership.Finding) {
	roster := observe.Roster(w.Now())
	switch {
	case roster == nil, w.cluster.Local == "" && !w.cluster.OfHost:
		return false, nil
	case remote.IsLocked():
		return true, nil
	}
	f := membership.Finding{Severity: membership.Warning, Code: "recovery-unfinished",
		Text: "a recovery has not finished", Remedy: "to continue, " + installer.Recover}
	if r := roster.Rollback; r != nil {
		f.Text, f.Remedy = "the rollback to "+r.At+" has not finished", f.Remedy+" --at "+r.At
	}
	if a := host.FindAPIServer(); a != nil && a.Path == host.StoppedAPIServer {
		f.Severity, f.Text = membership.Critical, f.Text+", and kube-apiserver is stopped"
	}
	return false, []membership.Finding{f}
}

// findings returns the findings of the members, with the remedies that apply to this cluster now.
func findings(o *membership.Observation, r status.Remedies) []membership.Finding {
	all, manager := membership.Findings(o), hostSetup().ManagerOf(o.ClusterID)
	for i := range all {
		f := &all[i]
		f.Remedy = manager.Remedy(f.Code, f.Remedy)
		switch {
		case r.CutOff != "" && f.Code == "quorum-lost":
			f.Text, f.Remedy = r.Outage(), r.Quorum()
		case r.CutOff != "" && f.Code == "member-down":
			f.Remedy = installer.CheckPeers
		case r.Recover != "":
			f.Remedy = strings.ReplaceAll(f.Remedy, installer.Recover, r.Recover)
		}
	}
	return all
}

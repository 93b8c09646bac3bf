package daemon

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/status"
)

// keptWitnesses limits how many witnesses (daemons that saw the problem) an alert records. Without a limit the list could keep
// growing, because a pod may get a new name at each start. One incident produces fewer witnesses than this limit.
const keptWitnesses = 16

// witness identifies a daemon that has seen an alert's problem in its own cluster. Several clusters can share one stored list
// of alerts: a cluster and its clone, or two clusters with the same name. An alert's witnesses show which of these clusters the
// alert is about.
type witness struct {
	Instance  string `json:"instance"`
	Machine   string `json:"machine"`   // a hash of the host's machine IDs
	Endpoints string `json:"endpoints"` // a hash of the configured endpoints
	Lineage   string `json:"lineage"`   // see [lineageOf]
}

// identity describes this daemon and its cluster, so that the daemon can recognize its own alerts.
type identity struct {
	witness
	lineages map[string]bool // every lineage that the cluster has had since this process started
}

// lineageOf returns the lineage of a cluster's newest trusted backup. A lineage identifies the cluster's history since its last
// restore. All daemons of the cluster agree on this value, even while etcd is down or empty.
//
// Before the first backup, lineageOf returns the etcd cluster ID. It returns "" if neither value identifies the cluster.
func lineageOf(c *status.Cluster) string {
	latest := c.Latest(status.Failed)
	isNew := c.Unsaved() && c.Lost == nil
	if latest != nil && !isNew {
		return latest.Lineage
	}

	// If a store has backups of another cluster with the same name, the cluster ID may be ambiguous: a cloned cluster has the
	// same ID as its original.
	if slices.ContainsFunc(c.Stores, hasNamesake) {
		return ""
	}
	return c.ID
}

// observe records the current lineage of the cluster. It forgets lineages that have turned out to belong to other clusters.
func (id *identity) observe(c *status.Cluster) {
	id.Lineage = lineageOf(c)
	if id.Lineage != "" {
		id.lineages[id.Lineage] = true
	}

	for _, s := range c.Stores {
		for _, other := range s.Namesakes {
			delete(id.lineages, other.Lineage)
		}
	}
}

// owns reports whether an alert is about the cluster of this daemon.
func (id *identity) owns(a *alert) bool {
	// A cloned host has the same instance name and, for a while, the same lineage as its original. Only the machine differs.
	isClone := func(w witness) bool { return w.Instance == id.Instance && w.Machine != id.Machine }
	isOurs := func(w witness) bool {
		isSelf := w.Instance == id.Instance && w.Endpoints == id.Endpoints
		return isSelf || id.lineages[w.Lineage]
	}
	return slices.ContainsFunc(a.Witnesses, isOurs) && !slices.ContainsFunc(a.Witnesses, isClone)
}

// inheritsAlert reports whether an alert is about an earlier cluster, which the current cluster has replaced. After a recovery,
// or on a replaced node, the daemon can find such an alert and does not recognize it as its own.
//
// The result can be wrong: a restored copy of a cluster that is still running also looks like a replacement at first. Before an
// inherited alert is ended, the original cluster's daemons therefore get time to confirm it.
func (v view) inheritsAlert(a *alert) bool {
	latest := v.Latest(status.Failed)
	if latest == nil || v.isDown() || !strings.HasPrefix(latest.Lineage, v.ID+"-") {
		return false
	}

	isPast := false
	for _, s := range v.Stores {
		if slices.ContainsFunc(s.Namesakes, func(n status.Namesake) bool { return a.isAbout(n.Lineage) }) {
			return false
		}
		isPast = isPast || slices.ContainsFunc(s.Backups, func(b status.Backup) bool { return a.isAbout(b.Lineage) })
	}
	return isPast
}

// isAbout reports whether the alert concerns the cluster with the given lineage. That is the case if a witness (a daemon that
// saw the problem) has recorded either this lineage or the cluster ID that forms its prefix.
func (a *alert) isAbout(lineage string) bool {
	id, _, _ := strings.Cut(lineage, "-")
	return slices.ContainsFunc(a.Witnesses, func(w witness) bool { return w.Lineage == lineage || w.Lineage == id })
}

// addWitness records in the alert that this daemon saw the problem, together with the cluster's current lineage. If the lineage
// has changed, as after a restore, the daemon's entries with the old lineage stay. Other daemons may know only the old lineage
// so far.
func (id *identity) addWitness(a *alert) {
	if id.Lineage == "" || slices.Contains(a.Witnesses, id.witness) {
		return
	}

	kept := a.Witnesses[max(0, len(a.Witnesses)+1-keptWitnesses):]
	a.Witnesses = append(slices.Clone(kept), id.witness)
	a.Version++
}

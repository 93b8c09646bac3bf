package daemon

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/status"
)

// keptWitnesses limits the number of witnesses in an alert. The limit is needed because a pod may get a new name at each
// start. The daemons of a cluster add fewer witnesses than this in one incident.
const keptWitnesses = 16

// witness identifies a daemon that has claimed an alert for its own cluster. A clone, or another cluster with the same
// name, may share the alert record. The witnesses show which of these clusters an alert is about.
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

// lineageOf returns the lineage of a cluster's newest trusted backup. All daemons of the cluster agree on this value, even
// while etcd is down or empty.
//
// Before the first backup, lineageOf returns the etcd cluster ID. It returns "" if neither value identifies the cluster.
func lineageOf(c *status.Cluster) string {
	latest := c.Latest(status.Failed)
	isNew := c.Unsaved() && c.Lost == nil
	if latest != nil && !isNew {
		return latest.Lineage
	}

	if slices.ContainsFunc(c.Stores, hasNamesake) { // a clone has the same cluster ID as its original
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

// inheritsAlert reports whether an alert is about an earlier cluster, which this cluster has replaced. That happens
// after a recovery or on a replaced node, where the daemon does not own the old alert.
//
// At first, a restored copy of a running cluster also looks like a replacement. The daemons of the original cluster
// therefore get time to confirm the alert.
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

// isAbout reports whether a witness of the alert has recorded the given lineage, or the cluster ID that the lineage starts
// with.
func (a *alert) isAbout(lineage string) bool {
	id, _, _ := strings.Cut(lineage, "-")
	return slices.ContainsFunc(a.Witnesses, func(w witness) bool { return w.Lineage == lineage || w.Lineage == id })
}

// addWitness adds this daemon to the witnesses of an alert. The daemon's earlier entries stay, because other daemons may not have
// seen the new lineage yet.
func (id *identity) addWitness(a *alert) {
	if id.Lineage == "" || slices.Contains(a.Witnesses, id.witness) {
		return
	}

	kept := a.Witnesses[max(0, len(a.Witnesses)+1-keptWitnesses):]
	a.Witnesses = append(slices.Clone(kept), id.witness)
	a.Version++
}

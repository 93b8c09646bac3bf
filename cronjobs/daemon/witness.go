package daemon

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/status"
)

// keptWitnesses is more than the daemons of a cluster add in one incident. Pods may get a new name at each start.
const keptWitnesses = 16

// witness is a daemon that counts an alert as one of its cluster. A clone, or another cluster with the same name, may share the record.
type witness struct {
	Instance  string `json:"instance"`
	Machine   string `json:"machine"`   // a hash
	Endpoints string `json:"endpoints"` // a hash
	Lineage   string `json:"lineage"`   // see [lineageOf]
}

// identity is this daemon as a witness.
type identity struct {
	witness
	lineages map[string]bool // all that the cluster has had since this process started
}

// lineageOf returns the lineage of the newest trusted backup of a cluster. All its daemons agree on that, also while etcd is down or
// empty. Before the first backup, it returns etcd's id of the cluster. It returns "" if neither identifies the cluster.
func lineageOf(c *status.Cluster) string {
	latest := c.Latest(status.Failed)
	if isNew := c.Unsaved() && c.Lost == nil; latest != nil && !isNew {
		return latest.Lineage
	}
	if slices.ContainsFunc(c.Stores, hasNamesake) { // a clone has the id of its original
		return ""
	}
	return c.ID
}

// see notes the lineage of the cluster, and forgets lineages that have turned out to be of other clusters.
func (id *identity) see(c *status.Cluster) {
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
	// A clone has the lineage of its original for a while.
	isTwin := func(w witness) bool { return w.Instance == id.Instance && w.Machine != id.Machine }
	isOurs := func(w witness) bool {
		isSelf := w.Instance == id.Instance && w.Endpoints == id.Endpoints
		return isSelf || id.lineages[w.Lineage]
	}
	return slices.ContainsFunc(a.Witnesses, isOurs) && !slices.ContainsFunc(a.Witnesses, isTwin)
}

// succeeds reports whether the cluster continues the cluster of an alert that this daemon does not own, as after a recovery or on a
// replaced node. A restored copy looks the same at first, so the daemons of the original get time to confirm the alert.
func (v view) succeeds(a *alert) bool {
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

// isAbout reports whether a witness has seen a lineage, or only the id of its cluster.
func (a *alert) isAbout(lineage string) bool {
	id, _, _ := strings.Cut(lineage, "-")
	return slices.ContainsFunc(a.Witnesses, func(w witness) bool { return w.Lineage == lineage || w.Lineage == id })
}

// sign adds this daemon to the witnesses of an alert. Its earlier entries stay, for daemons that have not seen a new lineage yet.
func (id *identity) sign(a *alert) {
	if id.Lineage == "" || slices.Contains(a.Witnesses, id.witness) {
		return
	}
	kept := a.Witnesses[max(0, len(a.Witnesses)+1-keptWitnesses):]
	a.Witnesses = append(slices.Clone(kept), id.witness)
	a.Version++
}

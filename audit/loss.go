package audit

import (
	"fmt"
)

// Loss describes what happens to the control plane if one host, or every host in a zone, fails.
type Loss struct {
	Of    string `json:"of"`    // the host or zone, such as "cp-1" or "zone a"
	Costs []Cost `json:"costs"` // one entry for each name in [Parts]
}

// Cost describes how a failure affects one part of the control plane.
type Cost struct {
	Part    string `json:"part"`
	Effect  Effect `json:"effect"`
	Seconds int    `json:"seconds,omitempty"` // longest time until the part works again
	Assumed bool   `json:"assumed,omitempty"` // true if Seconds assumes defaults, because the real settings are unknown
	Left    int    `json:"left,omitempty"`    // number of apiservers or voters that still work
	Total   int    `json:"total,omitempty"`
	Note    string `json:"note,omitempty"` // an explanation, if the effect is not obvious
}

// Effect is what happens to a part of the control plane when a host fails.
type Effect string

// The possible effects of a failure.
const (
	Stays         Effect = "stays"
	Pauses        Effect = "pauses" // some or all requests fail for a while
	Stops         Effect = "stops"  // the part is down until somebody repairs it
	EffectUnknown Effect = "unknown"
)

// Parts of a control plane, in the order in which they are shown.
const (
	PartAPI         = "API"
	PartEtcd        = "etcd"
	PartControllers = "controllers"
	PartScheduler   = "scheduler"
	PartBackups     = "backups"
)

// Parts returns the names of all parts of a control plane.
func Parts() []string {
	return []string{PartAPI, PartEtcd, PartControllers, PartScheduler, PartBackups}
}

// String returns a short form of the cost. For example, "26s 2/3" means a pause of 26 seconds, with 2 of 3 instances left.
func (c Cost) String() string {
	var text string
	switch c.Effect {
	case Stays:
		text = "ok"
	case Pauses:
		text = fmt.Sprintf("%ds", c.Seconds)
		if c.Assumed {
			text = "~" + text
		}
	case Stops:
		return "STOPS"
	default:
		return "?"
	}

	if c.Total > 0 {
		text += fmt.Sprintf(" %d/%d", c.Left, c.Total)
	}
	return text
}

// losses returns the effects of losing each host, and of losing each zone that has several hosts.
func (o *observation) losses() []Loss {
	var all []Loss
	zones := make(map[string][]string)
	for _, h := range o.hosts() {
		all = append(all, o.loss(h.name, []string{h.name}))
		if h.zone != "" {
			zones[h.zone] = append(zones[h.zone], h.name)
		}
	}

	for _, zone := range sortedKeys(zones) {
		if len(zones[zone]) > 1 {
			all = append(all, o.loss("zone "+zone, zones[zone]))
		}
	}

	return all
}

func (o *observation) loss(of string, hosts []string) Loss {
	f := &failure{observation: o, lost: hosts}
	f.findMembers()

	etcd := f.etcdCost()
	f.etcdStopped = etcd.Effect == Stops
	f.uncertain = etcd.Effect == EffectUnknown || o.mayBeBalancer() && f.isLost(o.servers[0].host())
	f.pause, f.assumed = f.storagePause(etcd)

	return Loss{Of: of, Costs: []Cost{
		f.apiCost(), etcd, f.electedCost(PartControllers, controllerName), f.electedCost(PartScheduler, schedulerName), f.backupCost(),
	}}
}

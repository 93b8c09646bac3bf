package audit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/membership"
)

// Topology describes where the parts of a control plane run, how they are, and what the failure of each host costs. A part
// that could not be observed is [Unknown], and never looks sound.
type Topology struct {
	Summary  string    `json:"summary"`            // in one line
	Quorum   string    `json:"quorum,omitempty"`   // which failures etcd survives now; "": not known
	Endpoint *Endpoint `json:"endpoint,omitempty"` // the address for all clients; nil: none is known
	Zones    []Zone    `json:"zones"`
	Losses   []Loss    `json:"losses"`
	Needs    []string  `json:"needs,omitempty"` // what it takes to see the unknown parts
}

// Zone has the hosts in a zone.
type Zone struct {
	Name    string `json:"name,omitempty"`    // "" for hosts without one
	Outside bool   `json:"outside,omitempty"` // the hosts are no nodes of the cluster, or no node lists their addresses
	Hosts   []Host `json:"hosts"`
}

// Title returns the heading of a zone in a picture.
func (t *Topology) Title(z Zone) string {
	switch {
	case z.Outside:
		return "other hosts"
	case z.Name != "":
		return "zone " + z.Name
	case slices.ContainsFunc(t.Zones, func(other Zone) bool { return other.Name != "" }):
		return "no zone"
	}
	return "control plane"
}

// Host is a control-plane node, or another host with a part of the control plane.
type Host struct {
	Name   string    `json:"name"`
	State  State     `json:"state"` // of the node
	Reason string    `json:"reason,omitempty"`
	Parts  []Process `json:"parts"`
}

// Process is a part of the control plane on a host.
type Process struct {
	Part   string `json:"part"`             // [PartAPI], [PartEtcd], [PartControllers] or [PartScheduler]
	Member string `json:"member,omitempty"` // name of the etcd member
	State  State  `json:"state"`
	Role   Role   `json:"role,omitempty"`
	Behind bool   `json:"behind,omitempty"` // an apiserver that answered at the common address
	Reason string `json:"reason,omitempty"` // why it is not up
}

// Endpoint is the address that all clients are told to use.
type Endpoint struct {
	Address string `json:"address"` // host:port
	State   State  `json:"state"`
	Reason  string `json:"reason,omitempty"`
	Host    string `json:"host,omitempty"` // the only one that has the address, if it is that of a host
	Servers int    `json:"servers"`        // apiservers that answered there
}

// Note says in one line what was seen at the address.
func (e *Endpoint) Note() string {
	switch {
	case e.Host != "":
		return "points only to " + e.Host
	case e.State == Unknown:
		return "not known: needs " + e.Reason
	case e.State != Up:
		return strings.ToUpper(string(e.State)) + ": " + e.Reason
	case e.Servers == 1:
		return "1 apiserver answers there"
	}
	return fmt.Sprintf("%d apiservers answer there", e.Servers)
}

// State is how a part was seen.
type State string

// States.
const (
	Up       State = "up"
	Degraded State = "degraded" // it runs, and does not do all of its work
	Down     State = "down"
	Unknown  State = "unknown"
)

// Role is the role of a process among those of its kind.
type Role string

// Roles.
const (
	Leader  Role = "leader"  // of etcd, or holder of the lease
	Learner Role = "learner" // of etcd
	Standby Role = "standby" // it would take over the lease
)

// Survey observes a control plane as [Run] does, and judges nothing.
func Survey(ctx context.Context, o Options) (*Topology, error) {
	seen, err := look(ctx, o)
	if err != nil {
		return nil, err
	}
	return seen.topology(), nil
}

func (o *observation) topology() *Topology {
	t := &Topology{Summary: o.summary(), Endpoint: o.commonEndpoint(), Zones: []Zone{}, Losses: o.losses()}
	if o.etcd != nil {
		t.Quorum = o.etcd.Summary()
	}
	for _, p := range o.hosts() {
		outside := p.node == nil && len(o.nodes) > 0
		i := slices.IndexFunc(t.Zones, func(z Zone) bool { return z.Name == p.zone && z.Outside == outside })
		if i < 0 {
			i = len(t.Zones)
			t.Zones = append(t.Zones, Zone{Name: p.zone, Outside: outside})
		}
		t.Zones[i].Hosts = append(t.Zones[i].Hosts, o.host(p))
	}
	slices.SortStableFunc(t.Zones, func(a, b Zone) int { return cmp.Or(order(a)-order(b), cmp.Compare(a.Name, b.Name)) })
	if o.distant() && len(o.servers) > 0 {
		t.Needs = append(t.Needs, direct)
	}
	for _, p := range []part{kubernetes, etcdMembers, backups, pods} {
		if need, ok := o.missing[p]; ok {
			t.Needs = append(t.Needs, need)
		}
	}
	return t
}

// order sorts zones: first those with a name, last the hosts outside of the cluster.
func order(z Zone) int {
	switch {
	case z.Outside:
		return 2
	case z.Name == "":
		return 1
	}
	return 0
}

func (o *observation) host(p place) Host {
	h := Host{Name: p.name, State: Unknown, Parts: []Process{}}
	if p.node != nil {
		h.State = Up
		if !p.node.ready {
			h.State, h.Reason = Down, p.node.reason
		}
	}
	h.Parts = append(h.Parts, o.serversOn(p)...)
	h.Parts = append(h.Parts, o.membersOn(p)...)
	if p.controlPlane {
		h.Parts = append(h.Parts, o.electedOn(PartControllers, controllerName, p)...)
		h.Parts = append(h.Parts, o.electedOn(PartScheduler, schedulerName, p)...)
	}
	return h
}

func (o *observation) serversOn(p place) []Process {
	for _, s := range o.servers {
		if s.place() != p.name {
			continue
		}
		seen := Process{Part: PartAPI, State: Up}
		switch {
		case s.err != nil && o.distant():
			seen.State = Unknown // see Needs
		case s.err != nil:
			seen.State, seen.Reason = Down, s.err.Error()
		}
		seen.Behind = o.endpoint != nil && s.cert != nil && slices.ContainsFunc(o.endpoint.certs, s.cert.Equal)
		return []Process{seen}
	}
	switch {
	case !p.controlPlane:
		return nil
	case o.missing[kubernetes] != "" && o.sees(p.name) && o.componentOn(p.name, apiserverName) == nil:
		return nil
	case o.missing[kubernetes] != "":
		return []Process{{Part: PartAPI, State: Unknown}}
	case o.serves(""):
		return []Process{{Part: PartAPI, State: Unknown, Reason: "its apiserver's address is unknown"}}
	}
	return []Process{{Part: PartAPI, State: Down, Reason: "not listed in the Service default/kubernetes"}}
}

func (o *observation) membersOn(p place) (found []Process) {
	if o.etcd == nil {
		if p.controlPlane && (o.componentOn(p.name, etcdName) != nil || !o.sees(p.name)) {
			return []Process{{Part: PartEtcd, State: Unknown}}
		}
		return nil
	}
	for i := range o.etcd.Members {
		m := &o.etcd.Members[i]
		if o.placeOf(m) != p.name {
			continue
		}
		seen := Process{Part: PartEtcd, Member: m.Label(), State: memberState(o.etcd.Health(m))}
		switch {
		case seen.State == Down && m.Err != nil:
			seen.Reason = m.Err.Error()
		case seen.State != Up:
			seen.Reason = string(o.etcd.Health(m))
		}
		switch {
		case m.ID == o.etcd.Leader:
			seen.Role = Leader
		case m.Learner:
			seen.Role = Learner
		}
		found = append(found, seen)
	}
	return found
}

func memberState(h membership.Health) State {
	switch h {
	case membership.Healthy, membership.Connected:
		return Up
	case membership.Down, membership.NeverStarted:
		return Down
	case membership.WrongMember, membership.LeaderUnreachable, membership.LeaderUnseen: // its own state is not seen from here
		return Unknown
	}
	return Degraded
}

// electedOn returns the instance of an elected component on a node: at most one.
func (o *observation) electedOn(part, name string, p place) []Process {
	seen := Process{Part: part, State: Unknown}
	c, l := o.componentOn(p.name, name), o.lease(name)
	switch {
	case c != nil:
		seen.State = c.state
	case o.sees(p.name) && (l == nil || l.holder != p.name):
		return nil
	}
	if l == nil {
		return []Process{seen}
	}
	age := o.at.Sub(l.renewed)
	switch holds := l.holder == p.name; {
	case holds && age <= o.longestTakeover(l):
		seen.State, seen.Role = Up, Leader
	case holds:
		seen.State, seen.Role, seen.Reason = Down, Leader, "it has not renewed its lease for "+status.Age(age)
	case seen.State == Up && o.alone(c):
		seen.Role = Leader
	case seen.State == Up:
		seen.Role = Standby
	}
	return []Process{seen}
}

// commonEndpoint describes the address for all clients, or returns nil if none is known.
func (o *observation) commonEndpoint() *Endpoint {
	e := o.endpoint
	switch {
	case o.silent != nil: // it may be that of one apiserver, but nobody can say now
		return &Endpoint{Address: serverOf(o.silent.server), State: Down, Reason: o.silent.err.Error()}
	case e == nil:
		return nil
	}
	seen := &Endpoint{Address: e.address, State: Up, Host: o.endpointHost(), Servers: e.servers}
	switch {
	case e.servers == 0 && o.distant():
		seen.State, seen.Reason = Unknown, direct
	case e.servers == 0:
		seen.State = Down
	case e.unhealthy > 0:
		seen.State, seen.Reason = Degraded, fmt.Sprintf("%d of %d connections failed or reached an apiserver that is not ready", e.unhealthy, e.dialed)
	}
	if e.servers == 0 && e.err != nil && seen.Reason == "" {
		seen.Reason = e.err.Error()
	}
	return seen
}

package audit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
)

// Topology describes where the parts of a control plane run, their state, and what happens if each host fails. A part
// that could not be observed is [Unknown], and is never shown as healthy.
type Topology struct {
	Summary  string    `json:"summary"`            // a one-line description of the control plane
	Quorum   string    `json:"quorum,omitempty"`   // which failures etcd can survive now; "" if unknown
	Endpoint *Endpoint `json:"endpoint,omitempty"` // the shared API address; nil if unknown
	Zones    []Zone    `json:"zones"`
	Losses   []Loss    `json:"losses"`
	Needs    []string  `json:"needs,omitempty"` // what the user must provide to observe the unknown parts
}

// Zone is a group of hosts in the same availability zone.
type Zone struct {
	Name    string `json:"name,omitempty"`    // "" for hosts without a zone
	Outside bool   `json:"outside,omitempty"` // true if the hosts match no Kubernetes node
	Hosts   []Host `json:"hosts"`
}

// Title returns the heading under which a zone is displayed.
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
	State  State     `json:"state"` // state of the Kubernetes node
	Reason string    `json:"reason,omitempty"`
	Parts  []Process `json:"parts"`
}

// Process is an instance of a control-plane component on a host.
type Process struct {
	Part   string `json:"part"`             // [PartAPI], [PartEtcd], [PartControllers] or [PartScheduler]
	Member string `json:"member,omitempty"` // name of the etcd member
	State  State  `json:"state"`
	Role   Role   `json:"role,omitempty"`
	Behind bool   `json:"behind,omitempty"` // true if this apiserver responded at the shared API address
	Reason string `json:"reason,omitempty"` // why the process is not up
}

// Endpoint is the shared API address that all clients should use.
type Endpoint struct {
	Address string `json:"address"` // host:port
	State   State  `json:"state"`
	Reason  string `json:"reason,omitempty"`
	Host    string `json:"host,omitempty"` // set if the address points to a single host
	Servers int    `json:"servers"`        // number of apiservers that responded at the address
}

// Note returns a one-line description of the endpoint's state.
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

// State is the observed health of a host, process or endpoint.
type State string

// The possible states.
const (
	Up       State = "up"
	Degraded State = "degraded" // running, but not fully working
	Down     State = "down"
	Unknown  State = "unknown"
)

// Role is the role of a process in etcd or in a leader election.
type Role string

// The possible roles.
const (
	Leader  Role = "leader"  // the etcd leader, or the holder of a lease
	Learner Role = "learner" // an etcd member that does not vote
	Standby Role = "standby" // an instance that is ready to take over the lease
)

// Survey observes a control plane as [Run] does, and returns its topology. It runs no checks.
func Survey(ctx context.Context, o Options) (*Topology, error) {
	seen, err := observeWithTimeout(ctx, o)
	if err != nil {
		return nil, err
	}
	return seen.topology(), nil
}

func (o *observation) topology() *Topology {
	t := &Topology{Summary: o.summary(), Endpoint: o.describeEndpoint(), Zones: []Zone{}, Losses: o.losses()}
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
	slices.SortStableFunc(t.Zones, func(a, b Zone) int { return cmp.Or(zoneRank(a)-zoneRank(b), cmp.Compare(a.Name, b.Name)) })

	if o.noDirectAccess() && len(o.servers) > 0 {
		t.Needs = append(t.Needs, directConnection)
	}
	for _, p := range []part{kubernetes, etcdMembers, backups, pods} {
		if need, ok := o.missing[p]; ok {
			t.Needs = append(t.Needs, need)
		}
	}

	return t
}

// zoneRank returns the sort key of a zone. Named zones come first, and hosts outside the cluster come last.
func zoneRank(z Zone) int {
	switch {
	case z.Outside:
		return 2
	case z.Name == "":
		return 1
	}
	return 0
}

func (o *observation) host(p hostInfo) Host {
	h := Host{Name: p.name, State: Unknown, Parts: []Process{}}
	if p.node != nil {
		h.State = Up
		if !p.node.ready {
			h.State = Down
			h.Reason = p.node.reason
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

func (o *observation) serversOn(p hostInfo) []Process {
	for _, s := range o.servers {
		if s.host() != p.name {
			continue
		}

		seen := Process{Part: PartAPI, State: Up}
		switch {
		case s.err != nil && o.noDirectAccess():
			seen.State = Unknown // Topology.Needs gives the reason
		case s.err != nil:
			seen.State = Down
			seen.Reason = s.err.Error()
		}
		seen.Behind = o.endpoint != nil && s.cert != nil && slices.ContainsFunc(o.endpoint.certs, s.cert.Equal)
		return []Process{seen}
	}

	// No apiserver is listed for this host.
	switch {
	case !p.controlPlane:
		return nil
	case o.missing[kubernetes] != "" && o.knowsComponents(p.name) && o.componentOn(p.name, apiserverName) == nil:
		return nil
	case o.missing[kubernetes] != "":
		return []Process{{Part: PartAPI, State: Unknown}}
	case o.hasServer(""):
		return []Process{{Part: PartAPI, State: Unknown, Reason: "its apiserver's address is unknown"}}
	}
	return []Process{{Part: PartAPI, State: Down, Reason: "not listed in the Service default/kubernetes"}}
}

func (o *observation) membersOn(p hostInfo) (found []Process) {
	if o.etcd == nil {
		if p.controlPlane && (o.componentOn(p.name, etcdName) != nil || !o.knowsComponents(p.name)) {
			return []Process{{Part: PartEtcd, State: Unknown}}
		}
		return nil
	}

	for i := range o.etcd.Members {
		m := &o.etcd.Members[i]
		if o.hostOf(m) != p.name {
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
	case membership.WrongMember, membership.LeaderUnreachable, membership.LeaderUnseen: // this host cannot see the member's state
		return Unknown
	}
	return Degraded
}

// electedOn returns the instance of the controller manager or the scheduler on a host. The result has at most one element.
func (o *observation) electedOn(part, name string, p hostInfo) []Process {
	seen := Process{Part: part, State: Unknown}
	c := o.componentOn(p.name, name)
	l := o.lease(name)
	switch {
	case c != nil:
		seen.State = c.state
	case o.knowsComponents(p.name) && (l == nil || l.holder != p.name):
		return nil
	}
	if l == nil {
		return []Process{seen}
	}

	age := o.at.Sub(l.renewed)
	switch holds := l.holder == p.name; {
	case holds && age <= o.longestTakeover(l):
		seen.State = Up
		seen.Role = Leader
	case holds:
		seen.State = Down
		seen.Role = Leader
		seen.Reason = "it has not renewed its lease for " + status.Age(age)
	case seen.State == Up && o.leadsAlone(c):
		seen.Role = Leader
	case seen.State == Up:
		seen.Role = Standby
	}
	return []Process{seen}
}

// describeEndpoint describes the shared API address, or returns nil if none is known.
func (o *observation) describeEndpoint() *Endpoint {
	e := o.endpoint
	switch {
	// While the API is down, show the kubeconfig's address, even though it may belong to a single apiserver.
	case o.apiErr != nil:
		return &Endpoint{Address: serverOf(o.apiErr.server), State: Down, Reason: o.apiErr.err.Error()}
	case e == nil:
		return nil
	}

	seen := &Endpoint{Address: e.address, State: Up, Host: o.endpointHost(), Servers: e.servers}
	switch {
	case e.servers == 0 && o.noDirectAccess():
		seen.State = Unknown
		seen.Reason = directConnection
	case e.servers == 0:
		seen.State = Down
	case e.unhealthy > 0:
		seen.State = Degraded
		seen.Reason = fmt.Sprintf("%d of %d connections failed or reached an apiserver that is not ready", e.unhealthy, e.dialed)
	}

	if e.servers == 0 && e.err != nil && seen.Reason == "" {
		seen.Reason = e.err.Error()
	}
	return seen
}

package membership

import (
	"fmt"

	"github.com/etcdha/etcdha/membership/quorum"
)

// EventStart is the event that asks for the etcd of a new member to be started. All other events are named after the
// step that took effect.
const EventStart = "start"

// Event describes a step of a membership change. The operator's own automation receives it as JSON. If the change is
// resumed after a crash and the new member is not running, the event [EventStart] is sent again.
type Event struct {
	Step      string      `json:"step"`      // add, start, promote, remove, update or move-leader
	ClusterID string      `json:"clusterID"` // hexadecimal
	Member    EventMember `json:"member"`

	// Start has the settings for the etcd to start. It is set only for EventStart.
	Start *EventStarted `json:"start,omitempty"`
}

// EventMember is the member that an event concerns.
type EventMember struct {
	Name     string   `json:"name"`
	ID       string   `json:"id"` // hexadecimal
	PeerURLs []string `json:"peerURLs"`
	Zone     string   `json:"zone,omitempty"`
}

// EventStarted holds the settings with which a new member's etcd must be started.
type EventStarted struct {
	InitialCluster string            `json:"initialCluster"`
	Environment    map[string]string `json:"environment"` // etcd's environment variables, such as ETCD_NAME
	Version        string            `json:"version"`     // the leader's etcd version

	// Flags are the non-default settings of the other members that the new member also needs.
	Flags []string `json:"flags,omitempty"`
}

func newEvent(step string, s Step, o *Observation) Event {
	event := Event{Step: step, ClusterID: fmt.Sprintf("%x", o.ClusterID)}

	if s.Kind == quorum.AddLearner {
		s.ID = o.idOf(Step{PeerURLs: s.PeerURLs})
	}
	event.Member = EventMember{Name: s.Name, ID: s.ID.String(), PeerURLs: s.PeerURLs}
	if m := o.member(s.ID); m != nil {
		event.Member.Zone = m.Zone
	}

	if step == EventStart {
		n := NewMember(o, s.ID, s.Name)
		event.Start = &EventStarted{n.InitialCluster, make(map[string]string), n.Version, n.Flags}
		for _, v := range n.environment() {
			event.Start.Environment[v.name] = v.value
		}
	}

	return event
}

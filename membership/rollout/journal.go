package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A journal has what the cluster forgets: the host of a removed member, and an apiserver that is restarting.
type journal struct {
	ClusterID  uint64       `json:"clusterID,string"` // a restore brings the journal of another cluster
	Arrivals   []*arrival   `json:"arrivals"`
	Departures []*departure `json:"departures"`
	Apiservers []string     `json:"apiservers"` // their addresses
}

// A place is a member and its host.
type place struct {
	Name        string   `json:"name"`
	PeerURLs    []string `json:"peerURLs"`
	Destination string   `json:"ssh,omitempty"`
	IsNode      bool     `json:"controlPlane,omitempty"`

	host *machine // nil: it cannot be reached
	err  error    // why not
}

func (p *place) address() string { return append(etcdclient.Hosts(p.PeerURLs...), "")[0] }

// An arrival is a new member.
type arrival struct {
	place
	isPending bool // its etcd does not run yet
	member    provision.Member
	needs     provision.Needs
	signers   map[string]*machine // by the file of the certificate
}

// A departure is a member that is removed.
type departure struct {
	place
	ID         quorum.ID `json:"id"`
	ClientURLs []string  `json:"clientURLs"`
	IsGone     bool      `json:"gone,omitempty"` // the user has given up its host
}

func (d *departure) names() []string { return []string{d.Name, d.ID.String(), d.address()} }

// withEtcd makes a request to the leader.
func (r *Rollout) withEtcd(ctx context.Context, request func(context.Context, clientv3.KV) error) error {
	leader := r.seen.Member(r.seen.Leader)
	if leader == nil {
		return errors.New("etcd has no leader")
	}
	client, err := r.Etcd.Dial(leader.Endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*membership.AnswerTimeout)
	defer cancel()
	if err := request(ctx, client); err != nil {
		return fmt.Errorf("key %s: %w", controlplane.RolloutKey, etcdclient.Explain(leader.Endpoint, err))
	}
	return nil
}

func (r *Rollout) readJournal(ctx context.Context) error {
	if r.seen.Alarmed(membership.Corrupt) { // etcd refuses reads, too
		return nil
	}
	return r.withEtcd(ctx, func(ctx context.Context, kv clientv3.KV) error {
		found, err := kv.Get(ctx, controlplane.RolloutKey)
		if err == nil && len(found.Kvs) > 0 {
			err = json.Unmarshal(found.Kvs[0].Value, &r.journal)
		}
		if r.journal.ClusterID != r.seen.ClusterID {
			r.journal = journal{ClusterID: r.seen.ClusterID}
		}
		r.distrustJournal()
		return err
	})
}

// distrustJournal keeps only the arrivals that are members, at their own addresses. Any client of etcd can write the journal, and
// the host of an arrival gets the secrets of the service.
func (r *Rollout) distrustJournal() {
	j := &r.journal
	j.Departures = slices.DeleteFunc(j.Departures, func(d *departure) bool { return d == nil })
	j.Arrivals = slices.DeleteFunc(j.Arrivals, func(a *arrival) bool {
		if a == nil {
			return true
		}
		m := r.memberAt(a.PeerURLs)
		return m == nil || !slices.Equal(slices.Sorted(slices.Values(a.PeerURLs)), slices.Sorted(slices.Values(m.PeerURLs)))
	})
	for _, a := range j.Arrivals {
		a.Name = cmp.Or(r.memberAt(a.PeerURLs).Name, a.Name)
		if d := remote.ParseDestination(a.Destination); d.Host != a.Name && d.Host != a.address() {
			a.Destination = "" // the repeated line has it
		}
	}
}

// writeJournal deletes an empty journal. During an alarm, etcd takes no writes, and the change may be what ends the alarm.
func (r *Rollout) writeJournal(ctx context.Context) error {
	data, err := json.Marshal(r.journal)
	if err != nil || len(r.seen.Alarms) > 0 {
		return err
	}
	return r.withEtcd(ctx, func(ctx context.Context, kv clientv3.KV) (err error) {
		if r.IsUnfinished() {
			_, err = kv.Put(ctx, controlplane.RolloutKey, string(data))
		} else {
			_, err = kv.Delete(ctx, controlplane.RolloutKey)
		}
		return err
	})
}

// merge keeps the entries whose steps were taken, and adds the members of a plan.
func (r *Rollout) merge(plan []membership.Planned) {
	j := &r.journal
	j.Departures = slices.DeleteFunc(j.Departures, func(d *departure) bool { return r.seen.Member(d.ID) != nil })
	j.Arrivals = slices.DeleteFunc(j.Arrivals, func(a *arrival) bool {
		m := r.memberAt(a.PeerURLs)
		return m == nil || m.Learner && m.Status == nil
	})
	for _, p := range plan {
		s := p.Step
		at := place{Name: s.Name, PeerURLs: s.PeerURLs, Destination: r.typed[s.Name], IsNode: r.WholeNodes}
		isThere := func(a *arrival) bool { return slices.Equal(a.PeerURLs, s.PeerURLs) }
		switch m := r.seen.Member(s.ID); {
		case s.Kind == quorum.Remove && m != nil:
			j.Departures = append(j.Departures, &departure{place: at, ID: s.ID, ClientURLs: m.ClientURLs})
			j.Arrivals = slices.DeleteFunc(j.Arrivals, isThere)
		case slices.Contains([]quorum.Kind{quorum.AddLearner, quorum.Heal, quorum.Promote}, s.Kind) && !slices.ContainsFunc(j.Arrivals, isThere):
			j.Arrivals = append(j.Arrivals, &arrival{place: at, isPending: m == nil || m.Status == nil})
		}
	}
}

func (r *Rollout) memberAt(peerURLs []string) *membership.Member {
	for _, m := range r.seen.Listed() {
		if slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(peerURLs, url) }) {
			return m
		}
	}
	return nil
}

// departureFrom returns the member that leaves a host, or nil.
func (r *Rollout) departureFrom(h *machine) *departure {
	for _, d := range r.journal.Departures {
		if d.host == h {
			return d
		}
	}
	return nil
}

// arrivalAt returns the member that comes to a host, or nil.
func (r *Rollout) arrivalAt(h *machine) *arrival {
	for _, a := range r.journal.Arrivals {
		if a.host == h {
			return a
		}
	}
	return nil
}

func (r *Rollout) leaves(id quorum.ID) bool {
	return slices.ContainsFunc(r.journal.Departures, func(d *departure) bool { return d.ID == id })
}

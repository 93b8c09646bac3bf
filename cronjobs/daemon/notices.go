package daemon

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/status"
)

// newNotice returns an alert that records that a notice (a one-time event) was sent. A notice has no recovery, so the alert is
// never open. The alert's ID is a hash of the content argument, so that the next active daemon recognizes the notice and does
// not send it again.
func newNotice(content string, e notify.Event) alert {
	return alert{ID: digest(content), Since: e.Time, Event: e}
}

// hasNamesake reports whether a store holds backups of another cluster with the same name.
func hasNamesake(s status.Store) bool { return len(s.Namesakes) > 0 }

// notices returns the notices among the reported events of this cluster. It adds a notice if this host has left the cluster,
// and another if a store holds backups of a different cluster with the same name.
func (v view) notices(reported []notify.Event) (all []alert) {
	for _, e := range reported {
		if e.Kind == notify.Notice && e.Cluster == v.Name {
			all = append(all, newNotice(e.Text, e))
		}
	}

	if f := v.Departure(); f != nil {
		all = append(all, newNotice(v.ID+" "+v.instance+" "+f.Text, notify.Event{
			Kind: notify.Notice, Subject: notify.Member, Time: v.now, Cluster: v.Name, Instance: v.instance, Hint: f.Remedy,
			Text: v.Name + ": " + f.Text,
		}))
	}

	i := slices.IndexFunc(v.Stores, hasNamesake)
	if i < 0 || !v.Here {
		return all
	}
	s := &v.Stores[i]
	latest := s.Latest(status.Failed)
	other := s.Namesakes[0]
	if latest == nil { // this cluster has no backup in the store yet
		return all
	}
	return append(all, newNotice(latest.Lineage+" "+other.Lineage, notify.Event{
		Kind: notify.Notice, Subject: notify.Backups, Time: v.now, Cluster: v.Name, Instance: v.instance, Hint: other.Hint(),
		Text: fmt.Sprintf("%s: %s (seen on %s)", v.Name, s.NamesakeText(other), v.instance),
	}))
}

// announce sends a notice (a one-time event), unless the stored alerts show that it was already sent. For a notice that was
// already sent, it renews the stored timestamp once per remindAfter. The stored entry therefore does not expire while the
// notice is still true.
func (d *decision) announce(notice alert) {
	i := slices.IndexFunc(d.next, func(a alert) bool { return a.ID == notice.ID })
	if i < 0 {
		notice.Witnesses = []witness{d.self.witness}
		d.next = append(d.next, notice)
		d.events = append(d.events, notice.Event)
		return
	}

	a := &d.next[i]
	if notice.Event.Time.Sub(a.Event.Time) >= remindAfter {
		a.Event.Time = notice.Event.Time
		a.Version++
	}
}

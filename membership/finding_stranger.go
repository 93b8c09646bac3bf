package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/finding"
)

// torn reports whether servers answer that have other data than this cluster. Any of them may have the right data, so
// nothing else is suggested before that is known.
func (o *Observation) torn() bool { return o.Conflict != "" || len(o.Foreign)+len(o.forked) > 0 }

// HasDiverged reports whether a member that has caught up with the leader lacks a revision that another member had reached before.
// Such members have different data. Writes during the observation can hide a small difference; [AgreeHash] compares the content.
func (o *Observation) HasDiverged() bool { return len(o.forked) > 0 }

// Revision returns the revision of the leader. It is 0 if that is not known, without a quorum, and if members have
// different data.
func (o *Observation) Revision() int64 {
	if m := o.Member(o.Leader); m != nil && m.Status != nil && o.HasQuorum && !o.torn() {
		return m.Status.Revision
	}
	return 0
}

func (o *Observation) stopThere() string { return "on its host: " + o.commands.Stop() }

// findStrangers looks for answers of other clusters and of removed members.
func findStrangers(o *Observation) []Finding {
	found := slices.Clone(o.forked)
	if o.Conflict != "" {
		f := Finding{Severity: Critical, Code: finding.TwoClusters, Text: o.Conflict,
			Remedy: "stop the etcd that was started with its old flags on an empty disk, and replace that member\n" + o.stopThere()}
		if m := o.find(isStranger); m != nil {
			f.Member, f.Remedy = m.Label(), o.stopFounder(m)
		} else if o.isSplit {
			f.Remedy = splitRemedy
		}
		found = append(found, f)
	}
	for i, f := range o.Foreign {
		if !slices.ContainsFunc(o.Foreign[:i], func(other Foreign) bool { return other.ClusterID == f.ClusterID }) {
			found = append(found, o.otherCluster(f))
		}
	}
	for i := range o.Members {
		if m := &o.Members[i]; m.Ghost && o.HasQuorum && !o.torn() {
			found = append(found, Finding{Severity: Warning, Code: finding.Ghost, Member: m.Label(),
				Text:   fmt.Sprintf("%s is still running at %s, but is no longer a member", m.Label(), m.Endpoint),
				Remedy: "stop its etcd, and remove its URL from your clients' endpoint lists\n" + o.stopThere()})
		}
	}
	return found
}

// otherCluster describes another cluster. If it answers in place of a member, and is behind this one, that member has bootstrapped it.
func (o *Observation) otherCluster(f Foreign) Finding {
	newest := o.newest()
	found := Finding{Severity: Critical, Code: finding.OtherCluster,
		Text: fmt.Sprintf("%s belongs to another cluster, %x, with revision %d in raft term %d. This cluster is %x", f.Endpoint,
			f.ClusterID, f.Revision, f.RaftTerm, o.ClusterID),
		Remedy: "pass the endpoints of only one cluster. If an etcd with old flags and an empty disk bootstrapped the other cluster, " +
			"stop that etcd. To count the other cluster's keys: etcdctl get / --prefix --count-only -w fields --endpoints=" + f.Endpoint}
	if newest == nil {
		return found
	}
	found.Text += fmt.Sprintf(", with revision %d in raft term %d", newest.Revision, newest.RaftTerm)
	m := o.find(func(m *Member) bool {
		stranger, is := errors.AsType[*strangerError](m.Err)
		return is && stranger.endpoint == f.Endpoint
	})
	if m != nil && f.Revision < newest.Revision {
		found.Member, found.Remedy = m.Label(), o.stopFounder(m)
		found.Text = m.Label() + " has bootstrapped a cluster of its own: " + found.Text
	}
	return found
}

// stopFounder returns how to end the cluster that a member has bootstrapped.
func (o *Observation) stopFounder(m *Member) string {
	remedy := fmt.Sprintf("stop etcd on %s, and every kube-apiserver that uses it\n%s", m.Label(), o.stopThere())
	if o.HasQuorum {
		remedy += "\nset its data aside there: etcdha host set-aside" // --ssh refuses a host with the data of another cluster
		remedy += "\nthen, on the host of another member:\n" + o.Layout().Rebuild(m.Label(), m.PeerURLs)
	}
	return remedy
}

// newest returns the status with the newest revision of the members, or nil.
func (o *Observation) newest() *Status {
	var newest *Status
	for _, m := range o.Listed() {
		if m.Status != nil && (newest == nil || m.Status.Revision > newest.Revision) {
			newest = m.Status
		}
	}
	return newest
}

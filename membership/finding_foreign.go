package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
)

// hasConflictingData reports whether any responding server belongs to another cluster or has a different history. Any
// of the servers may hold the correct data, so other remedies are withheld until the conflict is resolved.
func (o *Observation) hasConflictingData() bool {
	return o.Conflict != "" || len(o.Foreign) > 0 || o.HasDiverged()
}

// HasDiverged reports whether the members' revisions show that their data differs. The data differs if a member has
// applied the leader's whole raft log, but its revision is still lower than a revision that another member reported
// earlier. Concurrent writes raise the revision and can hide a small gap. To compare the data itself, use [AgreeHash].
func (o *Observation) HasDiverged() bool { return o.diverged != nil }

// Revision returns the leader's revision. It returns 0 if the revision is unknown, if quorum is lost, or if members
// have different data.
func (o *Observation) Revision() int64 {
	if !o.HasQuorum || o.hasConflictingData() {
		return 0
	}

	if m := o.Member(o.Leader); m != nil && m.Status != nil {
		return m.Status.Revision
	}
	return 0
}

func (o *Observation) stopAdvice() advice.Hint {
	return advice.Hintf("on its host: %s", o.commands.Stop())
}

// findForeignServers returns findings for servers that belong to another cluster, have a different history, or run
// although they were removed.
func findForeignServers(o *Observation) []Finding {
	var found []Finding
	if o.HasDiverged() {
		found = append(found, o.divergedFinding())
	}

	if o.Conflict != "" {
		f := Finding{Severity: Critical, Code: finding.TwoClusters, Text: o.Conflict,
			Remedy: advice.Hintf("stop the etcd that was started with its old flags on an empty disk, and replace that member\n%s", o.stopAdvice())}
		if m := o.find(hasForeignServer); m != nil {
			f.Member = m.Label()
			f.Remedy = o.rebuildRemedy(m)
		} else if o.isSplit {
			f.Remedy = o.splitRemedy()
		}
		found = append(found, f)
	}

	// Report each foreign cluster only once.
	for i, f := range o.Foreign {
		if !slices.ContainsFunc(o.Foreign[:i], func(other Foreign) bool { return other.ClusterID == f.ClusterID }) {
			found = append(found, o.otherCluster(f))
		}
	}

	for i := range o.Members {
		if m := &o.Members[i]; m.Ghost && o.HasQuorum && !o.hasConflictingData() {
			found = append(found, Finding{Severity: Warning, Code: finding.Ghost, Member: m.Label(),
				Text:   fmt.Sprintf("%s is still running at %s, but is no longer a member", m.Label(), m.Endpoint),
				Remedy: advice.Hintf("stop its etcd, and remove its URL from your clients' endpoint lists\n%s", o.stopAdvice())})
		}
	}

	return found
}

// otherCluster returns the finding for an endpoint of another cluster. If the endpoint belongs to a listed member, and
// its revision is lower than this cluster's, the finding says that the member has bootstrapped its own cluster.
func (o *Observation) otherCluster(f Foreign) Finding {
	newest := o.newestStatus()
	found := Finding{Severity: Critical, Code: finding.OtherCluster,
		Text: fmt.Sprintf("%s belongs to another cluster, %x, with revision %d in raft term %d. This cluster is %x", f.Endpoint,
			f.ClusterID, f.Revision, f.RaftTerm, o.ClusterID),
		Remedy: advice.Hintf("pass the endpoints of only one cluster. "+
			"If an etcd with old flags and an empty disk bootstrapped the other cluster, stop that etcd. "+
			"To count the other cluster's keys: %s",
			advice.Command("etcdctl get / --prefix --count-only -w fields --endpoints="+f.Endpoint))}
	if newest == nil {
		return found
	}
	found.Text += fmt.Sprintf(", with revision %d in raft term %d", newest.Revision, newest.RaftTerm)

	m := o.find(func(m *Member) bool {
		foreign, is := errors.AsType[*foreignServerError](m.Err)
		return is && foreign.endpoint == f.Endpoint
	})
	if m != nil && f.Revision < newest.Revision {
		found.Member = m.Label()
		found.Remedy = o.rebuildRemedy(m)
		found.Text = m.Label() + " has bootstrapped a cluster of its own: " + found.Text
	}

	return found
}

// rebuildRemedy returns the remedy for a member that runs with other data than the cluster's.
func (o *Observation) rebuildRemedy(m *Member) advice.Hint {
	if o.commands.InPods() {
		return advice.Hintf("replace the pod of %s, and delete its volume", m.Label())
	}

	remedy := advice.Hintf("stop etcd on %s, and every kube-apiserver that uses it\n%s", m.Label(), o.stopAdvice())
	if o.HasQuorum {
		// The user must move the data aside by hand, because etcdha's --ssh mode refuses a host with another cluster's
		// data.
		remedy = advice.Lines(remedy,
			advice.Hintf("set its data aside there: %s", advice.Command("etcdha host set-aside")),
			advice.Hintf("then, on the host of another member:\n%s", o.rebuildLine(m)))
	}
	return remedy
}

// rebuildLine returns the command that gives a stopped member the cluster's data again. If the planner would refuse it, as while
// another voter is down, the user has to see the status after the other repairs.
func (o *Observation) rebuildLine(m *Member) advice.Hint {
	rebuild := o.proposeRebuild(m, m.PeerURLs)
	if !o.accepts(rebuild) {
		return advice.AskStatus
	}
	return rebuild.line.Hint()
}

// newestStatus returns the member status with the highest revision, or nil if no member answered.
func (o *Observation) newestStatus() *Status {
	var newest *Status
	for _, m := range o.Listed() {
		if m.Status != nil && (newest == nil || m.Status.Revision > newest.Revision) {
			newest = m.Status
		}
	}
	return newest
}

package controlplane

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/quorum"
)

// usedMembers returns the voters that the running apiservers use, or nil if the server list of any apiserver is
// unknown. The lists come from the apiservers' reports and pods, and from the local apiserver's file if own is not nil.
func usedMembers(ctx context.Context, registry apiserver.Registry, o *membership.Observation, own *etcdservers.File) (used []quorum.ID) {
	if !o.HasQuorum {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, membership.AnswerTimeout)
	defer cancel()

	endpoints, _ := registry.Endpoints(ctx) // the user may lack read permission
	local := reportOfFile(own, o)

	for _, e := range endpoints {
		report := e.Report
		switch {
		case e.Address == "":
			continue
		case slices.Contains(local.Addresses, e.Address):
			report = &local
		case report == nil, report.ClusterID != o.ClusterID:
			return nil
		}

		for _, m := range o.Listed() {
			if !m.Learner && uses(report, m) && !slices.Contains(used, m.ID) {
				used = append(used, m.ID)
			}
		}
	}

	return used
}

// reportOfFile builds an apiserver report from f. The report is empty if f is nil or lists a server that is not a member.
func reportOfFile(f *etcdservers.File, o *membership.Observation) (r apiserver.Report) {
	if f == nil {
		return r
	}

	if own, announced, err := Addresses(f); err == nil {
		m := membersFor(o, nil, 0)
		r, _ = apiserver.NewReport(f, m, apiserver.Wish{Current: f.Servers, Members: m.Members, Addresses: own}, announced)
	}
	return r
}

// FindUnused returns a finding if the apiservers use too few of etcd's members. Too few means that the failure of just those
// members would stop the Kubernetes API, although etcd would still have quorum. ownFile is the manifest or unit of this
// host's apiserver, and may be nil.
func FindUnused(ctx context.Context, registry apiserver.Registry, o *membership.Observation,
	ownFile *etcdservers.File,
) []membership.Finding {
	margin := o.Reported().Count().Tolerates()
	if margin < 1 {
		return nil
	}

	var names []string
	for _, id := range usedMembers(ctx, registry, o, ownFile) {
		names = append(names, o.Label(id))
	}
	if len(names) == 0 || len(names) > margin {
		return nil
	}

	return []membership.Finding{{
		Severity: membership.Warning, Code: finding.ApiserversUseFew,
		Text: fmt.Sprintf("the running kube-apiservers use only %s: without %[1]s, the API stops although etcd has quorum",
			strings.Join(names, " and ")),
		Remedy: advice.Hintf("start the other apiservers, or run on the host of each one: %s",
			advice.Command("etcdha apiserver rewire --topology external")),
	}}
}

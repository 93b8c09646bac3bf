package apiserver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// readReports decodes all reports. It fails if any report is invalid, because the members that its apiserver uses would
// be unknown.
func readReports(kvs []*mvccpb.KeyValue) ([]Report, error) {
	var reports []Report
	for _, kv := range kvs {
		var report Report
		if err := json.Unmarshal(kv.Value, &report); err != nil {
			return nil, fmt.Errorf("read %s: %w", kv.Key, err)
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// withReports attaches reports to the apiservers that are registered in Kubernetes. It then appends the apiservers that
// are known only from a report.
//
// An address can have several reports: several apiservers may share the address, and a renamed host leaves a report under its old
// name. If n apiservers share an address, the n newest reports for that address are used. Older reports are used too if their
// agents may still be running.
//
// A report with a different cluster ID comes from a restored backup. Such a report is used only if its apiserver is still
// registered.
func withReports(registered []Endpoint, reports []Report, cluster uint64) []Endpoint {
	reports = slices.Clone(reports)
	slices.SortStableFunc(reports, func(a, b Report) int { return newerFirst(a, b, cluster) })

	var out []Endpoint
	seen := make([]bool, len(reports))
	for i, e := range registered {
		same := func(other Endpoint) bool { return other.Called(e.Address) }
		if slices.ContainsFunc(registered[:i], same) {
			continue // already handled with the first apiserver at this address
		}

		var shared []Endpoint
		for _, other := range registered {
			if same(other) {
				shared = append(shared, other)
			}
		}

		var matching []*Report
		for j := range reports {
			if r := &reports[j]; (Endpoint{Report: r}).Called(e.Address) {
				seen[j] = true
				if len(matching) < len(shared) || isRecent(*r, *matching[0]) {
					matching = append(matching, r)
				}
			}
		}

		out = append(out, assignReports(shared, matching)...)
	}

	// Add the apiservers that are known only from a report.
	for j := range reports {
		if r := &reports[j]; !seen[j] && r.ClusterID == cluster && !slices.ContainsFunc(reports[:j], r.isSupersededBy) {
			out = append(out, Endpoint{Report: r})
		}
	}

	return out
}

// assignReports assigns reports to apiservers that share an address. It is unknown which report belongs to which of them,
// so they are paired in the given order. A wrong pairing is harmless, because every report appears in the result.
func assignReports(shared []Endpoint, reports []*Report) []Endpoint {
	var out []Endpoint
	for i := range max(len(shared), len(reports)) {
		e := shared[min(i, len(shared)-1)]
		if i < len(reports) {
			e.Report = reports[i]
		}
		out = append(out, e)
	}
	return out
}

// newerFirst orders reports from newest to oldest. The given cluster's reports come before all others, because
// revisions of different clusters cannot be compared.
func newerFirst(a, b Report, cluster uint64) int {
	if a.ClusterID != b.ClusterID {
		return cmp.Compare(clusterRank(a, cluster), clusterRank(b, cluster))
	}
	return cmp.Or(cmp.Compare(b.Revision, a.Revision), b.At.Compare(a.At))
}

func clusterRank(r Report, cluster uint64) int {
	if r.ClusterID == cluster {
		return 0
	}
	return 1
}

// isRecent reports whether the agent that wrote r may still be running. It assumes so if r comes from the same cluster as
// the newest report, and is less than agentStale older than that report.
func isRecent(r, newest Report) bool {
	return r.ClusterID == newest.ClusterID && newest.At.Sub(r.At) < agentStale
}

// isSupersededBy reports whether the given report replaces r. This is the case if r is much older and both reports come from the
// same host, judging by their addresses. A host leaves such an old report when its hostname or the name of its apiserver's file
// changes.
func (r *Report) isSupersededBy(newer Report) bool {
	if len(r.Addresses) == 0 || isRecent(*r, newer) {
		return false
	}

	host := Endpoint{Report: &newer}
	for _, address := range r.Addresses {
		if !host.Called(address) {
			return false
		}
	}
	return true
}

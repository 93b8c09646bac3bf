package apiserver

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// reportRenewal is the interval at which an unchanged report is written again.
const reportRenewal = time.Hour

// confirm writes a report of the apiserver's servers to etcd, if the last report is outdated or an operator is waiting
// for a new report. It first verifies that the apiserver is ready and runs with the file's server list.
func (c *checkRun) confirm(ctx context.Context) error {
	report, err := c.report()
	if err != nil {
		if c.pending.exists() {
			// A server in the list belongs to no member, but a new list without that server is about to be applied.
			return nil
		}
		return withStage("find the etcd member for each URL in --etcd-servers", err)
	}

	awaited, err := c.hasNewWithdrawal(ctx)
	if err != nil {
		return withStage("read the withdrawals", err)
	}
	if !awaited && !isOutdated(c.lastReport, report) {
		return nil
	}

	s, err := c.site(ctx)
	if err != nil {
		return withStage("confirm the servers", err)
	}
	if err := c.wrapSite(s).Serving(ctx, c.file); err != nil {
		c.runsOldList = errors.Is(err, ErrOldList)
		return withStage("confirm the servers", err)
	}

	if err := c.local.Registry.Report(ctx, report); err != nil {
		return withStage("report", err)
	}
	c.lastReport = report
	c.metrics.reported.Set(unixSeconds(c.Now()))
	return nil
}

// report builds the report from the apiserver's file, without checking the running process.
func (c *checkRun) report() (Report, error) {
	r, err := NewReport(c.file, c.members, c.wish(c.members), c.local.Announced)
	r.Host = c.Host
	r.Agent = true
	r.At = c.Now().UTC()
	r.Topology = c.list.topology
	return r, err
}

// ReportOf returns the given host's last report about the apiserver configured in f, or nil if there is no report.
func ReportOf(endpoints []Endpoint, host string, f *etcdservers.File) *Report {
	for _, e := range endpoints {
		if e.Report != nil && e.Report.Host == host && e.Report.File == f.Path {
			return e.Report
		}
	}
	return nil
}

// Retire records in etcd that the apiserver no longer has an agent. Call it after [Follower.Run] returns. If etcd is
// unreachable, the agent's last report is left to expire.
func (f *Follower) Retire(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()

	if err := f.retire(ctx); err != nil {
		f.Log.Warn("cannot save in etcd that this agent has stopped; it may be listed as running until its last report expires", "why", err)
	}
}

func (f *Follower) retire(ctx context.Context) error {
	file, err := etcdservers.Read(f.FS, f.File)
	if err != nil {
		return err
	}

	local, err := f.Open(ctx, file)
	if err != nil {
		return err
	}
	defer local.Close()

	endpoints, err := local.Registry.Endpoints(ctx)
	if err != nil {
		return err
	}
	r := ReportOf(endpoints, f.Host, file)
	if r == nil || !r.Agent {
		return nil
	}

	ended := *r
	ended.Agent = false
	return local.Registry.Report(ctx, ended)
}

// hasNewWithdrawal reports whether a member was marked for removal after the agent's last report.
func (c *checkRun) hasNewWithdrawal(ctx context.Context) (bool, error) {
	if !slices.ContainsFunc(c.members.Members, func(m Member) bool { return m.Withdrawn }) {
		return false, nil
	}

	marks, _, err := c.local.Registry.Withdrawals(ctx)
	return slices.ContainsFunc(marks, func(mark Withdrawal) bool { return mark.Revision > c.lastReport.Revision }), err
}

// isOutdated reports whether the last report differs from r or is due for renewal.
func isOutdated(last, r Report) bool {
	since := r.At.Sub(last.At)
	r.At = last.At
	r.Revision = last.Revision
	return !reflect.DeepEqual(r, last) || since >= reportRenewal
}

// NewReport builds the report for the apiserver configured in f. It uses w to map server URLs to members. The announced
// argument is the result of [Announced]. The caller must fill in the report's host and time, and may store the report in
// etcd only after [Site.Serving] has succeeded.
//
// NewReport fails if a server belongs to no member, because it is then unknown which members the apiserver uses.
func NewReport(f *etcdservers.File, m *Membership, w Wish, announced []string) (Report, error) {
	r := Report{
		Addresses: announced, File: f.Path, Topology: TopologyOf(f.Servers, w.Addresses), Servers: f.Servers,
		ClusterID: m.ClusterID, Revision: m.Revision,
	}

	t := target{Wish: w}
	for _, server := range f.Servers {
		at := t.membersAt(server)
		if len(at) == 0 {
			return Report{}, fmt.Errorf("%s does not belong to any member", server)
		}
		for _, m := range at {
			r.Members = append(r.Members, m.ID)
		}
	}

	for _, server := range overrides(f) {
		// Servers in --etcd-servers-overrides usually belong to another etcd cluster, so an unknown server is not an
		// error.
		if owner := t.knownMember(server); owner != nil {
			r.Members = append(r.Members, owner.ID)
		}
	}

	slices.Sort(r.Members)
	r.Members = slices.Compact(r.Members)
	return r, nil
}

// overrides returns the servers in --etcd-servers-overrides. The flag's format is GROUP/RESOURCE#URL;URL, with commas
// between resources.
func overrides(f *etcdservers.File) []string {
	value, _ := f.Value("--etcd-servers-overrides")
	var servers []string
	for resource := range strings.SplitSeq(value, ",") {
		if _, list, ok := strings.Cut(resource, "#"); ok {
			servers = append(servers, strings.Split(list, ";")...)
		}
	}
	return servers
}

// listTopology remembers the topology for which a server list was chosen. Without it, an external list that has shrunk
// to the local member would be mistaken for a stacked list and never grow again.
type listTopology struct {
	servers  []string
	topology Topology
}

// detectTopology determines whether the server list in the apiserver's file is stacked or external. If this agent wrote
// the list, the topology that it chose then still applies, even after the agent has restarted. For any other list, the
// topology is inferred from the URLs.
func (c *checkRun) detectTopology(ctx context.Context) error {
	if c.list.topology != "" && SameServers(c.list.servers, c.file.Servers) {
		return nil
	}

	list := listTopology{c.file.Servers, TopologyOf(c.file.Servers, c.local.Addresses)}
	if list.topology == Stacked {
		endpoints, err := c.local.Registry.Endpoints(ctx)
		if err != nil {
			return withStage("read the last report", err)
		}
		r := ReportOf(endpoints, c.Host, c.file)
		if r != nil && r.ClusterID == c.members.ClusterID && SameServers(r.Servers, list.servers) {
			list.topology = r.Topology
		}
	}

	c.list = list
	return nil
}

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

// renewal is how often an unchanged report is written again.
const renewal = time.Hour

// confirm reports which servers the apiserver uses, if that has changed or an operator
// waits for it. It first checks that a ready process has the list of the file.
func (v *visit) confirm(ctx context.Context) error {
	report, err := v.report()
	if err != nil {
		if v.pending.waits() {
			return nil // the pending list contains only members
		}
		return during("find the etcd member for each URL in --etcd-servers", err)
	}
	awaited, err := v.awaited(ctx)
	if err != nil {
		return during("read the withdrawals", err)
	}
	if !awaited && !outdated(v.sent, report) {
		return nil
	}
	s, err := v.site(ctx)
	if err != nil {
		return during("confirm the servers", err)
	}
	if err := v.enter(s).Serving(ctx, v.file); err != nil {
		v.oldList = errors.Is(err, ErrOldList)
		return during("confirm the servers", err)
	}
	if err := v.local.Registry.Report(ctx, report); err != nil {
		return during("report", err)
	}
	v.sent = report
	v.metrics.reported.Set(seconds(v.Now()))
	return nil
}

// report returns the report, which is not verified yet.
func (v *visit) report() (Report, error) {
	r, err := NewReport(v.file, v.members, v.wish(v.members), v.local.Announced)
	r.Host, r.Agent, r.At, r.Topology = v.Host, true, v.Now().UTC(), v.list.topology
	return r, err
}

// ReportOf returns the last report of a host about the apiserver of a file, or nil.
func ReportOf(endpoints []Endpoint, host string, f *etcdservers.File) *Report {
	for _, e := range endpoints {
		if e.Report != nil && e.Report.Host == host && e.Report.File == f.Path {
			return e.Report
		}
	}
	return nil
}

// Retire reports, after [Follower.Run], that the apiserver no longer has an agent. If etcd
// cannot be reached, the old report expires.
func (f *Follower) Retire(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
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

// awaited reports whether a member was withdrawn after the last report.
func (v *visit) awaited(ctx context.Context) (bool, error) {
	if !slices.ContainsFunc(v.members.Members, func(m Member) bool { return m.Withdrawn }) {
		return false, nil
	}
	marks, _, err := v.local.Registry.Withdrawals(ctx)
	return slices.ContainsFunc(marks, func(mark Withdrawal) bool { return mark.Revision > v.sent.Revision }), err
}

// outdated reports whether r differs from the last report, or that one is due for renewal.
func outdated(last, r Report) bool {
	since := r.At.Sub(last.At)
	r.At, r.Revision = last.At, last.Revision
	return !reflect.DeepEqual(r, last) || since >= renewal
}

// NewReport returns the report on the apiserver of a file. The caller adds host and time,
// and writes it only after [Site.Serving] has confirmed that the apiserver runs so. w
// says how this host finds the member of a server. announced are the addresses that the
// apiserver may have announced. It is an error if a server does not belong to any member, because
// then nobody knows which members the apiserver uses.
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
		if owner := t.known(server); owner != nil { // most belong to another cluster
			r.Members = append(r.Members, owner.ID)
		}
	}
	slices.Sort(r.Members)
	r.Members = slices.Compact(r.Members)
	return r, nil
}

// overrides returns the servers of --etcd-servers-overrides. Its format is
// GROUP/RESOURCE#URL;URL, with commas between resources.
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

// listTopology is the topology that a list was made for. It has to be remembered: an
// external list that has shrunk to the member on this host looks stacked, and would never
// grow again.
type listTopology struct {
	servers  []string
	topology Topology
}

// recognise determines the topology of the list in the file. For a list that this agent
// has written, it is the one that the agent chose, even if the agent has restarted since.
// For any other list, it is what the list looks like.
func (v *visit) recognise(ctx context.Context) error {
	if v.list.topology != "" && SameServers(v.list.servers, v.file.Servers) {
		return nil
	}
	list := listTopology{v.file.Servers, TopologyOf(v.file.Servers, v.local.Addresses)}
	if list.topology == Stacked {
		endpoints, err := v.local.Registry.Endpoints(ctx)
		if err != nil {
			return during("read the last report", err)
		}
		r := ReportOf(endpoints, v.Host, v.file)
		if r != nil && r.ClusterID == v.members.ClusterID && SameServers(r.Servers, list.servers) {
			list.topology = r.Topology
		}
	}
	v.list = list
	return nil
}

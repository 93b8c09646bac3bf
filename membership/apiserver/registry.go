package apiserver

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Withdrawal marks a member that is about to be removed. The mark is stored in etcd under the member's ID. A restore
// assigns new member IDs, so restored marks have no effect.
type Withdrawal struct {
	ID       uint64
	Name     string
	Who      string
	Since    time.Time
	Revision int64 // etcd revision at which the withdrawal was written
}

// Report records which etcd servers an apiserver uses. The apiserver's host writes the report after it has seen the
// process ready with these servers.
type Report struct {
	Host      string   `json:"host"`      // hostname
	Addresses []string `json:"addresses"` // addresses that the apiserver may have advertised
	File      string   `json:"file"`
	Topology  Topology `json:"topology"`
	Servers   []string `json:"servers"`

	// ClusterID and Members identify the cluster and the members that the servers belong to.
	ClusterID uint64   `json:"clusterID"`
	Members   []uint64 `json:"members"`

	Agent bool      `json:"agent"` // an agent keeps the server list up to date
	At    time.Time `json:"at"`

	// Revision is the etcd revision at which the reporting host read the member list. That host knows of every member that
	// was marked for removal up to this revision.
	Revision int64 `json:"revision"`
}

// Followed reports whether the apiserver has a running agent. An agent that has missed two report renewals is considered stopped.
func (r *Report) Followed(now time.Time) bool { return r.Agent && now.Sub(r.At) < agentStale }

// agentStale is the report age at which an agent is considered stopped. It allows for one missed renewal.
const agentStale = 2 * reportRenewal

// Endpoint describes an apiserver. The information comes from the Kubernetes Endpoints object default/kubernetes, from the
// [Report] that the apiserver's host has stored in etcd, or from both.
type Endpoint struct {
	Address string // IP address; empty if the apiserver is known only from its report
	Port    int    // 0 if unknown
	Report  *Report
	pod     *Report // additional report derived from the apiserver's pod, or nil
}

// Label returns a human-readable name for the apiserver.
func (e Endpoint) Label() string {
	switch {
	case e.Report == nil:
		return e.Address
	case e.Address == "" || e.Address == e.Report.Host:
		return e.Report.Host
	}
	return e.Report.Host + " (" + e.Address + ")"
}

// HostPort returns the apiserver's address as host:port. Both Address and Port must be known.
func (e Endpoint) HostPort() string { return net.JoinHostPort(e.Address, strconv.Itoa(e.Port)) }

// Called reports whether host is the name or an address of the apiserver's host.
func (e Endpoint) Called(host string) bool {
	isAddress := host == e.Address && host != ""
	isName := e.Report != nil && strings.EqualFold(host, e.Report.Host)
	if isAddress || isName {
		return true
	}

	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	return sameIP(ip, e.Address) || e.Report != nil && slices.ContainsFunc(e.Report.Addresses, func(a string) bool { return sameIP(ip, a) })
}

func sameIP(ip netip.Addr, address string) bool {
	other, err := netip.ParseAddr(address)
	return err == nil && ip.Unmap().WithZone("") == other.Unmap().WithZone("")
}

// Registry stores withdrawals and reports in etcd, so that apiserver hosts and operators can coordinate.
type Registry interface {
	// Withdraw marks members for removal. It replaces a member's earlier mark.
	Withdraw(ctx context.Context, marks ...Withdrawal) error

	// Readmit cancels the withdrawal of the given members.
	Readmit(ctx context.Context, ids ...uint64) error

	// Withdrawals returns all withdrawals, and the revision at which they were read.
	Withdrawals(ctx context.Context) ([]Withdrawal, int64, error)

	// Report stores r under its host and file name.
	Report(ctx context.Context, r Report) error

	// Forget deletes the report that is stored under r's host and file name.
	Forget(ctx context.Context, r Report) error

	// Endpoints returns the apiservers that have a report or are listed in the Endpoints object default/kubernetes. It
	// reads that object directly from etcd, and returns [fail.ErrUnsafe] if the object cannot be decoded.
	Endpoints(ctx context.Context) ([]Endpoint, error)

	// Kubernetes reports whether the etcd cluster stores Kubernetes objects.
	Kubernetes(ctx context.Context) (bool, error)
}

// Unconfirmed returns the apiservers that may still use a member that is marked for removal. An apiserver confirms that it
// has stopped using the member through a [Report]; reports older than the mark do not count. The excused argument lists
// the hostnames or addresses of apiservers that need not confirm. Unconfirmed has no side effects.
//
// An apiserver with a report stored in etcd must confirm, even if the Endpoints object default/kubernetes does not list
// it. The apiserver may be restarting, or its host may be down, and it would come back with its old server list.
func Unconfirmed(endpoints []Endpoint, clusterID uint64, mark Withdrawal, excused []string) []Endpoint {
	var out []Endpoint
	for _, e := range endpoints {
		if !slices.ContainsFunc(excused, e.Called) && !e.confirms(clusterID, mark) {
			out = append(out, e)
		}
	}
	return out
}

// confirms reports whether the apiserver is known not to use the withdrawn member. The evidence is either the
// apiserver's pod or a report made after the withdrawal. A report that lists no members proves nothing.
func (e Endpoint) confirms(clusterID uint64, mark Withdrawal) bool {
	return slices.ContainsFunc([]*Report{e.Report, e.pod}, func(r *Report) bool {
		isCurrent := r != nil && r.Revision >= mark.Revision && r.ClusterID == clusterID
		return isCurrent && len(r.Members) > 0 && !slices.Contains(r.Members, mark.ID)
	})
}

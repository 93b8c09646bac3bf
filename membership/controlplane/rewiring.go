package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// Rewiring chooses the new etcd servers of an apiserver on this host, and records them in etcd. An [apiserver.Site]
// edits the apiserver's file.
type Rewiring struct {
	File     *etcdservers.File
	Etcd     *Etcd
	Dialer   apiserver.Dialer
	Topology apiserver.Topology // the requested topology; "" keeps the current topology
	Now      func() time.Time

	// Choice is the new server list. [Rewiring.Choose] sets it.
	Choice apiserver.Choice

	observed       *apiserver.Membership // nil if the user specified the server list
	own, announced []string              // the results of [Addresses]
}

// Addresses returns two lists of addresses for the apiserver that f configures. The result own has the addresses by which
// an etcd member on this host is recognized. The result announced has the addresses that the apiserver may have published
// in the Endpoints object default/kubernetes.
func Addresses(f *etcdservers.File) (own, announced []string, err error) {
	host := apiserver.NewHost()
	own, err = apiserver.OwnAddresses(f, host)
	if err == nil {
		announced, err = apiserver.Announced(f, host)
	}
	return own, announced, err
}

// Servers returns the etcd servers that the apiserver's file f lists. If a change to that list was interrupted, Servers
// appends the servers from before the change. Such a change is recorded in copiesDir. Servers ignores an unreadable record,
// because the command that resumes the change reports that error.
func Servers(f *etcdservers.File, copiesDir string) []string {
	servers := slices.Clone(f.Servers)
	before, _, _ := (&apiserver.Site{Copies: copiesDir}).Interrupted(f)
	for _, s := range before {
		if !slices.Contains(servers, s) {
			servers = append(servers, s)
		}
	}
	return servers
}

// Others returns the addresses of the apiservers on other hosts. own is the HOST:PORT of the local apiserver.
func Others(ctx context.Context, f *etcdservers.File, own string, registry apiserver.Registry) ([]string, error) {
	announced, err := apiserver.Announced(f, apiserver.NewHost())
	if err != nil {
		return nil, err
	}
	endpoints, err := registry.Endpoints(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the other apiservers: %w", err)
	}
	_, ownPort, err := net.SplitHostPort(own)
	if err != nil {
		return nil, err
	}

	var others []string
	for _, e := range endpoints {
		switch {
		case e.Address == "" || slices.Contains(announced, e.Address):
		case e.Port == 0: // assume the same port as the local apiserver
			others = append(others, net.JoinHostPort(e.Address, ownPort))
		default:
			others = append(others, e.HostPort())
		}
	}
	return others, nil
}

// Choose sets [Rewiring.Choice] to the given servers. If no servers are given, it chooses among the client URLs of the members.
func (r *Rewiring) Choose(ctx context.Context, given []string) (err error) {
	r.own, r.announced, err = Addresses(r.File)
	if err != nil {
		return err
	}

	if len(given) > 0 {
		r.Choice = apiserver.Choice{Topology: apiserver.TopologyOf(given, r.own), Servers: given}
		return nil
	}

	r.observed, err = r.Etcd.Observe(ctx)
	if err != nil {
		return fmt.Errorf("read the members: %w", err)
	}
	r.Choice, err = apiserver.Choose(r.requestedWish(ctx, r.observed))
	return err
}

// newWish builds the input of [apiserver.Choose] from the current server list and the members.
func (r *Rewiring) newWish(ctx context.Context, current []string, m *apiserver.Membership) apiserver.Wish {
	w := apiserver.Wish{Current: current, Members: m.Members, Addresses: r.own, Secure: apiserver.Secure(r.File)}
	w.Answers = apiserver.Answers(ctx, r.Dialer, w, m.ClusterID)
	return w
}

// requestedWish builds the input of [apiserver.Choose] from the servers in the file and the requested topology.
func (r *Rewiring) requestedWish(ctx context.Context, m *apiserver.Membership) apiserver.Wish {
	w := r.newWish(ctx, r.File.Servers, m)
	w.Topology = r.Topology
	return w
}

// Recheck returns a callback for [apiserver.Site]. The callback fails if a membership change has made the chosen server
// list outdated. Recheck returns nil if the user specified the list.
func (r *Rewiring) Recheck(ctx context.Context) func(*apiserver.Membership) error {
	if r.observed == nil {
		return nil
	}

	return func(m *apiserver.Membership) error {
		choice, err := apiserver.Choose(r.requestedWish(ctx, m))
		if err != nil {
			return err
		}

		if !apiserver.SameServers(choice.Servers, r.Choice.Servers) {
			return fail.WithHint(errors.New("the etcd members have changed, so the server list is out of date"), "repeat the command")
		}
		return nil
	}
}

// CheckAgent returns an error if the agent on this host would overwrite the server list that the user specified.
func (r *Rewiring) CheckAgent(ctx context.Context) error {
	if r.observed != nil {
		return nil // the user specified no list, so the list was derived from the members
	}

	last, err := r.lastReport(ctx)
	if err != nil || last == nil || !last.Followed(r.Now()) {
		return err
	}

	observed, err := r.Etcd.Observe(ctx)
	if err != nil {
		return fmt.Errorf("read the members: %w", err)
	}
	kept, err := apiserver.Choose(r.newWish(ctx, r.Choice.Servers, observed))
	if err != nil || apiserver.SameServers(kept.Servers, r.Choice.Servers) {
		return nil // the agent would leave the user's server list unchanged
	}

	return fail.WithHint(fail.Unsafef("the agent on this host (etcdha apiserver follow) would change the server list back to %s",
		strings.Join(kept.Servers, ",")),
		"stop the agent first: %s, or move the agent's static pod manifest out of the manifests directory",
		advice.Command("systemctl stop etcdha-follow"))
}

// ErrAwaited means that the apiserver's report could not be written, and a member removal is waiting for it.
var ErrAwaited = errors.New("a member removal is waiting for this apiserver to report its etcd servers")

// Report records in etcd which members the apiserver uses. f is the apiserver's current manifest or unit.
//
// Before a member is removed, it gets a mark in etcd that asks the apiservers to stop using it. A report counts as this
// apiserver's confirmation of every mark that existed when Report read the members. Report therefore reads the members
// before it does anything else.
func (r *Rewiring) Report(ctx context.Context, site *apiserver.Site, f *etcdservers.File) error {
	observed, err := r.Etcd.Observe(ctx)
	if err != nil {
		return err
	}

	err = r.writeReport(ctx, site, f, observed)
	if err == nil {
		return nil
	}

	if slices.ContainsFunc(observed.Members, func(m apiserver.Member) bool { return m.Withdrawn }) {
		return fmt.Errorf("%w, but the report could not be saved: %w", ErrAwaited, err)
	}
	return err
}

// writeReport checks that the apiserver is serving, and writes its report to etcd.
func (r *Rewiring) writeReport(ctx context.Context, site *apiserver.Site, f *etcdservers.File, observed *apiserver.Membership) error {
	if err := site.Serving(ctx, f); err != nil {
		return err
	}

	report, err := apiserver.NewReport(f, observed, r.newWish(ctx, f.Servers, observed), r.announced)
	if err != nil {
		return err
	}

	last, err := r.lastReport(ctx)
	if err != nil {
		return err
	}
	report.Host, err = os.Hostname()
	if err != nil {
		return err
	}
	report.At = r.Now().UTC()
	// If the last report shows that "etcdha apiserver follow" (the agent) is running on this host, the new report must say
	// so too.
	report.Agent = last != nil && last.Followed(report.At)

	return r.Etcd.Registry.Report(ctx, report)
}

// lastReport returns this apiserver's most recent report, or nil.
func (r *Rewiring) lastReport(ctx context.Context) (*apiserver.Report, error) {
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}

	endpoints, err := r.Etcd.Registry.Endpoints(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the server list that this apiserver last reported: %w", err)
	}
	return apiserver.ReportOf(endpoints, host, r.File), nil
}

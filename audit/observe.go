package audit

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status/jobname"
)

// Options configure an audit. Every source of information is optional. A check that needs a missing source gets the
// verdict [NotChecked].
type Options struct {
	// Kubeconfig is the path of the kubeconfig for the Kubernetes API. If it is "", the audit uses the first file that
	// exists of $KUBECONFIG, ~/.kube/config and kubeadm's admin.conf.
	Kubeconfig string

	// Etcd is the client that queries the members, starting at Endpoints. If it is nil, etcd is not observed.
	Etcd      membership.Reader
	Endpoints []string

	// LeadsHere reports whether a URL leads to this host; see [membership.ObserveOptions]. It may be nil.
	LeadsHere func(ctx context.Context, url string) bool

	Stores []Store // the stores that hold the cluster's backups

	// Expected holds a time for each of the daemon's snapshot, verify and rehearse jobs. According to its schedule, the job
	// should have run at least once since that time; see the Expected field of [status.Job]. For a job without an entry,
	// the audit uses a fixed age limit.
	Expected map[jobname.Name]time.Time

	Only []string          // ids of the checks to run; empty means all checks
	Skip map[string]string // maps the id of each check to skip to the reason

	Timeout time.Duration // limit for the whole observation; the default is 30 s
	Now     func() time.Time
	Log     *slog.Logger
}

// Report is the result of an audit.
type Report struct {
	Summary string   `json:"summary"` // a one-line description of the control plane
	Results []Result `json:"results"`
	Losses  []Loss   `json:"losses,omitempty"` // what happens if each host or zone fails
}

// Worst returns the worst verdict of all checks.
func (r *Report) Worst() Verdict {
	worst := Passed
	for _, result := range r.Results {
		worst = max(worst, result.Verdict)
	}
	return worst
}

// Run observes a control plane and runs the checks. It changes nothing.
//
// An unreachable source is not an error. Instead, the affected checks report what they need. An unknown id in Only or
// Skip is a usage error.
func Run(ctx context.Context, o Options) (*Report, error) {
	checks, err := selectChecks(o.Only, o.Skip)
	if err != nil {
		return nil, err
	}

	seen, err := observeWithTimeout(ctx, o)
	if err != nil {
		return nil, err
	}

	return &Report{Summary: seen.summary(), Results: run(seen, checks, o.Skip), Losses: seen.losses()}, nil
}

// observeWithTimeout observes a control plane for at most o.Timeout. It returns an error only if ctx itself is done.
func observeWithTimeout(ctx context.Context, o Options) (*observation, error) {
	if o.Timeout == 0 {
		o.Timeout = 30 * time.Second
	}
	limited, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()

	seen := observe(limited, o)
	return seen, ctx.Err()
}

// observe queries Kubernetes, etcd and the stores concurrently.
func observe(ctx context.Context, o Options) *observation {
	seen := &observation{at: o.Now(), expected: o.Expected, missing: make(map[part]string)}
	sources := [...]func(context.Context, Options) error{
		kubernetes: seen.observeAPI, etcdMembers: seen.observeEtcd, backups: seen.observeStores,
	}

	var errs [len(sources)]error
	var all sync.WaitGroup
	for i, source := range sources {
		all.Go(func() {
			defer fail.Recover(o.Log, &errs[i])
			errs[i] = source(ctx, o)
		})
	}
	all.Wait()

	// These steps combine the results of several sources.
	if err := seen.observeOtherMembers(ctx, o); err == nil && seen.etcd != nil {
		errs[etcdMembers] = nil
	}
	seen.dropUnrelated()
	seen.addFlags()

	for i, err := range errs {
		if err != nil {
			seen.missing[part(i)] = err.Error()
		}
	}
	return seen
}

// observeAPI observes Kubernetes, this host and the apiservers. It does not wait for the other sources, because a
// hanging store would leave no time to probe the apiservers.
func (o *observation) observeAPI(ctx context.Context, options Options) error {
	err := o.observeKubernetes(ctx, options)
	o.observeHost(ctx, options)
	if o.endpoint == nil {
		o.endpoint = o.findSharedAddress()
	}

	o.probeServers(ctx)
	return err
}

// probeServers probes all apiservers and the shared API address concurrently.
func (o *observation) probeServers(ctx context.Context) {
	var all fail.Group
	name := ""
	if o.endpoint != nil {
		name, _, _ = net.SplitHostPort(o.endpoint.address)
	}

	for _, servers := range [][]server{o.servers, o.unlisted} {
		for i := range servers {
			all.Go(func() {
				servers[i].probe(ctx, name)
				servers[i].readKeys(ctx, o.api)
			})
		}
	}
	if o.endpoint != nil {
		all.Go(func() { o.endpoint.probe(ctx, samples*max(3, len(o.servers))) })
	}

	all.Wait()
}

// summary describes the control plane in one line.
func (o *observation) summary() string {
	var parts []string
	if hosts := o.controlPlaneHosts(); len(o.controlPlane()) > 0 {
		parts = append(parts, english.Plural(len(hosts), "control-plane node", ""))
	} else if len(hosts) > 0 {
		parts = append(parts, english.Plural(len(hosts), "control-plane host", ""))
	}

	if o.etcd != nil {
		kind := "external etcd"
		switch {
		case len(o.nodes) == 0:
			kind = "etcd"
		case o.isStacked():
			kind = "stacked etcd"
		}
		parts = append(parts, kind+" with "+english.Plural(o.etcd.State().Count().Voters, "voter", ""))
	}

	if o.endpoint != nil {
		parts = append(parts, "behind "+o.endpoint.address)
	}

	if len(parts) == 0 {
		return "cannot inspect any part of the control plane"
	}
	return strings.Join(parts, ", ")
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

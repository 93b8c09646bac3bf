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

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// Options say where to look. Everything is optional; checks that need a missing part are not made.
type Options struct {
	// Kubeconfig is the file for the Kubernetes API. "" is $KUBECONFIG, ~/.kube/config, or kubeadm's admin.conf, the
	// first one that exists.
	Kubeconfig string

	// Etcd is asked for the members, beginning at Endpoints. nil: not asked.
	Etcd      membership.Reader
	Endpoints []string

	Stores []Store // with backups of the cluster

	// Expected has the times since which the jobs snapshot, verify and rehearse of a daemon should have run: see
	// Expected of [status.Job]. They limit the age of backups and proofs. For a job without one, there is a fixed limit.
	Expected map[jobname.Name]time.Time

	Only []string          // ids of the checks to make; none: all
	Skip map[string]string // reasons, by the ids of the checks to skip

	Timeout time.Duration // for everything; default 30 s
	Now     func() time.Time
	Log     *slog.Logger
}

// Report is the result of an audit.
type Report struct {
	Summary string   `json:"summary"` // the control plane in one line
	Results []Result `json:"results"`
	Losses  []Loss   `json:"losses,omitempty"` // what the failure of each host and zone costs
}

// Worst returns the worst verdict of all checks.
func (r *Report) Worst() Verdict {
	worst := Passed
	for _, result := range r.Results {
		worst = max(worst, result.Verdict)
	}
	return worst
}

// Run observes a control plane and makes every check. It changes nothing. What cannot be observed is not an error: the
// checks say what they need. An unknown id in Only or Skip is a usage error.
func Run(ctx context.Context, o Options) (*Report, error) {
	checks, err := choose(o.Only, o.Skip)
	if err != nil {
		return nil, err
	}
	seen, err := look(ctx, o)
	if err != nil {
		return nil, err
	}
	return &Report{Summary: seen.summary(), Results: run(seen, checks, o.Skip), Losses: seen.losses()}, nil
}

// look observes a control plane until Timeout. It returns an error only if ctx ends before.
func look(ctx context.Context, o Options) (*observation, error) {
	if o.Timeout == 0 {
		o.Timeout = 30 * time.Second
	}
	limited, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	seen := observe(limited, o)
	return seen, ctx.Err()
}

// observe asks all sources at the same time.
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
	if err := seen.observeElsewhere(ctx, o); err == nil && seen.etcd != nil {
		errs[etcdMembers] = nil
	}
	seen.dropStrangers()
	seen.addFlags()
	for i, err := range errs {
		if err != nil {
			seen.missing[part(i)] = err.Error()
		}
	}
	return seen
}

// observeAPI looks at Kubernetes, at this host, and at the apiservers. It does not wait for the other sources: a store
// that hangs would leave no time for the apiservers.
func (o *observation) observeAPI(ctx context.Context, options Options) error {
	err := o.observeKubernetes(ctx, options)
	o.observeHost(ctx, options)
	if o.endpoint == nil {
		o.endpoint = o.commonAddress()
	}
	o.knock(ctx)
	return err
}

// knock tries all apiservers and the common address.
func (o *observation) knock(ctx context.Context) {
	var all fail.Group
	name := ""
	if o.endpoint != nil {
		name, _, _ = net.SplitHostPort(o.endpoint.address)
	}
	for _, servers := range [][]server{o.servers, o.unlisted} {
		for i := range servers {
			all.Go(func() {
				servers[i].knock(ctx, name)
				servers[i].readKeys(ctx, o.api)
			})
		}
	}
	if o.endpoint != nil {
		all.Go(func() { o.endpoint.knock(ctx, samples*max(3, len(o.servers))) })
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
		case o.stacked():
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

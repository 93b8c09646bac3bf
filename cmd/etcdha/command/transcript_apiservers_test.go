package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// storyRegistry is the registry of a story. It is empty, as in an etcd without Kubernetes, until the story
// names an apiserver.
type storyRegistry struct {
	cluster  *membershiptest.Cluster
	revision int64
	marks    map[uint64]apiserver.Withdrawal
	servers  []*storyServer
	kept     bool  // etcd stores Kubernetes objects, but no apiserver is known
	unclear  error // why the apiservers cannot be read
}

// storyServer is a kube-apiserver of a story.
type storyServer struct {
	host, address string
	file          string
	stacked       string        // the only member that it uses; "": all of them
	agent         time.Duration // how long its agent takes to change the list; 0: it has no agent
	silent        time.Duration // time since the last report of its agent
	report        *apiserver.Report
}

// crashed returns an error once etcdha was killed.
func (r *storyRegistry) crashed(ctx context.Context) error {
	if _, err := r.cluster.Status(ctx, r.cluster.Endpoints()[0]); errors.Is(err, membershiptest.ErrCrashed) {
		return err
	}
	return nil
}

func (r *storyRegistry) Withdraw(_ context.Context, marks ...apiserver.Withdrawal) error {
	if r.cluster.Alarmed() {
		return fmt.Errorf("https://192.0.2.1:2379: %w", apiserver.ErrAlarmed)
	}
	r.revision++
	for _, mark := range marks {
		mark.Revision = r.revision
		r.marks[mark.ID] = mark
	}
	for _, s := range r.servers {
		if s.agent > 0 {
			r.cluster.After(s.agent, func() { r.report(s, true) })
		}
	}
	return nil
}

// report writes the report of an apiserver with the members that it uses now.
func (r *storyRegistry) report(s *storyServer, agent bool) {
	r.revision++
	s.report = &apiserver.Report{
		Host:      s.host,
		File:      s.file,
		Topology:  apiserver.External,
		ClusterID: 0xcdf818194e3a8c32,
		Agent:     agent,
		Revision:  r.revision,
		At:        r.cluster.Now().Add(-s.silent),
	}
	if s.stacked != "" {
		s.report.Topology, s.report.Members = apiserver.Stacked, []uint64{uint64(r.cluster.ID(s.stacked))}
		return
	}
	var list membership.List
	for _, endpoint := range r.cluster.Endpoints() {
		if l, err := r.cluster.NewOperator().Members(context.Background(), endpoint, false); err == nil {
			list = l
		}
	}
	for _, m := range list.Members {
		if _, marked := r.marks[uint64(m.ID)]; !marked {
			s.report.Members = append(s.report.Members, uint64(m.ID))
		}
	}
}

func (r *storyRegistry) Readmit(ctx context.Context, ids ...uint64) error {
	if err := r.crashed(ctx); err != nil {
		return err
	}
	for _, id := range ids {
		delete(r.marks, id)
	}
	return nil
}

func (r *storyRegistry) Withdrawals(context.Context) ([]apiserver.Withdrawal, int64, error) {
	return slices.Collect(maps.Values(r.marks)), r.revision, nil
}

func (r *storyRegistry) Forget(_ context.Context, report apiserver.Report) error {
	r.servers = slices.DeleteFunc(r.servers, func(s *storyServer) bool { return s.host == report.Host && s.file == report.File })
	return nil
}

func (r *storyRegistry) Kubernetes(context.Context) (bool, error) {
	return r.kept || len(r.servers) > 0, nil
}

func (r *storyRegistry) Report(context.Context, apiserver.Report) error { panic("not in stories") }

func (r *storyRegistry) Endpoints(ctx context.Context) ([]apiserver.Endpoint, error) {
	if err := r.crashed(ctx); err != nil {
		return nil, err
	}
	var out []apiserver.Endpoint
	for _, s := range r.servers {
		out = append(out, apiserver.Endpoint{Address: s.address, Port: 6443, Report: s.report})
	}
	return out, r.unclear
}

// apiserver adds a kube-apiserver that uses the cluster: HOST ADDRESS [agent=TIME] [silent=TIME]
// [stacked=MEMBER] [file=FILE]. See storyServer for the times.
func (r *storyRegistry) apiserver(words []string) error {
	s := &storyServer{host: words[0], address: words[1]}
	for _, word := range words[2:] {
		key, value, _ := strings.Cut(word, "=")
		var err error
		switch key {
		case "agent":
			s.agent, err = time.ParseDuration(value)
		case "silent":
			s.silent, err = time.ParseDuration(value)
		case "stacked":
			s.stacked = value
		case "file":
			s.file = value
		default:
			err = fmt.Errorf("unknown option %q", word)
		}
		if err != nil {
			return err
		}
	}

	hasAgent := s.agent > 0 || s.silent > 0
	if hasAgent || s.stacked != "" || s.file != "" {
		r.report(s, hasAgent)
	}
	r.servers = append(r.servers, s)
	return nil
}

// rewired writes the report of a host on which somebody has run etcdha apiserver rewire.
func (r *storyRegistry) rewired(host string) {
	for _, s := range r.servers {
		if s.host == host {
			s.stacked, s.silent = "", 0
			r.report(s, false)
		}
	}
}

// unnamed removes a host from default/kubernetes.
func (r *storyRegistry) unnamed(host string) {
	for _, s := range r.servers {
		if s.host == host {
			s.address = ""
		}
	}
}

// mark withdraws a member. The command that did so was killed ago, and the agents have followed its mark.
func (r *storyRegistry) mark(member string, ago time.Duration) {
	r.revision++
	id := uint64(r.cluster.ID(member))
	r.marks[id] = apiserver.Withdrawal{ID: id, Name: member, Who: "ops@cp-9 (pid 1)", Since: r.cluster.Now().Add(-ago), Revision: r.revision}
	for _, s := range r.servers {
		if s.report != nil {
			r.report(s, s.report.Agent)
		}
	}
}

// marked lists the members that are still withdrawn.
func (r *storyRegistry) marked() string {
	var names []string
	for _, mark := range r.marks {
		names = append(names, mark.Name)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// errEncrypted is the error of the real registry for endpoints that it cannot read.
var errEncrypted = fail.Unsafef("read which apiservers there are: it is encrypted at rest")

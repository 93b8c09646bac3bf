package initcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/snapshot"
)

// listTimeout limits a request to one member. It allows for a busy member.
const listTimeout = 10 * time.Second

func (s *setup) namedHosts() []string { return cmdline.SplitLists(s.hosts.Value()...) }

// setUpHosts starts the service on this host, and then installs and starts it on each of the other hosts in turn.
func (s *setup) setUpHosts(ctx context.Context, f *config.File) error {
	if len(s.others) == 0 {
		return s.installer.Restart(ctx)
	}

	sent, err := s.installer.Pack(ctx, f)
	if err != nil {
		return err
	}
	s.session.Approved()

	if err := s.installer.Restart(ctx); err != nil {
		return err
	}
	for _, store := range f.Stores {
		if store.IsDirectory() {
			s.warn("store", "unless %s is on shared storage, each node will see only its own backups and change log", store.URL)
		}
	}

	var failed []string
	var hints []advice.Hint
	var errs []error
	for _, h := range s.others {
		name := h.name
		err := s.setUpHost(ctx, h, sent)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			console.PrintCheck(s.out, snapshot.Check{Name: "host", Verdict: snapshot.Mismatch, Detail: "could not be set up"})
			failed = append(failed, name)
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
			if hint := fail.Hint(err); !hint.IsZero() {
				hints = append(hints, advice.Hintf("%s: %s", name, hint))
			}
		}
	}

	if len(failed) == 0 {
		return nil
	}
	hints = append(hints, advice.Hintf("to retry the failed hosts, run here: %s", initHosts(strings.Join(failed, ","))))
	return fail.ReplaceHint(errors.Join(errs...), "%s", advice.Lines(hints...))
}

func (s *setup) setUpHost(ctx context.Context, h otherHost, sent *hostservice.Bundle) error {
	console.Printf(s.out, "\n%s:\n", h.name)
	if h.loginErr != nil {
		return h.loginErr
	}

	data, err := json.Marshal(sent)
	if err != nil {
		return err
	}

	stop := s.Waiting(func() string { return "set up " + h.name })
	printed, err := h.machine.Run(ctx, provision.JoinService(data), nil)
	stop()

	// The output of the host may have commands, which must not be wrapped.
	console.PrintIndented(console.Verbatim(s.out), "", advice.Prose(printed))
	if err == nil && h.report.Etcd.NeedsGuard {
		s.hasUnguardedHost = true
	}
	return err
}

// printInstallation prints the daemon's configuration and secrets, so that they can be copied to another host. It
// implements [provision.PackStep].
func (s *setup) printInstallation(ctx context.Context) error {
	f, err := option.ReadConfig(s.config)
	if err != nil {
		return err
	}

	s.out = s.Stderr
	sent, err := s.installer.Pack(ctx, f)
	if err != nil {
		return err
	}

	sent.IsQuiet = true // a change of members is planned work
	return json.NewEncoder(s.Private(s.Stdout)).Encode(sent)
}

// printUnfinished prints the work that other commands have left unfinished on this host and in the configured clusters.
func (s *setup) printUnfinished(ctx context.Context, f *config.File) {
	// If init on another host is setting up this host (stepJoin), that init holds this host's lock. The lock is then not a
	// sign of unfinished work.
	all := unfinished.OnHost(cmdline.Now(), s.step != stepJoin && remote.IsLocked(cmdline.Now()))
	for _, c := range f.Clusters {
		found := askAny(ctx, c, func(ctx context.Context, client *clientv3.Client) (*[]unfinished.Work, error) {
			// InCluster reports no error, so make sure first that this member answers.
			if _, err := client.MemberList(ctx, clientv3.WithSerializable()); err != nil {
				return nil, err
			}
			return new(unfinished.InCluster(ctx, client.ActiveConnection())), nil
		})
		if found != nil {
			all = append(all, *found...)
		}
	}
	option.PrintUnfinished(s.Call, s.out, unfinished.Findings(all...))
}

// listMembers returns a cluster's member list, or nil if no member answers.
func listMembers(ctx context.Context, c config.Cluster) *clientv3.MemberListResponse {
	return askAny(ctx, c, func(ctx context.Context, client *clientv3.Client) (*clientv3.MemberListResponse, error) {
		return client.MemberList(ctx, clientv3.WithSerializable())
	})
}

// countMembers returns the number of a cluster's members, or 0 if no member answers.
func countMembers(ctx context.Context, c config.Cluster) int {
	if list := listMembers(ctx, c); list != nil {
		return len(list.Members)
	}
	return 0
}

// askAny sends a request to a configured cluster with [etcdclient.AskAny], and returns the response, or nil.
func askAny[T any](ctx context.Context, c config.Cluster, ask func(context.Context, *clientv3.Client) (*T, error)) *T {
	etcd := option.Settings{Live: &c}.Client()
	all := endpoints.NewFinder(&c, slog.New(slog.DiscardHandler)).Complete(ctx, *etcd)

	return etcdclient.AskAny(ctx, all, func(ctx context.Context, endpoint string) (*T, error) {
		client, err := etcd.DialWithin(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		defer client.Close()

		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		return ask(ctx, client)
	}).Value
}

// clusterID returns the id of the cluster that this host reaches with a configuration, or 0.
func clusterID(ctx context.Context, c config.Cluster) uint64 {
	if list := listMembers(ctx, c); list != nil {
		return list.Header.ClusterId
	}
	return 0
}

// otherHosts returns the addresses of the other members in the clusters that have a member on this host.
func otherHosts(ctx context.Context, f *config.File) (all []string) {
	for _, c := range f.Clusters {
		list := listMembers(ctx, c)
		if list == nil {
			continue
		}

		var others []string
		own := ""
		for _, m := range list.Members {
			names := etcdclient.Hosts(m.PeerURLs...)
			if len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return host.IsNamed(ctx, name) }) {
				others = append(others, names[0])
			} else if len(names) > 0 {
				own = names[0]
			}
		}

		if len(others) < len(list.Members) {
			all = append(all, withKeys(ctx, c, own, others)...)
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

package observe

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// compareVoters records in h whether the running voters have different data. It uses the same comparison as "etcdha
// member status".
func (all clients) compareVoters(ctx context.Context, h *recovery.Host, now func() time.Time) {
	voters := runningVoters(h)
	if len(voters) < 2 {
		return
	}

	var urls []string
	for _, m := range voters {
		urls = append(urls, m.ClientURLs...)
	}

	for _, config := range all {
		seen, err := observeOnly(ctx, config, urls, now)
		if err != nil {
			continue
		}

		answering := slices.DeleteFunc(seen.Listed(), func(m *membership.Member) bool { return m.Status == nil })
		h.Etcd.SeesDivergence = seen.HasDiverged()
		h.Etcd.CannotCompare = len(answering) < len(voters)
		return
	}
	h.Etcd.CannotCompare = true
}

// runningVoters returns the voters of the host's cluster that answer at their peer URLs.
func runningVoters(h *recovery.Host) (voters []dbfile.Member) {
	if h.Etcd.Serving == nil {
		return nil
	}

	answers := func(url string) bool { return h.Links[url].State == recovery.Answers }
	for _, m := range h.Etcd.Serving.Members {
		if !m.IsLearner && slices.ContainsFunc(m.PeerURLs, answers) {
			voters = append(voters, m)
		}
	}
	return voters
}

// observeOnly reads the status of only the members at the given URLs. The members must be read at almost the same time,
// because writes in between would hide a difference in their revisions. To avoid delays, observeOnly first logs in to every
// member, and leaves out the members that are down.
func observeOnly(ctx context.Context, config etcdclient.Config, urls []string, now func() time.Time) (*membership.Observation, error) {
	config.CommandTimeout = answerTimeout
	client := membership.Connect(config, now)
	defer client.Close()

	errs := queryAll(urls, func(url string) error {
		ctx, cancel := context.WithTimeout(ctx, membership.AnswerTimeout)
		defer cancel()
		_, err := client.Status(ctx, url)
		return err
	})
	urls = slices.DeleteFunc(slices.Clone(urls), func(url string) bool { return errs[url] != nil })

	return membership.Observe(ctx, limitedReader{client, urls}, membership.ObserveOptions{Endpoints: urls, Timeout: connectTimeout, Now: now})
}

// A limitedReader is a membership.Reader that contacts only the listed endpoints.
type limitedReader struct {
	membership.Reader
	endpoints []string
}

var errNotAsked = errors.New("the member was not asked")

func (r limitedReader) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	if !slices.Contains(r.endpoints, endpoint) {
		return membership.Status{}, errNotAsked
	}
	return r.Reader.Status(ctx, endpoint)
}

func (r limitedReader) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if !slices.Contains(r.endpoints, endpoint) {
		return membership.List{}, errNotAsked
	}
	return r.Reader.Members(ctx, endpoint, linearizable)
}

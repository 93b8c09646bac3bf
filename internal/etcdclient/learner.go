package etcdclient

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// ErrLearner means that a request failed because the member is a learner. A learner answers only a request for its status, a
// serializable read and a request for a snapshot. It does not even list the members.
var ErrLearner = errors.New("the member is a learner")

var learnerHint = advice.Hintf("a learner serves almost no requests, so use the client URL of a voter; if no voter is left: %s",
	advice.Command("etcdha recover"))

// isLearnerRefusal reports whether err is the unwrapped error with which a learner refuses a request. Its gRPC code is no
// evidence, because etcd 3.5 uses Unavailable.
func isLearnerRefusal(err error) bool {
	return errors.Is(rpctypes.Error(err), rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner))
}

// IsLearner reports whether a learner answers at an endpoint within a second. It needs no login, because a learner refuses a
// request before it checks the user.
func (c Config) IsLearner(ctx context.Context, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, reachabilityTimeout)
	defer cancel()

	c.User, c.Password, c.Token = "", "", ""
	client, err := c.DialWithin(ctx, endpoint)
	if err != nil {
		return false
	}
	defer client.Close()

	_, err = pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	return isLearnerRefusal(err)
}

// VotersOf returns the client URLs of the voters in the cluster of the learner at an endpoint. It reads the member list at the
// learner's peer URL, and returns nil if that URL is unknown or rejects the client certificate.
//
// Any local user can listen at a guessed peer URL, and name an address that would get the password. If c has a login, VotersOf
// therefore guesses only if servers must show a certificate from the CA of c. It then omits voters without TLS.
func (c Config) VotersOf(ctx context.Context, learner string) (urls []string) {
	tlsConfig, err := c.TLS()
	if err != nil {
		return nil
	}

	peerURLs := c.advertisedPeerURLs(ctx, learner)
	hasLogin := c.User != "" || c.Token != ""
	isVerified := c.CACert != "" && !c.InsecureSkipVerify && strings.HasPrefix(c.URL(learner), "https://")
	if !hasLogin || isVerified {
		peerURLs = append(peerURLs, peerURL(learner, tlsConfig != nil))
	}

	// A peer URL may be a guess, and lead to another etcd.
	isLearner := func(m peer) bool { return m.IsLearner && HasPortOf(m.ClientURLs, learner) }

	for _, url := range peerURLs {
		members, _ := fetchPeerMembers(ctx, url, tlsConfig) // after an error, the next URL is tried
		if !slices.ContainsFunc(members, isLearner) {
			continue
		}

		for _, m := range members {
			if !m.IsLearner {
				urls = append(urls, m.ClientURLs...)
			}
		}
		if hasLogin && isVerified {
			return slices.DeleteFunc(urls, func(url string) bool { return !strings.HasPrefix(url, "https://") })
		}
		return urls
	}
	return nil
}

// advertisedPeerURLs returns the peer URLs on the command line that the member at an endpoint publishes. For a loopback endpoint,
// it adds the peer URLs in this host's files. Neither needs access to etcd's process, which the service cannot see.
func (c Config) advertisedPeerURLs(ctx context.Context, endpoint string) []string {
	const setting = "initial-advertise-peer-urls"

	ctx, cancel := context.WithTimeout(ctx, reachabilityTimeout)
	defer cancel()

	var vars struct{ Cmdline []string }
	if resp, err := c.Get(ctx, endpoint, "/debug/vars"); err == nil {
		_ = json.NewDecoder(resp.Body).Decode(&vars) // the command line stays empty
		_ = resp.Body.Close()
	}

	urls := etcdflags.Values(vars.Cmdline, setting)
	if len(urls) == 0 && OnLoopback(endpoint) {
		return etcdflags.Values(etcdflags.OfHost("/").Flags, setting)
	}
	return urls
}

// HasPortOf reports whether any of the URLs has the port of an endpoint.
func HasPortOf(urls []string, endpoint string) bool {
	_, port, err := net.SplitHostPort(hostOf(endpoint))
	return err == nil && slices.ContainsFunc(urls, func(url string) bool { return strings.HasSuffix(hostOf(url), ":"+port) })
}

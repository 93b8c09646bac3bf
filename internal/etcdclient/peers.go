package etcdclient

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// peer is an entry in the member list that etcd serves at its peer URL.
type peer struct {
	Name       string
	PeerURLs   []string
	ClientURLs []string
	IsLearner  bool
}

// peerURL returns the peer URL of the member at a client endpoint. For a local member, it reads the flags of the etcd
// process. Otherwise it assumes the conventional peer port, which is the client port plus one.
func peerURL(endpoint string, secure bool) string {
	host, port, err := net.SplitHostPort(hostOf(endpoint))
	if err != nil {
		return ""
	}

	if ipaddress.IsLoopback(host) {
		for _, member := range datadir.Running() {
			flags := etcdflags.OfProcess(member.PID)
			clients, _ := etcdflags.Value(flags, "listen-client-urls")
			peers, ok := etcdflags.Value(flags, "initial-advertise-peer-urls")
			if ok && slices.ContainsFunc(strings.Split(clients, ","), func(u string) bool { return strings.HasSuffix(u, ":"+port) }) {
				first, _, _ := strings.Cut(peers, ",")
				return first
			}
		}
	}

	number, _ := strconv.Atoi(port)
	scheme := "http"
	if secure {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(number+1))
}

// maxMemberListSize limits the size of a member list in bytes.
const maxMemberListSize = 1 << 20

// fetchPeerMembers fetches the member list from the peer URL of an etcd. The peer URL responds as soon as etcd runs, even without quorum.
func fetchPeerMembers(ctx context.Context, peerURL string, tlsConfig *tls.Config) ([]peer, error) {
	ctx, cancel := context.WithTimeout(ctx, reachabilityTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, peerURL+"/members", nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	var members []peer // the field names match etcd's JSON
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxMemberListSize)).Decode(&members); err != nil {
		return nil, fmt.Errorf("%s: read members: %w", peerURL, err)
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("%s: no members", peerURL)
	}
	return members, nil
}

// notListening returns the name and peer URLs of each member that does not accept TCP connections at any of its peer URLs.
func notListening(ctx context.Context, members []peer) []string {
	listens := make([]bool, len(members))
	var all fail.Group
	for i, m := range members {
		all.Go(func() {
			listens[i] = slices.ContainsFunc(m.PeerURLs, func(peerURL string) bool {
				u, err := url.Parse(peerURL)
				if err != nil {
					return false
				}

				conn, err := (&net.Dialer{Timeout: reachabilityTimeout}).DialContext(ctx, "tcp", u.Host)
				if err != nil {
					return false
				}
				_ = conn.Close()
				return true
			})
		})
	}
	all.Wait()

	var missing []string
	for i, m := range members {
		if !listens[i] {
			missing = append(missing, m.Name+" ("+strings.Join(m.PeerURLs, ",")+")")
		}
	}
	return missing
}

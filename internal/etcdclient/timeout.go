package etcdclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/silence"
)

// etcd opens its client port at startup, but answers clients only after it has found a majority of the members.
// The peer port answers from the start.

// ErrSearching means that an etcd has not found a majority of the members yet.
var ErrSearching = errors.New("is waiting for a majority of the members")

// reachabilityTimeout limits each probe that investigates a timeout. It is long enough for a running server to respond, and
// short enough for a waiting user.
const reachabilityTimeout = time.Second

// investigationTime is the time that is needed to tell a host that is off from an etcd that does not respond.
const investigationTime = 3 * reachabilityTimeout / 2

// noAnswer is the failure reason for a request that timed out.
const noAnswer = "no answer in time"

// noConnection is the failure reason for a timeout in which no TCP connection was established.
const noConnection = "no connection in time"

// localTimeout is the timeout for a request to a member on this host. A healthy local member responds much sooner.
const localTimeout = 2 * time.Second

// Answers returns an error if the member at a local endpoint does not serve clients. A member that denies the request
// counts as serving.
func (c Config) Answers(ctx context.Context, endpoint string) error {
	_, err := c.MembersAt(ctx, endpoint)
	return err
}

// MembersAt is like [Config.Answers], but also returns the member's list of its cluster. The list is nil if the member denies
// the request.
func (c Config) MembersAt(ctx context.Context, endpoint string) (*pb.MemberListResponse, error) {
	client, err := c.DialWithin(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()

	// MemberList needs no quorum.
	list, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	if isLearnerRefusal(err) {
		return nil, nil
	}

	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unimplemented:
		return nil, Explain(endpoint, err)
	default:
		return list, nil
	}
}

// IsTimeout reports whether a request has run out of time.
func IsTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
}

// Silence investigates why a request timed out, and returns a more specific error. It returns errors other than timeouts
// unchanged. The caller must pass a live context, not the expired context of the request.
func (c Config) Silence(ctx context.Context, endpoint string, err error) error {
	if !IsTimeout(err) || ctx.Err() != nil {
		return err
	}

	memory := silence.Of(ctx).Members
	if memory == nil {
		return c.investigate(ctx, endpoint, err)
	}

	// A request can end before its context, because of earlier waits. A probe that is cut short would give a wrong reason.
	if left, isLimited := memory.Left(ctx); isLimited && left < investigationTime {
		return err
	}
	return memory.Reason(ctx, hostOf(endpoint), func() error { return c.investigate(ctx, endpoint, err) })
}

// investigate probes an endpoint after the timeout err.
func (c Config) investigate(ctx context.Context, endpoint string, err error) error {
	tlsConfig, tlsErr := c.TLS()
	if tlsErr != nil {
		return tlsErr
	}
	if strings.HasPrefix(endpoint, "http://") {
		tlsConfig = nil
	}

	conn, dialErr := (&net.Dialer{Timeout: reachabilityTimeout}).DialContext(ctx, networkOf(endpoint), hostOf(endpoint))
	if proxy := proxyFor(endpoint); dialErr != nil && proxy != nil {
		return withReason(endpoint, err, noConnection,
			advice.Hintf("check the address, whether the host is up, and the proxy %s set in HTTPS_PROXY", proxy.Host))
	}
	if dialErr != nil {
		return withReason(endpoint, err, noConnection,
			advice.Prose("check the address, and whether its host is up; if the host is up, a firewall is dropping packets"))
	}
	defer conn.Close()

	if tlsConfig != nil {
		if old := c.outOfDate(endpoint, err); old != nil {
			return old
		}
	}
	if responds(ctx, conn, tlsConfig) {
		return withReason(endpoint, err, noAnswer, advice.Prose("the member is up, but slow: increase the timeout, or reduce its load"))
	}
	return c.noMajorityError(ctx, endpoint, tlsConfig, err)
}

// withReason wraps the error of a request with the given reason and hint.
func withReason(endpoint string, err error, reason string, hint advice.Hint) error {
	if known, ok := errors.AsType[*endpointError](err); ok {
		err = known.err // drop the earlier, less specific reason and hint
	}
	return fail.WithHint(&endpointError{endpoint, reason, err}, "%s", hint)
}

// responds reports whether a server responds on a new connection before the timeout. An error response also counts.
func responds(ctx context.Context, conn net.Conn, tlsConfig *tls.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, reachabilityTimeout)
	defer cancel()

	var err error
	if tlsConfig == nil {
		_, _, err = anonymous.Get(ctx, conn, "/version")
	} else {
		tlsConfig = tlsConfig.Clone()
		tlsConfig.InsecureSkipVerify = true
		err = tls.Client(conn, tlsConfig).HandshakeContext(ctx)
	}

	netErr, ok := errors.AsType[net.Error](err)
	return !ok || !netErr.Timeout()
}

// noMajorityError builds the error for an etcd that accepts connections but does not serve clients yet. The error names the
// unreachable members, if they are known.
func (c Config) noMajorityError(ctx context.Context, endpoint string, tlsConfig *tls.Config, err error) error {
	start := advice.Prose("start etcd on the other members' hosts; if a majority starts, nothing is lost\n" +
		"if the other members are already running, their addresses may have changed: docs/recover.md#new-addresses\n" +
		"if a majority will never start: docs/recover.md")

	members, askErr := fetchPeerMembers(ctx, peerURL(endpoint, tlsConfig != nil), tlsConfig)
	if askErr != nil {
		if p, ok := parseValidityProblem(askErr.Error()); ok {
			return withReason(endpoint, errors.Join(ErrSearching, err),
				"etcd cannot reach the other members, because its peer certificate "+p.text, p.hint)
		}
		return withReason(endpoint, err,
			noAnswer+": the endpoint accepts connections, so it may be an etcd member that "+ErrSearching.Error(), start)
	}

	err = errors.Join(ErrSearching, err)
	missing := notListening(ctx, members)
	if len(missing) == 0 {
		return withReason(endpoint, err, "etcd is running, but "+ErrSearching.Error()+
			". All members accept connections, so they may still be connecting to each other",
			advice.Prose("try again in a minute; if the members still do not connect, check etcd's log"))
	}
	return withReason(endpoint, err, "etcd is running, but "+ErrSearching.Error()+": no answer from "+strings.Join(missing, " and "), start)
}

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

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
)

// An etcd opens its port for clients when it starts, and answers there only after it has found a majority of the members.
// Until then, it already answers other members.

// ErrSearching means that an etcd has not found a majority of the members yet.
var ErrSearching = errors.New("is waiting for a majority of the members")

// silenceTimeout is long for one answer of a server that is up, and short for a person who waits.
const silenceTimeout = time.Second

// noAnswer is the reason if a request takes too long.
const noAnswer = "no answer in time"

// noConnection is the reason if not even a connection is made.
const noConnection = "no connection in time"

// ownTimeout is long for a member that serves the programs on its host.
const ownTimeout = 2 * time.Second

// Answers returns an error if the member at an endpoint of this host serves no clients. A refusal is an answer.
func (c Config) Answers(ctx context.Context, endpoint string) error {
	client, err := c.Dial(endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, ownTimeout)
	defer cancel()
	_, err = pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{}) // needs neither quorum nor permissions
	if code := status.Code(err); code != codes.Unavailable && code != codes.DeadlineExceeded {
		return nil
	}
	return Explain(endpoint, err)
}

// IsTimeout reports whether a request has run out of time.
func IsTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
}

// Silence finds out why a server gave no answer in time. It returns any other error as it is. ctx is not that of the
// request, whose time is over.
func (c Config) Silence(ctx context.Context, endpoint string, err error) error {
	if !IsTimeout(err) || ctx.Err() != nil {
		return err
	}
	security, tlsErr := c.TLS()
	if tlsErr != nil {
		return tlsErr
	}
	if strings.HasPrefix(endpoint, "http://") {
		security = nil
	}
	conn, dialErr := (&net.Dialer{Timeout: silenceTimeout}).DialContext(ctx, "tcp", hostOf(endpoint))
	if proxy := proxyFor(endpoint); dialErr != nil && proxy != nil {
		return because(endpoint, err, noConnection,
			"check the address, whether the host is up, and the proxy "+proxy.Host+" set in HTTPS_PROXY")
	}
	if dialErr != nil {
		return because(endpoint, err, noConnection,
			"check the address, and whether its host is up; if the host is up, a firewall is dropping packets")
	}
	defer conn.Close()
	if security != nil {
		if old := c.outOfDate(endpoint, err); old != nil {
			return old
		}
	}
	if serves(ctx, conn, security) {
		return because(endpoint, err, noAnswer, "the member is up, but slow: increase the timeout, or reduce its load")
	}
	return c.searching(ctx, endpoint, security, err)
}

// because returns an error with a reason and a hint of its own.
func because(endpoint string, err error, reason, hint string) error {
	if known, ok := errors.AsType[*endpointError](err); ok {
		err = known.err // without the hint for an unknown reason
	}
	return fail.WithHint(&endpointError{endpoint, reason, err}, "%s", hint)
}

// serves reports whether a server answers on a new connection, whatever it says.
func serves(ctx context.Context, conn net.Conn, security *tls.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	var err error
	if security == nil {
		_, _, err = anonymous.Get(ctx, conn, "/version")
	} else {
		security = security.Clone()
		security.InsecureSkipVerify = true
		err = tls.Client(conn, security).HandshakeContext(ctx)
	}
	late, ok := errors.AsType[net.Error](err)
	return !ok || !late.Timeout()
}

// searching returns the error of an etcd that serves no clients yet. It names the members that are missing.
func (c Config) searching(ctx context.Context, endpoint string, security *tls.Config, err error) error {
	const start = "start etcd on the other members' hosts; if a majority starts, nothing is lost\n" +
		"if the other members are already running, their addresses may have changed: docs/recover.md#new-addresses\n" +
		"if a majority will never start: docs/recover.md"
	members, askErr := askPeer(ctx, peerURL(endpoint, security != nil), security)
	if askErr != nil {
		if p, ok := parsePeriod(askErr.Error()); ok {
			return because(endpoint, errors.Join(ErrSearching, err),
				"etcd cannot reach the other members, because its peer certificate "+p.text, p.hint)
		}
		return because(endpoint, err,
			noAnswer+": the endpoint accepts connections, so it may be an etcd member that "+ErrSearching.Error(), start)
	}
	err = errors.Join(ErrSearching, err)
	missing := notListening(ctx, members)
	if len(missing) == 0 {
		return because(endpoint, err, "etcd is running, but "+ErrSearching.Error()+
			". All members accept connections, so they may still be connecting to each other",
			"try again in a minute; if the members still do not connect, check etcd's log")
	}
	return because(endpoint, err, "etcd is running, but "+ErrSearching.Error()+": no answer from "+strings.Join(missing, " and "), start)
}

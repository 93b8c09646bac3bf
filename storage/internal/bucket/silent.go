package bucket

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/silence"
)

const (
	// giveUpAfter is how long a command that a person waits for tries to connect to a server, over all its requests.
	giveUpAfter = 30 * time.Second

	// noticeAfter is how long such a command waits for a connection before it says so.
	noticeAfter = 3 * time.Second
)

// ErrGaveUp means that a command has waited long enough for a connection. The request must not be retried.
var ErrGaveUp = errors.New("no connection in " + giveUpAfter.String())

// silentHint is the hint for [ErrGaveUp].
const silentHint = "check the endpoint, and whether its host is up; if the host is up, a firewall is dropping packets"

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// impatient returns a dial function that follows the [silence.Policy] of its context.
func impatient(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (conn net.Conn, _ error) {
		policy := silence.Of(ctx)
		if policy.Buckets == nil || isMetadataService(address) {
			return dial(ctx, network, address)
		}

		limit := giveUpAfter
		if policy.KeepsTrying {
			limit = math.MaxInt64
		}

		notice := time.AfterFunc(max(noticeAfter-policy.Buckets.Waited(address), 0), func() {
			if policy.Buckets.Announce(address) {
				policy.Log.Warn("waiting for a connection to the server of a store", "server", address)
			}
		})
		defer notice.Stop()

		err := policy.Buckets.Await(ctx, address, limit, func(ctx context.Context) (err error) {
			conn, err = dial(ctx, network, address)
			return err
		})
		if err != nil && policy.Buckets.Waited(address) >= limit {
			return nil, fmt.Errorf("%s: %w", address, ErrGaveUp)
		}
		return conn, err
	}
}

// isMetadataService reports whether an address is that of a service that issues credentials. Such an address is silent outside
// of a cloud, and the SDKs give up on it by themselves.
func isMetadataService(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return isLocal(host) && !ipaddress.IsLoopback(host)
}

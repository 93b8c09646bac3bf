package provision

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"syscall"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// Ports is the request for [Connect].
type Ports struct {
	Open []string // URLs at which etcd listens
	New  []string // URLs at which it will listen
}

// connect finds a firewall between this host and some ports. One that answers as a closed port does is not found at a new one.
func (*Local) connect(ctx context.Context, p Ports) (None, error) {
	for i, text := range append(p.Open, p.New...) {
		u, err := url.Parse(text)
		if err != nil {
			return None{}, err
		}
		conn, err := (&net.Dialer{Timeout: membership.AnswerTimeout}).DialContext(ctx, "tcp", u.Host)
		switch isNew := i >= len(p.Open); {
		case err == nil:
			_ = conn.Close() // it was not used
		case !isNew || !errors.Is(err, syscall.ECONNREFUSED):
			return None{}, fail.WithHint(fail.As(fail.ErrUnsafe, fmt.Errorf("cannot connect to %s: %w", text, err)),
				"open TCP port %s in the firewall of %s, and in any between the hosts", u.Port(), u.Hostname())
		}
	}
	return None{}, nil
}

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

// Ports is the request for [Connect]: the URLs that a host must be able to reach. Each field is a list of groups of URLs.
// The host must reach at least one URL of every group.
type Ports struct {
	Open [][]string // URLs at which etcd already listens
	New  [][]string // URLs at which etcd will listen
}

// connect checks that no firewall keeps this host from reaching the URLs in p. Nothing listens at the URLs in [Ports.New]
// yet, so a refused connection counts as success for them. As a consequence, connect misses a firewall that actively
// refuses connections to those URLs.
func (*Local) connect(ctx context.Context, p Ports) (_ None, err error) {
	for i, urls := range append(p.Open, p.New...) {
		isNew := i >= len(p.Open)
		for _, text := range urls {
			err = dial(ctx, text)
			if err == nil || isNew && errors.Is(err, syscall.ECONNREFUSED) {
				err = nil
				break
			}
		}
		if err != nil {
			return None{}, err
		}
	}
	return None{}, nil
}

func dial(ctx context.Context, text string) error {
	u, err := url.Parse(text)
	if err != nil {
		return err
	}

	conn, err := (&net.Dialer{Timeout: membership.AnswerTimeout}).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return fail.WithHint(fail.As(fail.ErrUnsafe, fmt.Errorf("cannot connect to %s: %w", text, err)),
			"open TCP port %s in the firewall of %s, and in any between the hosts", u.Port(), u.Hostname())
	}
	return conn.Close()
}

package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// discoverTimeout limits the SRV lookup. The resolver may try several DNS servers, and each attempt can take seconds.
const discoverTimeout = 30 * time.Second

// Discover returns the client URLs in the SRV records of a domain, like etcdctl --discovery-srv. The service argument is
// an optional suffix for the record names. The result includes http:// URLs only if insecure is true.
func Discover(ctx context.Context, domain, service string, insecure bool) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()

	// GetClient takes no context, so it runs in the background and is abandoned after the timeout.
	found, err := timer.Start(func() (*srv.SRVClients, error) { return srv.GetClient("etcd-client", domain, service) }).Wait(ctx, 0, nil)
	if errors.Is(err, timer.ErrAbandoned) {
		err = ctx.Err()
	}
	if err != nil {
		return nil, fail.WithHint(fmt.Errorf("discover etcd in %s: %w", domain, err), "%s", srvHint(domain, service))
	}

	var urls []string
	for _, url := range found.Endpoints {
		if insecure || !strings.HasPrefix(url, "http://") {
			urls = append(urls, trimRootDot(url))
		}
	}
	if len(urls) == 0 {
		return nil, fail.WithHint(fmt.Errorf("discover etcd in %s: the SRV records list no https:// server", domain), "%s",
			srvHint(domain, service))
	}
	return urls, nil
}

// trimRootDot removes the dot at the end of a fully qualified host name.
func trimRootDot(url string) string {
	colon := strings.LastIndex(url, ":")
	return strings.TrimSuffix(url[:colon], ".") + url[colon:]
}

func srvHint(domain, service string) string {
	record := func(scheme string) string {
		return "_" + srv.GetSRVService("etcd-client", service, scheme) + "._tcp." + domain
	}
	return fmt.Sprintf("the members must be listed in the SRV records %s for https://, and %s for http://", record("https"), record("http"))
}

// peerLookupTimeout limits [DiscoverPeers]. It is short, because DNS may be down in a disaster.
const peerLookupTimeout = 3 * time.Second

// DiscoverPeers returns the peer URLs in the SRV records from which etcd --discovery-srv bootstraps. It returns none after an error.
func DiscoverPeers(ctx context.Context, domain, service string) (urls []string) {
	ctx, cancel := context.WithTimeout(ctx, peerLookupTimeout)
	defer cancel()

	for _, scheme := range []string{"https", "http"} {
		_, records, _ := net.DefaultResolver.LookupSRV(ctx, srv.GetSRVService("etcd-server", service, scheme), "tcp", domain)
		for _, r := range records {
			urls = append(urls, scheme+"://"+net.JoinHostPort(strings.TrimSuffix(r.Target, "."), fmt.Sprint(r.Port)))
		}
	}
	return urls
}

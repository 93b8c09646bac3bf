package etcdclient

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Advertised returns the configured endpoints followed by the client URLs of all members. It uses the member list of the
// first endpoint that responds, and returns nil if no endpoint responds within six seconds.
func (c Config) Advertised(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, 3*localTimeout)
	defer cancel()

	answers := make(chan []string, len(c.Endpoints))
	for _, endpoint := range c.Endpoints {
		go func() { answers <- c.advertisedBy(ctx, endpoint) }()
	}

	for range c.Endpoints {
		if urls := <-answers; urls != nil {
			return Learn(c.Endpoints, urls)
		}
	}
	return nil
}

func (c Config) advertisedBy(ctx context.Context, endpoint string) (urls []string) {
	client, err := c.Dial(endpoint)
	if err != nil {
		return nil
	}
	defer client.Close()

	list, _ := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	for _, m := range list.GetMembers() {
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

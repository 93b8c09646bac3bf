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

	r := AskAny(ctx, c.Endpoints, c.advertisedBy)
	if r.Err != nil {
		return nil
	}
	return Learn(c.Endpoints, r.Value)
}

func (c Config) advertisedBy(ctx context.Context, endpoint string) (urls []string, _ error) {
	client, err := c.DialWithin(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	list, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	for _, m := range list.GetMembers() {
		urls = append(urls, m.ClientURLs...)
	}
	return urls, err
}

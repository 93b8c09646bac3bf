package host

import (
	"context"
	"log/slog"
	"net"
	"net/url"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// StoredMembers are the members that a data directory lists.
type StoredMembers struct {
	ClusterID uint64   // 0 if the WAL cannot be read
	URLs      []string // client URLs of all members
	OwnURLs   []string // client URLs of the member that the data directory belongs to
}

// MembersIn reads the member list from an etcd data directory. The result is empty if the directory cannot be read.
//
// localEndpoint is the endpoint of the member on this host. [clientURLs] uses it to guess client URLs that the directory
// does not record.
func MembersIn(ctx context.Context, log *slog.Logger, dir, localEndpoint string) StoredMembers {
	files := datadir.In(dir)
	owner := readOwner(ctx, log, files)

	stored := StoredMembers{ClusterID: owner.Cluster}
	for _, m := range ReadDB(ctx, log, files.DB).Members {
		urls := clientURLs(m, localEndpoint)
		stored.URLs = append(stored.URLs, urls...)
		if m.ID == owner.Member {
			stored.OwnURLs = urls
		}
	}
	return stored
}

// readOwner reads the cluster ID and the member ID from the WAL. It returns the zero value if that fails or exceeds diskTimeout.
func readOwner(ctx context.Context, log *slog.Logger, files datadir.Files) datadir.Owner {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()

	owner, err := timer.Within(ctx, log, 0, files.Owner)
	if err != nil {
		log.Debug("cannot read the etcd WAL on this host", "dir", files.WAL, "error", err)
	}
	return owner
}

// clientURLs returns a member's client URLs. etcd 3.5.1 to 3.5.19 do not write client URLs to the db, so clientURLs
// guesses them if they are missing. Each guess combines the host of a peer URL with the scheme and port of the local
// endpoint.
func clientURLs(m dbfile.Member, local string) (urls []string) {
	like, err := url.Parse(local)
	if len(m.ClientURLs) > 0 || err != nil {
		return m.ClientURLs
	}

	for _, name := range etcdclient.Hosts(m.PeerURLs...) {
		urls = append(urls, like.Scheme+"://"+net.JoinHostPort(name, like.Port()))
	}
	return urls
}

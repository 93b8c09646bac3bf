package capture

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// member is a connection to the etcd member that the capture watches.
type member struct {
	name     string
	endpoint string
	cluster  uint64
	client   *clientv3.Client
	timeout  time.Duration // timeout for short requests
}

// maxReply is the maximum size of a member's response in bytes. It is enough for the deletion of about 900,000 keys, or
// for a list of three million leases.
const maxReply = 64 << 20

func dial(config etcdclient.Config, chosen *snapshot.Member) (*member, error) {
	config.MaxReply = maxReply
	client, err := config.Dial(chosen.Endpoint)
	if err != nil {
		return nil, err
	}
	return &member{chosen.String(), chosen.Endpoint, chosen.Status.Header.ClusterId, client, config.CommandTimeout}, nil
}

func (m *member) close() { _ = m.client.Close() } // no request is in flight, so the error does not matter

// checkCluster returns an error if a response comes from a different cluster, which has taken over the member's address.
func (m *member) checkCluster(h *pb.ResponseHeader) error {
	if h.GetClusterId() != m.cluster {
		return fmt.Errorf("endpoint %s now belongs to cluster %x instead of %x", m.endpoint, h.GetClusterId(), m.cluster)
	}
	return nil
}

// read makes a minimal read at the given revision: it counts a key that is unlikely to exist. Revision 0 means the
// current revision, and requires quorum.
func (m *member) read(ctx context.Context, revision int64) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()

	options := []clientv3.OpOption{clientv3.WithCountOnly()}
	if revision > 0 {
		options = append(options, clientv3.WithRev(revision), clientv3.WithSerializable())
	}
	return m.client.Get(ctx, "\x00", options...)
}

// history returns the cluster's current revision and compact revision. The since argument is a known lower bound for
// the compact revision.
//
// etcd does not report the compact revision, so history searches for the oldest readable revision.
func (m *member) history(ctx context.Context, since int64) (head, compacted int64, err error) {
	for compacted = since; ; {
		newest, err := m.read(ctx, 0)
		if err != nil {
			return 0, 0, etcdclient.Explain(m.endpoint, err)
		}
		if err := m.checkCluster(newest.Header); err != nil {
			return 0, 0, err
		}
		head = newest.Header.Revision

		oldest, err := m.oldest(ctx, max(compacted, 1), head)
		if err != nil || oldest == max(compacted, 1) {
			return head, compacted, etcdclient.Explain(m.endpoint, err)
		}

		// Loop to confirm the result, because another compaction may have run during the search.
		compacted = oldest
	}
}

// oldest returns the first readable revision in [low, high], or high if there is none. It tries low first, so the usual
// case takes one read.
func (m *member) oldest(ctx context.Context, low, high int64) (int64, error) {
	for try := low; low < high; try = low + (high-low)/2 {
		switch _, err := m.read(ctx, try); {
		case errors.Is(err, rpctypes.ErrCompacted):
			low = try + 1
		case err != nil:
			return 0, err
		default:
			high = try
		}
	}
	return low, nil
}

// status returns the member's status, after the member has applied all committed changes.
func (m *member) status(ctx context.Context) (*pb.StatusResponse, error) {
	if _, err := m.read(ctx, 0); err != nil {
		return nil, etcdclient.Explain(m.endpoint, err)
	}
	return m.localStatus(ctx)
}

func (m *member) localStatus(ctx context.Context) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()

	s, err := pb.NewMaintenanceClient(m.client.ActiveConnection()).Status(ctx, new(pb.StatusRequest))
	if err != nil {
		return nil, etcdclient.Explain(m.endpoint, rpctypes.Error(err))
	}
	return s, m.checkCluster(s.Header)
}

func (m *member) auth(ctx context.Context) (snapshot.Auth, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()

	s, err := m.client.AuthStatus(ctx)
	if err != nil {
		return snapshot.Auth{}, etcdclient.Explain(m.endpoint, err)
	}
	return snapshot.Auth{Enabled: s.Enabled, Revision: s.AuthRevision}, nil
}

// leases returns the ids of all leases.
func (m *member) leases(ctx context.Context) ([]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()

	listed, err := m.client.Leases(ctx)
	if err != nil {
		return nil, etcdclient.Explain(m.endpoint, err)
	}

	ids := make([]int64, len(listed.Leases))
	for i, l := range listed.Leases {
		ids[i] = int64(l.ID)
	}
	return ids, nil
}

// parallelLookups is the number of concurrent lease lookups. Each lookup takes a round trip to the leader.
const parallelLookups = 8

// fetchTTLs looks up the granted TTL of each lease, and stores it in ttl. It skips leases that have ended. Each worker
// stops at its first failure.
func (m *member) fetchTTLs(ctx context.Context, ids []int64, ttl map[int64]int64) {
	var mu sync.Mutex
	var workers fail.Group
	for first := range min(len(ids), parallelLookups) {
		workers.Go(func() {
			for i := first; i < len(ids); i += parallelLookups {
				ctx, cancel := context.WithTimeout(ctx, m.timeout)
				l, err := m.client.TimeToLive(ctx, clientv3.LeaseID(ids[i]))
				cancel()
				if err != nil {
					return
				}

				if l.GrantedTTL > 0 {
					mu.Lock()
					ttl[ids[i]] = l.GrantedTTL
					mu.Unlock()
				}
			}
		})
	}

	workers.Wait()
}

// hashTimeout is the timeout of a HashKV request. It is long, because the member keeps computing even after a timeout.
const hashTimeout = 5 * time.Minute

func (m *member) hashKV(ctx context.Context, revision int64) (*changelog.Hash, error) {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()

	h, err := pb.NewMaintenanceClient(m.client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if err != nil {
		return nil, rpctypes.Error(err)
	}

	// A member reports the compact revision -1 before its first compaction.
	return &changelog.Hash{Hash: h.Hash, Revision: revision, CompactRevision: max(h.CompactRevision, 0)}, nil
}

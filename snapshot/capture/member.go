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

// member is the connection to the member that is watched.
type member struct {
	name     string
	endpoint string
	cluster  uint64
	client   *clientv3.Client
	timeout  time.Duration // of a short request
}

// maxReply is for the deletion of about 900,000 keys, and for the list of three million leases.
const maxReply = 64 << 20

func dial(config etcdclient.Config, chosen *snapshot.Member) (*member, error) {
	config.MaxReply = maxReply
	client, err := config.Dial(chosen.Endpoint)
	if err != nil {
		return nil, err
	}
	return &member{chosen.String(), chosen.Endpoint, chosen.Status.Header.ClusterId, client, config.CommandTimeout}, nil
}

func (m *member) close() { _ = m.client.Close() } // nothing is in flight

// checkCluster refuses the answer of another cluster that has taken the address.
func (m *member) checkCluster(h *pb.ResponseHeader) error {
	if h.GetClusterId() != m.cluster {
		return fmt.Errorf("endpoint %s now belongs to cluster %x instead of %x", m.endpoint, h.GetClusterId(), m.cluster)
	}
	return nil
}

// read counts a key that hardly exists. Revision 0 is the newest one, and needs quorum.
func (m *member) read(ctx context.Context, revision int64) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	options := []clientv3.OpOption{clientv3.WithCountOnly()}
	if revision > 0 {
		options = append(options, clientv3.WithRev(revision), clientv3.WithSerializable())
	}
	return m.client.Get(ctx, "\x00", options...)
}

// history returns the revision of the cluster and that of its newest compaction, which is known to be at least since. etcd
// does not report the compaction, but refuses to read before it.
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
		compacted = oldest // to be confirmed: there may have been another compaction during the search
	}
}

// oldest returns the first revision from low to high that can be read, or high. It usually is low, and then takes one read.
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

// status returns that of the member, after it has applied all that was committed.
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

// parallelLookups hides the round trips to the leader, which alone answers for leases.
const parallelLookups = 8

// lookUp sets the granted TTL of some leases. It skips leases that have ended, and stops at the first failure.
func (m *member) lookUp(ctx context.Context, ids []int64, ttl map[int64]int64) {
	var mu sync.Mutex
	var asking fail.Group
	for first := range min(len(ids), parallelLookups) {
		asking.Go(func() {
			for i := first; i < len(ids); i += parallelLookups {
				ctx, cancel := context.WithTimeout(ctx, m.timeout)
				l, err := m.client.TimeToLive(ctx, clientv3.LeaseID(ids[i]))
				if cancel(); err != nil {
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
	asking.Wait()
}

// hashTimeout is long, because a timeout does not stop the member from computing.
const hashTimeout = 5 * time.Minute

func (m *member) hashKV(ctx context.Context, revision int64) (*changelog.Hash, error) {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	h, err := pb.NewMaintenanceClient(m.client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if err != nil {
		return nil, rpctypes.Error(err)
	}
	return &changelog.Hash{Hash: h.Hash, Revision: revision, CompactRevision: max(h.CompactRevision, 0)}, nil // -1 before the first compaction
}

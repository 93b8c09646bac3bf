package membership

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// writeRounds is the number of test writes per endpoint. It is large enough that one slow write hardly affects the result.
	writeRounds = 10

	// writesTime is the time after which no new round of test writes starts. It keeps the measurement short on slow members.
	writesTime = 2 * time.Second
)

// fsyncStats sums up the fsync calls on a member's WAL since the member started.
type fsyncStats struct {
	time  time.Duration // total duration
	count int64
}

// WriteTimes measures the write latency of a healthy cluster, for at most a few seconds. It asks each endpoint in turn
// for the list of alarms, as etcdctl endpoint health does. This request changes nothing, but every member writes it to
// its raft log before answering.
//
// Both results are keyed by endpoint. The answers map holds the shortest response time, which depends on the leader and
// on a majority. The disks map holds the mean WAL fsync time during the measurement. It omits members whose metrics are
// unavailable, and members that run with --unsafe-no-fsync.
func (c *EtcdClient) WriteTimes(ctx context.Context, endpoints []string) (answers, disks map[string]time.Duration) {
	answers = make(map[string]time.Duration)
	disks = make(map[string]time.Duration)
	before := c.readFsyncStats(ctx, endpoints)

	ctx, cancel := context.WithTimeout(ctx, AnswerTimeout)
	defer cancel()

	begin := c.now()
	for range writeRounds {
		for _, endpoint := range endpoints {
			took, err := c.timeLoggedRequest(ctx, endpoint)
			if known, ok := answers[endpoint]; err == nil && (!ok || took < known) {
				answers[endpoint] = took
			}
		}

		if ctx.Err() != nil || c.now().Sub(begin) > writesTime {
			break
		}
	}

	for endpoint, after := range c.readFsyncStats(context.WithoutCancel(ctx), endpoints) {
		if n := after.count - before[endpoint].count; n > 0 && before[endpoint].count > 0 {
			disks[endpoint] = (after.time - before[endpoint].time) / time.Duration(n)
		}
	}

	return answers, disks
}

// timeLoggedRequest returns how long the endpoint takes to answer a request that goes through the raft log.
func (c *EtcdClient) timeLoggedRequest(ctx context.Context, endpoint string) (time.Duration, error) {
	conn, err := c.ConnWithin(ctx, endpoint)
	if err != nil {
		return 0, err
	}

	begin := c.now()
	_, err = pb.NewMaintenanceClient(conn).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	return c.now().Sub(begin), err
}

func (c *EtcdClient) readFsyncStats(ctx context.Context, endpoints []string) map[string]fsyncStats {
	seen := make([]fsyncStats, len(endpoints))
	var all fail.Group
	for i, endpoint := range endpoints {
		all.Go(func() { seen[i] = c.fetchHTTPInfo(ctx, endpoint, "/metrics").fsyncs })
	}
	all.Wait()

	found := make(map[string]fsyncStats)
	for i, endpoint := range endpoints {
		found[endpoint] = seen[i]
	}
	return found
}

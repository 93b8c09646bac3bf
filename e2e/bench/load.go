package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
)

// writers is the maximum number of concurrent puts. It is high enough that the CPU, and not the disk, limits the rate.
const writers = 256

// put is a put that the member has acknowledged.
type put struct {
	revision int64
	sent     time.Time
	done     time.Time
}

// load is what the writers saw in a turn.
type load struct {
	puts    int
	latency time.Duration   // 99th percentile of a put
	lags    []time.Duration // of each put, from its acknowledgement until the store has it; nil without a capture
}

// offer sends rate puts a second to m for a while, or fewer if m is slower.
func (m *member) offer(ctx context.Context, rate int, while time.Duration) ([]put, error) {
	kv := pb.NewKVClient(m.client.ActiveConnection())
	done := make([][]put, writers)
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)

	start := time.Now()
	for w := range done {
		group.Go(func() error {
			for {
				i := int(next.Add(1) - 1)
				time.Sleep(min(time.Duration(i)*time.Second/time.Duration(rate), while) - time.Since(start))
				sent := time.Now()
				if sent.Sub(start) >= while {
					return nil
				}
				r, err := kv.Put(ctx, &pb.PutRequest{Key: changedKey(i), Value: changedValue(i)})
				if err != nil {
					return fmt.Errorf("put: %w", err)
				}
				done[w] = append(done[w], put{r.Header.Revision, sent, time.Now()})
			}
		})
	}

	err := group.Wait()
	return slices.Concat(done...), err
}

// summarize returns the load of some puts, without lags.
func summarize(puts []put) load {
	latencies := make([]time.Duration, len(puts))
	for i, p := range puts {
		latencies[i] = p.done.Sub(p.sent)
	}
	return load{puts: len(puts), latency: percentile(latencies, 99)}
}

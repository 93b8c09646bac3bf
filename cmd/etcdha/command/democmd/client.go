package democmd

import (
	"context"
	"fmt"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/timer"
)

const (
	writePause     = 20 * time.Millisecond // leaves CPU time to the members
	requestTimeout = 3 * time.Second       // long enough for several elections
)

// client stands in for kube-apiserver.
type client struct{ *clientv3.Client }

// dial connects to all initial members, so that writes continue if one member is lost.
func dial(cluster *throwaway.Cluster) (client, error) {
	config := cluster.Config()
	c, err := config.Dial(config.Endpoints[0])
	if err == nil {
		c.SetEndpoints(config.Endpoints...)
	}
	return client{c}, err
}

// retry repeats a failed request, as a kubelet would: on a busy host, an election can happen at any time.
func retry(ctx context.Context, request func(context.Context) error) error {
	const tries, pause = 20, 200 * time.Millisecond
	for try := 1; ; try++ {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err := request(limited)
		cancel()
		if err == nil || try == tries || timer.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

func (c client) write(ctx context.Context, op clientv3.Op) error {
	return retry(ctx, func(ctx context.Context) error {
		_, err := c.Do(ctx, op)
		return err
	})
}

// writeDuring keeps writing numbered keys under a prefix while work runs. It returns the number of acknowledged writes,
// which is at least one on success.
func (c client) writeDuring(ctx context.Context, prefix string, work func() error) (acknowledged int, err error) {
	working, done := context.WithCancel(ctx)
	defer done()

	var writer errgroup.Group
	writer.Go(func() error {
		for more := true; more; more = timer.Sleep(working, writePause) == nil {
			number := strconv.Itoa(acknowledged)
			if err := c.write(ctx, clientv3.OpPut(prefix+number, number)); err != nil {
				return fmt.Errorf("write to the cluster: %w", err)
			}
			acknowledged++
		}
		return nil
	})

	err = work()
	done()
	if writeErr := writer.Wait(); err == nil {
		err = writeErr
	}
	return acknowledged, err
}

// checkWrites reads back every key that [client.writeDuring] has written.
func (c client) checkWrites(ctx context.Context, prefix string, acknowledged int) error {
	var found *clientv3.GetResponse
	err := retry(ctx, func(ctx context.Context) (err error) {
		found, err = c.Get(ctx, prefix, clientv3.WithPrefix())
		return err
	})
	if err != nil {
		return err
	}

	values := make(map[string]string)
	for _, kv := range found.Kvs {
		values[string(kv.Key)] = string(kv.Value)
	}

	for i := range acknowledged {
		if number := strconv.Itoa(i); values[prefix+number] != number {
			return fail.Verificationf("the acknowledged write of %s was lost", prefix+number)
		}
	}
	return nil
}

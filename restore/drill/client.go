package drill

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/timer"
)

const (
	// prefix is the prefix of all keys that the client writes. It sorts before all Kubernetes keys.
	prefix = "\x00etcdha-drill/"

	// requestInterval is the pause between two reads, and between two writes.
	requestInterval = 20 * time.Millisecond

	// requestTimeout limits each read and write. It is longer than a leader election, so that the client of a healthy
	// cluster sees an election as a pause and not as a failure.
	requestTimeout = 5 * time.Second

	// essentialTimeout limits a request that must succeed for the drill to continue.
	essentialTimeout = 10 * requestTimeout
)

// client generates load during a drill, with one goroutine that reads and one that writes. It connects to all members,
// as a kube-apiserver does. Its statistics may be read only after stop has returned.
type client struct {
	etcd      *clientv3.Client
	keyPrefix string // unique to this client
	cancel    context.CancelFunc
	done      sync.WaitGroup
	wrote     chan struct{} // closed after the first acknowledged write

	reads, writes requests
	acknowledged  map[string]int64 // the revision of each acknowledged write, by key
}

// requests counts the requests of one kind, reads or writes.
type requests struct {
	made, failed int
	last         time.Time     // time of the last successful request
	pause        time.Duration // longest time between two successful requests
}

func (r *requests) String() string {
	return fmt.Sprintf("%d of %d failed, longest pause %.1f s", r.failed, r.made, r.pause.Seconds())
}

func (c *client) String() string { return fmt.Sprintf("writes: %s; reads: %s", &c.writes, &c.reads) }

func dial(cluster *throwaway.Cluster) (*clientv3.Client, error) {
	config := cluster.Config()
	endpoints := clientURLs(cluster.Members)
	etcd, err := config.Dial(endpoints[0])
	if err == nil {
		etcd.SetEndpoints(endpoints...)
	}
	return etcd, err
}

func clientURLs(members []*throwaway.Server) (urls []string) {
	for _, m := range members {
		urls = append(urls, m.ClientURL)
	}
	return urls
}

// newClient starts a client and waits for its first successful write. Without a write, a drill would prove nothing.
func newClient(ctx context.Context, cluster *throwaway.Cluster, name string, now func() time.Time) (*client, error) {
	etcd, err := dial(cluster)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	c := &client{etcd: etcd, keyPrefix: prefix + name + "/", cancel: cancel, wrote: make(chan struct{}), acknowledged: make(map[string]int64)}
	c.done.Go(func() { c.writes.repeat(ctx, now, c.write) })
	c.done.Go(func() { c.reads.repeat(ctx, now, c.read) })

	select {
	case <-c.wrote:
		return c, nil
	case <-time.After(essentialTimeout):
		err = fmt.Errorf("the cluster did not accept any writes within %s", essentialTimeout)
	case <-ctx.Done():
		err = ctx.Err()
	}

	c.stop()
	return nil, err
}

func (c *client) stop() {
	c.cancel()
	c.done.Wait()
	_ = c.etcd.Close()
}

func (r *requests) repeat(ctx context.Context, now func() time.Time, request func(context.Context) error) {
	r.last = now()
	for timer.Sleep(ctx, requestInterval) == nil {
		requestCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		err := request(requestCtx)
		cancel()
		if ctx.Err() != nil {
			return
		}

		r.made++
		if err != nil {
			r.failed++
			continue
		}

		at := now()
		r.pause = max(r.pause, at.Sub(r.last))
		r.last = at
	}
}

func (c *client) write(ctx context.Context) error {
	key := fmt.Sprintf("%s%d", c.keyPrefix, c.writes.made)
	put, err := c.etcd.Put(ctx, key, "")
	if err != nil {
		return err
	}

	if len(c.acknowledged) == 0 {
		close(c.wrote)
	}
	c.acknowledged[key] = put.Header.Revision
	return nil
}

func (c *client) read(ctx context.Context) error {
	_, err := c.etcd.Get(ctx, prefix)
	return err
}

// countLostWrites returns the number of acknowledged writes that are missing from cluster. Writes up to certainRevision
// must have survived, so their loss is an error.
func (c *client) countLostWrites(ctx context.Context, cluster *throwaway.Cluster, certainRevision int64) (int, error) {
	etcd, err := dial(cluster)
	if err != nil {
		return 0, err
	}
	defer etcd.Close()

	ctx, cancel := context.WithTimeout(ctx, essentialTimeout)
	defer cancel()
	resp, err := etcd.Get(ctx, c.keyPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return 0, etcdclient.Explain("read the cluster after the recovery", err)
	}

	missing := maps.Clone(c.acknowledged)
	for _, kv := range resp.Kvs {
		delete(missing, string(kv.Key))
	}

	for key, revision := range missing {
		if revision <= certainRevision {
			return 0, fail.Verificationf("%d of %d acknowledged writes were lost, including %q at revision %d", len(missing),
				len(c.acknowledged), key, revision)
		}
	}

	return len(missing), nil
}

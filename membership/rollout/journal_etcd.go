package rollout

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
)

// A Store keeps the journal of a membership change in etcd. The endpoint argument of Read and Write is the leader's client URL.
type Store interface {
	// Read returns the journal, or nil if it does not exist.
	Read(ctx context.Context, endpoint string) ([]byte, error)

	// Write saves the journal, or deletes it if data is nil.
	Write(ctx context.Context, endpoint string, data []byte) error

	// Mark records in etcd that a command is running. The record lasts until release is called or ctx ends, and replaces
	// any record that a killed command has left. While the record exists, it suppresses alerts, but not beyond expiresAt.
	Mark(ctx context.Context, endpoints []string, who string, expiresAt time.Time) (release func(), _ error)
}

// NewStore returns a [Store] that connects to etcd with config.
func NewStore(config etcdclient.Config, now func() time.Time) Store { return etcdStore{config, now} }

type etcdStore struct {
	config etcdclient.Config
	now    func() time.Time
}

func (s etcdStore) do(ctx context.Context, endpoint string, op clientv3.Op) (response clientv3.OpResponse, _ error) {
	client, err := s.config.Dial(endpoint)
	if err != nil {
		return response, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, 3*membership.AnswerTimeout)
	defer cancel()

	response, err = client.Do(ctx, op)
	if err != nil {
		return response, fmt.Errorf("key %s: %w", membership.RolloutKey, etcdclient.Explain(endpoint, err))
	}
	return response, nil
}

func (s etcdStore) Read(ctx context.Context, endpoint string) ([]byte, error) {
	response, err := s.do(ctx, endpoint, clientv3.OpGet(membership.RolloutKey))
	if err != nil || len(response.Get().Kvs) == 0 {
		return nil, err
	}
	return response.Get().Kvs[0].Value, nil
}

func (s etcdStore) Write(ctx context.Context, endpoint string, data []byte) error {
	op := clientv3.OpPut(membership.RolloutKey, string(data))
	if data == nil {
		op = clientv3.OpDelete(membership.RolloutKey)
	}
	_, err := s.do(ctx, endpoint, op)
	return err
}

// Mark implements [Store] by taking a lock in etcd. Every command takes this lock under the same owner name, so the lock
// does not keep two commands from running concurrently. The locks on the hosts already do that.
func (s etcdStore) Mark(ctx context.Context, endpoints []string, who string, until time.Time) (release func(), _ error) {
	o := membership.LockOptions{Key: membership.RunningKey, Endpoints: endpoints, Who: who, Owner: "ssh", TTL: membership.LockTTL}
	o.PlannedUntil = until

	client := membership.Connect(s.config, s.now)
	lock, err := client.LockAt(ctx, o)
	if err != nil {
		client.Close()
		return nil, err
	}

	return func() {
		_ = lock.Release(context.WithoutCancel(ctx)) // if this fails, the lock expires
		client.Close()
	}, nil
}

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
)

// shape describes a data set.
type shape struct {
	keys       int    // live keys
	valueSize  int    // bytes of each value
	overwrites int    // of random keys before the compaction, which leaves their pages free
	group      string // API group in the keys, with a slash; "" for the core group

	size int64 // of its snapshot in bytes, when there is one
}

// recordOverhead is how many bytes a record takes in the db beside its value, for its key and the free part of its page.
const recordOverhead = 512

// estimate returns about how many bytes the db will have.
func (s shape) estimate() int64 {
	return int64(s.keys+s.overwrites) * int64(s.valueSize+recordOverhead)
}

// sharePart is the part of the live keys that is also written again or deleted, before and after a compaction.
// A used cluster has such a history.
const sharePart = 20

// write makes the db of a used cluster with etcd's own code.
func (s shape) write(ctx context.Context, file string) error {
	log := zap.NewNop()
	config := backend.DefaultBackendConfig(log)
	config.Path, config.UnsafeNoFsync, config.BatchInterval = file, true, time.Hour
	be := backend.New(config)
	defer be.Close()
	kv := mvcc.NewStore(log, be, &lease.FakeLessor{}, mvcc.StoreConfig{
		CompactionBatchLimit:    100_000,
		CompactionSleepInterval: time.Nanosecond,
	})
	defer kv.Close()

	live, share := s.keys, s.keys/sharePart
	put := func(from, to int, generation uint64) {
		for i := from; i < to && ctx.Err() == nil; i++ {
			kv.Put(key(s.group, i), value(generation, i, s.valueSize), lease.NoLease)
		}
	}
	remove := func(from, to int) {
		for i := from; i < to && ctx.Err() == nil; i++ {
			kv.DeleteRange(key(s.group, i), nil)
		}
	}
	put(0, live+2*share, 0)
	random := rand.New(rand.NewPCG(1, 1)) //nolint:gosec // data, not a secret
	for n := range s.overwrites {
		i := random.IntN(live)
		put(i, i+1, uint64(3+n))
	}
	put(0, share/2*2, 1)
	remove(live, live+share)
	compacted, err := kv.Compact(traceutil.TODO(), kv.Rev())
	if err != nil {
		return err
	}
	select {
	case <-compacted:
	case <-ctx.Done():
	}
	put(share/2, share/2*3, 2)
	remove(live+share, live+2*share)
	return ctx.Err()
}

// lastValue returns the final value of live key i. The result is valid only if s.overwrites is 0.
func (s shape) lastValue(i int) []byte {
	switch half := s.keys / sharePart / 2; {
	case i < half:
		return value(1, i, s.valueSize)
	case i < 3*half:
		return value(2, i, s.valueSize)
	}
	return value(0, i, s.valueSize)
}

// commonKinds are objects of which large clusters have many.
var commonKinds = []struct{ kind, resource string }{
	{"Pod", "pods"},
	{"Event", "events"},
	{"ReplicaSet", "replicasets"},
	{"Secret", "secrets"},
	{"ConfigMap", "configmaps"},
	{"Endpoints", "services/endpoints"},
}

// key returns the key under which Kubernetes would store object i.
func key(group string, i int) []byte {
	resource := commonKinds[i%len(commonKinds)].resource
	return fmt.Appendf(nil, "/registry/%s%s/team-%03d/web-%08x-%07d", group, resource, i%500, uint32(i)*2654435761, i)
}

// phrases repeat from object to object. The text between them does not.
var phrases = []string{
	"\n\x12app.kubernetes.io/name\x12\x04web",
	"\n\x1bapp.kubernetes.io/component\x12\x08frontend",
	`{"f:metadata":{"f:labels":{".":{},"f:app":{}},"f:ownerReferences":{}}}`,
	`"kubernetes.io/config.source":"api","kubernetes.io/limit-ranger":"plugin set"`,
	"\x1a\x07default\"\x00*$",
	"kube-controller-manager\x12\x06Update\x1a\x02v1",
	"registry.example.com/team/web:",
	"/var/run/secrets/kubernetes.io/serviceaccount",
}

// value returns a value that begins like the protobuf encoding of Kubernetes. It can be compressed to about a
// quarter of its size, and is the same in every run.
func value(generation uint64, i, size int) []byte {
	random := rand.New(rand.NewPCG(generation, uint64(i))) //nolint:gosec // data, not a secret
	v := make([]byte, 0, size+128)
	v = append(v, "k8s\x00\n\x0b\n\x02v1\x12\x05"+commonKinds[i%len(commonKinds)].kind...)
	for len(v) < size {
		v = append(v, phrases[random.IntN(len(phrases))]...)
		v = fmt.Appendf(v, "%016x%016x", random.Uint64(), random.Uint64())
	}
	return v[:size]
}

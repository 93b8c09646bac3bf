package main

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// A cluster with 100 nodes writes 12 revisions a second: each node renews its lease every 10 seconds, and Pods change.
const (
	nodes               = 100
	pods                = 3000
	revisionsPerSegment = 9
	segmentsPerHash     = 400 // 5 minutes; kube-apiserver compacts as often
	segmentsPerDay      = int(24 * time.Hour / changelog.DefaultInterval)
)

// workload makes the segments of such a cluster, with the HashKVs that a member would have. It changes no key of its backup.
type workload struct {
	backupHash uint32
	now        time.Time
	revision   int64
	compactAt  int64                       // the next compaction
	history    []*mvccpb.KeyValue          // the records that were not compacted
	newest     map[string]*mvccpb.KeyValue // by key
}

// writeLog continues a backup that is compacted at its revision, as a capture does.
func writeLog(ctx context.Context, store storage.Store, b *snapshot.Backup, segments int, o seal.Options) error {
	log := changelog.Log{Store: store, Cluster: b.Cluster.Name, Lineage: b.Cluster.Lineage}
	w := &workload{
		backupHash: b.HashKV.Hash,
		now:        b.Finished,
		revision:   b.Revision,
		compactAt:  b.Revision,
		newest:     map[string]*mvccpb.KeyValue{},
	}
	var end changelog.Header

	for n := 1; n <= segments; n++ {
		s, err := w.segment()
		if err == nil && n%segmentsPerHash == 0 {
			err = w.compact(s)
		}
		if err == nil {
			err = log.Append(ctx, end, s, o, nil)
		}
		if err == nil && n%changelog.MergeAtOnce == 0 {
			_, err = log.Merge(ctx)
		}
		if err != nil {
			return err
		}
		end = s.Header
	}
	return nil
}

func (w *workload) segment() (*changelog.Segment, error) {
	s := &changelog.Segment{Header: changelog.Header{First: w.revision + 1, Last: w.revision + revisionsPerSegment, Since: w.now}}
	for range revisionsPerSegment {
		w.revision, w.now = w.revision+1, w.now.Add(changelog.DefaultInterval/revisionsPerSegment)
		key, object := w.object()
		raw, objectErr := object.Marshal()
		wrapped, wrapErr := (&runtime.Unknown{Raw: raw}).Marshal()
		kv := &mvccpb.KeyValue{
			Key:            []byte(key),
			Value:          append([]byte("k8s\x00"), wrapped...),
			CreateRevision: w.revision,
			ModRevision:    w.revision,
			Version:        1,
		}
		if before := w.newest[key]; before != nil {
			kv.CreateRevision, kv.Version = before.CreateRevision, before.Version+1
		}
		w.newest[key], w.history = kv, append(w.history, kv)
		events, err := changelog.AppendEvent(nil, &mvccpb.Event{Kv: kv})
		if err := cmp.Or(objectErr, wrapErr, err); err != nil {
			return nil, err
		}
		s.Records = changelog.AppendRevision(s.Records, w.now, events)
	}
	s.Until, s.Complete = w.now, w.now
	return s, nil
}

// object returns what the revision writes: a lease of 0.5 KiB, a Pod of 4 KiB, or once a minute a ConfigMap.
func (w *workload) object() (key string, object interface{ Marshal() ([]byte, error) }) {
	n := int(w.revision)
	meta := func(size int) metav1.ObjectMeta {
		fields := metav1.NewFieldsV1(string(value(0, n, size)))
		return metav1.ObjectMeta{
			ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "bench", Time: &metav1.Time{Time: w.now}, FieldsV1: fields}},
		}
	}
	switch {
	case n%720 == 0:
		return "/registry/configmaps/shop/settings", &corev1.ConfigMap{ObjectMeta: meta(1000)}
	case n%6 == 0:
		return fmt.Sprint("/registry/pods/shop/web-", n/6%pods), &corev1.Pod{ObjectMeta: meta(4000)}
	}
	spec := coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: w.now}}
	return fmt.Sprint("/registry/leases/kube-node-lease/node-", n%nodes), &coordinationv1.Lease{ObjectMeta: meta(430), Spec: spec}
}

// compact notes a compaction and the HashKV after it, which is a CRC-32C over the records in their order.
func (w *workload) compact(s *changelog.Segment) error {
	s.CompactRevision, w.compactAt = w.compactAt, w.revision
	s.HashKV = &changelog.Hash{Hash: w.backupHash, Revision: w.revision, CompactRevision: s.CompactRevision}
	w.history = slices.DeleteFunc(w.history, func(kv *mvccpb.KeyValue) bool {
		return kv.ModRevision <= s.CompactRevision && w.newest[string(kv.Key)] != kv
	})
	for _, kv := range w.history {
		pair, err := proto.MarshalOptions{}.MarshalAppend(mvcc.RevToBytes(mvcc.Revision{Main: kv.ModRevision}, mvcc.NewRevBytes()), kv)
		if err != nil {
			return err
		}
		s.HashKV.Hash = crc32.Update(s.HashKV.Hash, crc32.MakeTable(crc32.Castagnoli), pair)
	}
	return nil
}

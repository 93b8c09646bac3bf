package kubernetes_test

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/mvcc"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// inUse returns the bytes on the heap that are still needed.
func inUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Only digests of the keys are remembered of the objects, however many there are.
func TestMemoryOfManyObjects(t *testing.T) {
	rounds.FullOnly(t)
	const many = 30_000
	s := newStore(t)
	empty := s.db()

	renewed := metav1.NewMicroTime(time.Date(2026, 11, 20, 2, 40, 0, 0, time.UTC))
	s.put("leases/kube-node-lease/a", &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &renewed}})
	written := meta("settings")
	written.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "helm", Time: &written.CreationTimestamp}}
	s.put("configmaps/shop/settings", &corev1.ConfigMap{ObjectMeta: written})
	value, err := s.KV.Range(t.Context(), []byte("/registry/configmaps/shop/settings"), nil, mvcc.RangeOptions{})
	expect.NoError(t, err)

	for i := range many {
		s.put(fmt.Sprintf("configmaps/shop/settings-of-a-program-%d", i), string(value.KVs[0].Value))
	}

	db, prefix, decrypter := s.db(), objects.DefaultPrefix, new(kubernetes.Decrypter)
	enough := errors.New("enough was read")
	for _, look := range []struct {
		name string
		at   int // which call is made when most is remembered
		run  func(called func() error) error
	}{
		{"log", 13, func(called func() error) error {
			log := kubernetes.NewLog(kubernetes.LogOptions{Prefix: prefix, Decrypter: decrypter},
				func([]kubernetes.Change) error { return called() })
			_, err := log.AddDB(t.Context(), db, math.MaxInt64)
			return err
		}},
		{"extract", 1, func(called func() error) error {
			_, err := kubernetes.Extract(t.Context(), db, kubernetes.ExtractOptions{Prefix: prefix, Decrypter: decrypter, Revision: s.KV.Rev()},
				func([]byte) error { return called() })
			return err
		}},
		{"diff", many, func(called func() error) error {
			return kubernetes.Diff(t.Context(), db, empty, kubernetes.DiffOptions{Prefix: prefix, Decrypter: decrypter},
				func(kubernetes.Difference) error { return called() })
		}},
	} {
		before, calls, held := inUse(), 0, int64(-1)
		err := look.run(func() error {
			if calls++; calls < look.at {
				return nil
			}
			held = inUse() - before
			return enough
		})

		if !errors.Is(err, enough) {
			t.Errorf("%s: got the error %v, want %v", look.name, err, enough)
		}
		// Beside the digests, there are the pages that are read, and the authors of the newest changes.
		if limit := int64(2*24*many + 4<<20); held < 0 || held > limit {
			t.Errorf("%s holds %d KiB for %d objects, want 0 to %d", look.name, held>>10, many, limit>>10)
		}
	}
	runtime.KeepAlive([]*dbfile.File{db, empty})
}

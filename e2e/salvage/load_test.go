package salvage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A load writes as kube-apiserver does. A watch records each change that etcd has acknowledged.
type load struct {
	t       *testing.T
	client  *clientv3.Client
	random  *rand.Rand
	watch   clientv3.WatchChan
	changes []*mvccpb.KeyValue // a deletion has version 0
	current map[string]int64   // modification revisions
	lease   clientv3.LeaseID   // of events
}

func newLoad(t *testing.T, client *clientv3.Client, random *rand.Rand) *load {
	watch := client.Watch(t.Context(), "/", clientv3.WithPrefix(), clientv3.WithRev(1))
	return &load{t: t, client: client, random: random, watch: watch, current: make(map[string]int64)}
}

// do repeats a request that an election has failed.
func (l *load) do(request func(context.Context) error) {
	l.t.Helper()
	wait.Until(l.t, "etcd accepts a request", request)
}

func (l *load) run(writes int) {
	for range writes {
		object := fmt.Sprint("/registry/configmaps/shop/c", l.random.IntN(200))
		switch n := l.random.IntN(100); {
		case n < 2 || l.lease == 0:
			l.replaceLease()
		case n < 12:
			key := fmt.Sprint("/registry/events/shop/e", l.random.Uint32())
			l.write(key, 0, clientv3.OpPut(key, l.configMap(), clientv3.WithLease(l.lease)))
		case n < 17: // the same value each time
			const key = "/registry/masterleases/192.0.2.1"
			l.write(key, l.current[key], clientv3.OpPut(key, "endpoints"))
		case n < 35:
			key := fmt.Sprint("/registry/leases/kube-node-lease/n", n%3)
			lease := coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: timeOf(l.revision() + 1)}}}
			l.write(key, l.current[key], clientv3.OpPut(key, l.encode("coordination.k8s.io/v1", "Lease", &lease)))
		case n < 45 && l.current[object] > 0:
			l.write(object, l.current[object], clientv3.OpDelete(object))
		default:
			seen := l.current[object]
			l.write(object, seen, clientv3.OpPut(object, l.configMap()))
			if n > 93 { // a conflict
				l.write(object, seen, clientv3.OpPut(object, l.configMap()))
			}
		}
	}
}

// timeOf is the clock of the kubelets.
func timeOf(revision int64) time.Time {
	return time.Date(2026, 1, 1, 0, 0, int(revision), 0, time.UTC)
}

func (l *load) replaceLease() {
	l.do(func(ctx context.Context) error {
		if l.lease != 0 && l.random.IntN(2) == 0 {
			_, _ = l.client.Revoke(ctx, l.lease) // the watch shows whether it has worked
		}
		granted, err := l.client.Grant(ctx, 3600)
		if err == nil {
			l.lease = granted.ID
			l.await(granted.Revision)
		}
		return err
	})
}

func (l *load) write(key string, expected int64, op clientv3.Op) {
	l.do(func(ctx context.Context) error {
		done, err := l.client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", expected)).Then(op).Else(clientv3.OpGet(key)).Commit()
		if err == nil {
			l.await(done.Header.Revision)
		}
		return err
	})
}

func (l *load) await(revision int64) {
	for l.revision() < revision {
		select {
		case seen := <-l.watch:
			expect.NoError(l.t, seen.Err())
			for _, e := range seen.Events {
				l.changes, l.current[string(e.Kv.Key)] = append(l.changes, e.Kv), e.Kv.ModRevision*min(e.Kv.Version, 1)
			}
		case <-time.After(wait.Patience):
			l.t.Fatalf("the watch does not reach revision %d", revision)
		}
	}
}

func (l *load) revision() int64 {
	if len(l.changes) == 0 {
		return 1
	}
	return l.changes[len(l.changes)-1].ModRevision
}

// configMap returns a new value. Every twentieth one spans pages.
func (l *load) configMap() string {
	data := make([]byte, 100+l.random.IntN(700)+l.random.IntN(20)/19*9000)
	for i := range data {
		data[i] = byte('a' + l.random.IntN(26))
	}
	return l.encode("v1", "ConfigMap", &corev1.ConfigMap{Data: map[string]string{"text": string(data)}})
}

func (l *load) encode(version, kind string, object interface{ Marshal() ([]byte, error) }) string {
	raw, err := object.Marshal()
	expect.NoError(l.t, err)
	envelope, err := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: version, Kind: kind}, Raw: raw}).Marshal()
	expect.NoError(l.t, err)
	return "k8s\x00" + string(envelope)
}

func (l *load) compact() {
	l.do(func(ctx context.Context) error {
		_, err := l.client.Compact(ctx, l.revision()-40, clientv3.WithCompactPhysical())
		return wait.That(err == nil || errors.Is(err, rpctypes.ErrCompacted), "%v", err)
	})
}

// stateAt returns the last change of each key up to a revision.
func (l *load) stateAt(revision int64) map[string]*mvccpb.KeyValue {
	state := make(map[string]*mvccpb.KeyValue)
	for _, kv := range l.changes {
		if kv.ModRevision <= revision {
			state[string(kv.Key)] = kv
		}
	}
	return state
}

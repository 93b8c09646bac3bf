package e2etest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Fill writes data that is hard to back up: every kind of value, values larger than a page and than a message
// of the stream, deletes and recreations, leases, a compaction with changes after it, and a defragmentation.
func (c *Cluster) Fill(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	rnd := rand.New(rand.NewPCG(1, 2))
	put := func(key, value string, opts ...clientv3.OpOption) {
		t.Helper()
		wait.Etcd(t, func(ctx context.Context) (*clientv3.PutResponse, error) {
			return c.Client.Put(ctx, key, value, opts...)
		})
	}

	for i := range 400 {
		put(fmt.Sprintf("/registry/pods/ns-%d/pod-%d", i%7, i), "k8s\x00"+Noise(rnd, 200+i))
		put(fmt.Sprintf("/registry/secrets/ns/s-%d", i%50), "k8s:enc:aescbc:v1:key1:"+Noise(rnd, 100))
		put(fmt.Sprintf("/registry/example.com/widgets/w-%d", i%20), `{"kind":"Widget"}`)
	}
	for i := range 3 {
		put(fmt.Sprintf("/registry/configmaps/ns/large-%d", i), "k8s\x00"+Noise(rnd, 1<<20+i))
	}

	long, err := c.Client.Grant(ctx, 3600)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		put(fmt.Sprintf("/registry/events/ns/long-%d", i), "k8s\x00event", clientv3.WithLease(long.ID))
	}
	c.PutShortLived(t, "/registry/events/ns/short-", 20)

	deleted := wait.Etcd(t, func(ctx context.Context) (*clientv3.DeleteResponse, error) {
		return c.Client.Delete(ctx, "/registry/pods/ns-3/", clientv3.WithPrefix())
	})
	put("/registry/pods/ns-3/pod-3", "k8s\x00again")
	Compact(t, c.Client, deleted.Header.Revision-5)
	for i := range 100 {
		put(fmt.Sprintf("/registry/pods/ns-1/pod-%d", i), "k8s\x00changed after the compaction")
	}

	if _, err := c.Client.Defragment(ctx, c.Members[len(c.Members)-1].ClientURL); err != nil {
		t.Fatal(err)
	}
}

// Compact compacts the history up to a revision, and waits until the old records are removed.
func Compact(t *testing.T, client *clientv3.Client, revision int64) {
	t.Helper()
	wait.Etcd(t, func(ctx context.Context) (*clientv3.CompactResponse, error) {
		response, err := client.Compact(ctx, revision, clientv3.WithCompactPhysical())
		if errors.Is(err, rpctypes.ErrCompacted) { // an earlier attempt has succeeded
			return response, nil
		}
		return response, err
	})
}

// PutShortLived writes keys with a lease of 5 s, which is renewed while the cluster runs.
func (c *Cluster) PutShortLived(t *testing.T, prefix string, keys int) {
	t.Helper()
	wait.Until(t, "etcd takes keys with a short lease", func(ctx context.Context) error {
		lease, err := c.Client.Grant(ctx, 5)
		if err == nil {
			_, err = c.Client.KeepAlive(t.Context(), lease.ID) // outlasts the wait
		}
		for i := 0; err == nil && i < keys; i++ {
			_, err = c.Client.Put(ctx, fmt.Sprint(prefix, i), "k8s\x00event", clientv3.WithLease(lease.ID))
		}
		return err
	})
}

// Noise returns n random bytes.
func Noise(rnd *rand.Rand, n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rnd.Uint32())
	}
	return string(b)
}

// EnableAuth turns on authentication. After that only root has permissions, which is the user of the test's
// client certificate.
func (c *Cluster) EnableAuth(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	if _, err := c.Client.UserAdd(ctx, "root", "the-root-password"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client.UserGrantRole(ctx, "root", "root"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client.AuthEnable(ctx); err != nil {
		t.Fatal(err)
	}
}

// RaiseNoSpace activates a NOSPACE alarm, as a member does at its quota.
func (c *Cluster) RaiseNoSpace(t *testing.T) {
	t.Helper()
	maintenance := pb.NewMaintenanceClient(c.Client.ActiveConnection())
	status, err := maintenance.Status(t.Context(), &pb.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = maintenance.Alarm(t.Context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
	})
	if err != nil {
		t.Fatal(err)
	}
}

// WriteInBackground writes until stop is called. stop fails the test if a write failed.
func (c *Cluster) WriteInBackground(t *testing.T) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	started := make(chan struct{})

	go func() {
		written := time.Now()
		for i := 0; ; i++ {
			_, err := c.Client.Put(ctx, fmt.Sprintf("/registry/leases/node-%d", i%10), time.Now().String())
			if i == 0 {
				close(started)
			}
			switch {
			case ctx.Err() != nil:
				done <- nil
				return
			case err == nil:
				written = time.Now()
			case time.Since(written) > LongestGap: // an election can fail some writes
				done <- err
				return
			}
		}
	}()

	<-started
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("a write failed meanwhile: %v", err)
		}
	}
}

// Put writes a key once, and returns the revision of the change.
func (c *Cluster) Put(t *testing.T, key, value string) (revision int64) {
	t.Helper()
	put, err := c.Client.Put(t.Context(), key, value)
	if err != nil {
		t.Fatal(err)
	}
	return put.Header.Revision
}

// Renew writes the lease of a node as a kube-apiserver with another --etcd-prefix stores it.
func (c *Cluster) Renew(t *testing.T, at time.Time) {
	t.Helper()
	lease := coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: at}}}
	raw, err := lease.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	object := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"}, Raw: raw}
	stored, err := object.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	c.Put(t, "/clusters/a/leases/kube-node-lease/node-1", "k8s\x00"+string(stored))
}

// FillPlain puts keys whose values cannot be compressed, 2 KiB each.
func (c *Cluster) FillPlain(t *testing.T, keys int) {
	t.Helper()
	rnd := rand.New(rand.NewPCG(3, 4))
	for first := 0; first < keys; first += 100 {
		var ops []clientv3.Op
		for i := first; i < min(keys, first+100); i++ {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("/registry/pods/ns/pod-%05d", i), Noise(rnd, 2<<10)))
		}
		wait.Etcd(t, func(ctx context.Context) (*clientv3.TxnResponse, error) {
			return c.Client.Txn(ctx).Then(ops...).Commit()
		})
	}
}

package jobs

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
)

// Long times, because a busy host can stop for a while, and a request can take as long as the pause between
// two renewals.
const (
	longLease = 30 * time.Second
	longRetry = 2 * time.Second
	// freshLease remains of a lease only in the first half of a retry period. Both halves are long enough to
	// be noticed.
	freshLease = longLease - longRetry/2
)

func (w *world) registry(instance string) *Registry {
	r := NewRegistry(w.config, RegistryOptions{
		Instance:      instance,
		LeaseDuration: longLease,
		RetryPeriod:   longRetry,
		Now:           time.Now,
		Log:           slog.New(slog.DiscardHandler),
	})
	w.Cleanup(func() { r.Close() })
	return r
}

func (r *Registry) useLocal(w *world, endpoint string) {
	c := w.config
	c.Local = endpoint
	r.configure(c)
}

// The attendance has what is stored in etcd, without the keys that came with the backup of another cluster.
func TestRegistryKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	lease, err := w.client.Grant(t.Context(), 3600)
	w.must(err)
	for _, key := range []string{"active", "instances/cp-7"} {
		_, err := w.client.Put(t.Context(), "etcdha/daemon/production/"+key, `{"who":"cp-7","clusterID":7}`, clientv3.WithLease(lease.ID))
		w.must(err)
	}
	w.put("etcdha/daemon/production-2/active", `{"who":"cp-8"}`)
	op, two := w.registry("cp-1"), w.registry("cp-2")
	id := w.memberID(0)
	a := w.attendance(two)
	want := election.Attendance{Voters: []uint64{id}, Self: &election.Instance{Name: "cp-2"}}
	if diff := cmp.Diff(want, a); diff != "" {
		t.Errorf("at first (-want +got):\n%s", diff)
	}

	op.useLocal(w, w.config.Endpoints[0])
	active, entry := acquire(w, op.Lead), acquire(w, op.Attend)
	if a = w.attendance(two); a.Active != "cp-1" {
		t.Errorf("with one: %q is active", a.Active)
	}
	if diff := cmp.Diff([]election.Instance{{Name: "cp-1", Member: id}}, a.Instances); diff != "" {
		t.Errorf("with one (-want +got):\n%s", diff)
	}
	w.takenBy("cp-1", two)
	w.must(active.Release(t.Context()))
	w.must(entry.Release(t.Context()))
	if a = w.attendance(two); a.Active != "" || len(a.Instances) != 0 {
		t.Errorf("in the end: %+v", a)
	}
}

// Under a CORRUPT alarm, etcd cannot revoke leases. The keys of dead instances remain, and count only until
// their leases would have ended.
func TestRegistryUnderCorruption_long(t *testing.T) {
	t.Parallel() // it mostly waits
	w := newWorld(t, 1)
	holder, other := w.registry("cp-1"), w.registry("cp-2")
	lock, entry := acquire(w, holder.Lead), acquire(w, holder.Attend)

	w.alarmOf(pb.AlarmType_CORRUPT, pb.AlarmRequest_ACTIVATE)
	wait.Until(w, "the lease is no longer fresh", func(context.Context) error {
		return wait.That(lock.Held(freshLease) != nil, "it is valid for more than %v", freshLease)
	})
	wait.Until(w, "the lease is renewed", func(context.Context) error { return lock.Held(freshLease) })
	w.takenBy("cp-1", other)

	freed := make(chan error, 1)
	go func() { freed <- other.Freed(t.Context()) }()
	for _, l := range []election.Lock{lock, entry} { // etcd refuses to revoke the lease, as if cp-1 had been killed
		if err := l.Release(t.Context()); err == nil {
			t.Error("Release succeeded")
		}
	}
	wait.Until(w, "the lock does not count any more", func(context.Context) error {
		err := second(other.Lead(t.Context()))
		return errors.Join(errorIs(err, election.ErrAlarmed), errorIs(err, membership.ErrAlarmed))
	})
	w.must(<-freed)

	found, err := w.client.Get(t.Context(), "etcdha/daemon/", clientv3.WithPrefix())
	if err != nil || found.Count != 2 {
		t.Errorf("%d keys are left, %v", found.Count, err)
	}
	wait.Until(w, "nobody attends", func(context.Context) error {
		a, err := other.Attending(t.Context())
		if err != nil {
			return err
		}
		return wait.That(a.Alarmed && a.Active == "" && len(a.Instances) == 0, "%+v", a)
	})

	w.alarmOf(pb.AlarmType_CORRUPT, pb.AlarmRequest_DEACTIVATE)
	wait.Until(w, "etcd revokes the leases, and a lock is possible again", func(context.Context) error {
		lock, err := other.Lead(t.Context())
		if err == nil {
			w.must(lock.Release(t.Context()))
		}
		return err
	})
}

func second[T any](_ T, err error) error { return err }

// errorIs returns nil if err matches want, and otherwise an error that shows both.
func errorIs(err, want error) error {
	return wait.That(errors.Is(err, want), "got %v, want %v", err, want)
}

// acquire repeats a request for a lock until it succeeds: after a lost answer, the lock is taken until its lease ends.
// The lock is renewed until the test ends.
func acquire[L any](w *world, take func(context.Context) (L, error)) (lock L) {
	w.Helper()
	wait.Until(w, "the lock is acquired", func(context.Context) (err error) {
		lock, err = take(w.Context())
		return err
	})
	return lock
}

// attendance reads the attendance list, also while members start or elect a leader.
func (w *world) attendance(r *Registry) (a election.Attendance) {
	w.Helper()
	wait.Until(w, "the attendance list is read", func(ctx context.Context) (err error) {
		a, err = r.Attending(ctx)
		return err
	})
	return a
}

// takenBy checks that another instance cannot get the lock, and that the error names the holder.
func (w *world) takenBy(holder string, other *Registry) {
	w.Helper()
	var taken *election.TakenError
	wait.Until(w, "the lock is taken", func(context.Context) error {
		_, err := other.Lead(w.Context())
		return wait.That(errors.As(err, &taken), "Lead returns %v", err)
	})
	if taken.Who != holder {
		w.Errorf("%s has the lock, want %s", taken.Who, holder)
	}
}

// An instance that does not know the member on its host yet adds no entry to the list.
func TestRegistryWithoutLocalMember(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.config.Local = w.cluster.Members[1].ClientURL
	r := w.registry("cp-2")
	if a := w.attendance(r); a.Self != nil {
		t.Errorf("before: %+v", a)
	}
	r.useLocal(w, "https://127.0.0.1:1")
	if _, err := r.Attend(t.Context()); err == nil || !strings.Contains(err.Error(), "https://127.0.0.1:1: connection refused") {
		t.Errorf("without an answer: %v", err)
	}
	r.useLocal(w, w.config.Local)
	w.must(acquire(w, r.Attend).Release(t.Context()))
	if a := w.attendance(r); a.Self == nil || a.Self.Member != w.memberID(1) {
		t.Errorf("after: %+v", a)
	}
}

// The end of a lock is noticed while a quorum answers, also if the member that was asked before is down.
func TestRegistryFreed_long(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	w.config.Endpoints = w.config.Endpoints[1:]
	holder, waiting := w.registry("cp-1"), w.registry("cp-2")
	wait.Until(w, "the lock is free", func(context.Context) error { return waiting.Freed(t.Context()) })

	lock := acquire(w, holder.Lead)
	freed := make(chan struct{})
	go func() {
		defer close(freed)
		for t.Context().Err() == nil && waiting.Freed(t.Context()) != nil { // etcd may have no leader at first
		}
	}()
	w.cluster.KillMember(w.cluster.Members[1]) // which may have answered until now
	wait.Until(w, "the lease is no longer fresh", func(context.Context) error {
		return wait.That(lock.Held(freshLease) != nil, "it is valid for more than %v", freshLease)
	})
	wait.Until(w, "the lease is renewed through another member", func(context.Context) error { return lock.Held(freshLease) })
	select {
	case <-freed:
		t.Fatal("Freed returned too early")
	default:
	}
	w.must(lock.Release(t.Context()))
	<-freed

	lock = acquire(w, holder.Lead)
	w.cluster.KillMember(w.cluster.Members[2])
	if err := waiting.Freed(t.Context()); err == nil {
		t.Error("Freed succeeded without quorum")
	}
	if err := lock.Release(t.Context()); err == nil {
		t.Error("Release succeeded without quorum")
	}
}

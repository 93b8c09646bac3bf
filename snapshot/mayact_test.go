package snapshot_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// MayAct is called after all slow work. If it returns an error, a copy writes no manifest.
func TestCopyWithoutMayAct(t *testing.T) {
	errPassive := errors.New("another one may be active")
	v := newVault(t, true)
	to := newMemory()
	c := v.catalog(v.store)

	c.MayAct = func() error {
		if keys := strings.Join(to.keys(), " "); !strings.Contains(keys, "db.") {
			t.Errorf("asked when there was only %q", keys)
		}
		return errPassive
	}

	if _, err := c.Copy(t.Context(), v.backups[0], to, snapshot.CopyOptions{}); !errors.Is(err, errPassive) {
		t.Errorf("copy: %v", err)
	}
	if keys := strings.Join(to.keys(), " "); strings.Contains(keys, "manifest.json") {
		t.Errorf("there is %q", keys)
	}

	c.MayAct = func() error { return nil }
	if _, err := c.Copy(t.Context(), v.backups[0], to, snapshot.CopyOptions{}); err != nil {
		t.Errorf("if MayAct succeeds: %v", err)
	}
}

// The same for a save.
func TestSaveWithoutMayAct(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	passive := errors.New("another one may be active")
	s.catalog.MayAct = func() error { return passive }
	if err := s.mustFail("another one may be active"); !errors.Is(err, passive) {
		t.Errorf("error %v", err)
	}
	s.wantNothingListed()
	s.wantNoTraces()
}

// Comparing the lineage of a backup with that of the cluster takes one read, however many backups there are.
func TestSameLineageReadsOneManifest(t *testing.T) {
	store := january()
	var opened []string
	var several sync.Mutex
	c := &snapshot.Catalog{Store: &faulty{Store: store, open: func(ctx context.Context, key string) (io.ReadCloser, error) {
		several.Lock()
		opened = append(opened, key)
		several.Unlock()
		return store.Open(ctx, key)
	}}, Cluster: "prod"}
	backups, _ := list(t, c)
	newest := backups[len(backups)-1]

	for text, want := range map[string]bool{"later": true, "gone back": false} {
		opened = nil
		s := &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: clusterID}, RaftTerm: newest.RaftTerm, RaftIndex: newest.RaftIndex}
		if !want {
			s.RaftIndex--
		}

		same, err := c.SameLife(t.Context(), backups[0], s)
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
		expect.Equal(t, text+": same lineage", same, want)
		if len(opened) != 1 {
			t.Errorf("%s: opened %q, want one object", text, opened)
		}
	}
}

// A report that follows one of a clock that was ahead still has its own time.
func TestReportKeepsItsTimeAfterAFutureReport(t *testing.T) {
	store := january()
	c := &snapshot.Catalog{Store: store, Cluster: "prod", Now: func() time.Time { return start }}
	examined := func() time.Time {
		backups, _ := list(t, c)
		at, err := c.Examined(t.Context(), backups[0], snapshot.ReportVerification)
		must.Do(err)
		return at
	}
	add := func(at time.Time) {
		backups, _ := list(t, c)
		r := proven
		r.Time = at
		must.Do(c.AddReport(t.Context(), backups[0], r))
	}

	if at := examined(); !at.IsZero() {
		t.Errorf("never: %v", at)
	}

	add(start.Add(-time.Hour))
	if at := examined(); !at.Equal(start.Add(-time.Hour)) {
		t.Errorf("an hour ago: %v", at)
	}

	add(start.AddDate(1, 0, 0))
	if at := examined(); !at.IsZero() {
		t.Errorf("in a year: %v", at)
	}

	add(start.Add(-time.Minute))
	if at := examined(); !at.Equal(start.Add(-time.Minute)) {
		t.Errorf("after that: %v", at)
	}
}

package snapshot_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/storagetest"
)

// An index shows which backups exist and whether they have changed, without reading objects.
func TestIndexReadsNoObjects(t *testing.T) {
	store, c, b := reported(t)
	faulty := storagetest.NewFaulty(store)
	c.Store = faulty
	index := func() snapshot.Listing {
		t.Helper()
		all, err := c.Index(t.Context())
		if err != nil || len(all) != 1 {
			t.Fatalf("%v, %v", all, err)
		}
		return all[0]
	}

	before := index()
	if n := faulty.Count(storagetest.Any); n != 1 {
		t.Errorf("%d operations", n)
	}
	began, ok := before.Began()
	expect.Equal(t, "ID", before.ID, b.ID)
	expect.Equal(t, "lineage", before.Lineage, b.Cluster.Lineage)
	expect.Equal(t, "records before the report", before.Records, 0)
	expect.Equal(t, "the start is known", ok, true)
	expect.Equal(t, "start", began, b.Started)

	must.Do(c.Conclude(t.Context(), b, snapshot.Report{Kind: snapshot.ReportVerification, Time: start, Checks: passed}))
	after := index()
	expect.Equal(t, "records after the report", after.Records, 1)
	if after.Newest == before.Newest {
		t.Errorf("Newest is still %v, want it to change with the report", after.Newest)
	}
	expect.Equal(t, "time of the verification", after.ReportedAt(snapshot.ReportVerification), start)
	expect.Equal(t, "time of the rehearsal", after.ReportedAt(snapshot.ReportRehearsal), time.Time{})

	read, err := c.Read(t.Context(), after)
	expect.NoError(t, err)
	expect.Equal(t, "ID of the backup that was read", read.ID, b.ID)
	expect.Equal(t, "time of its newest report", read.ReportedAt(snapshot.ReportRehearsal, snapshot.ReportVerification), start)

	if gone, err := c.Gone(t.Context(), b); gone || err != nil {
		t.Errorf("gone: %t, %v", gone, err)
	}
	must.Do(store.Delete(t.Context(), "prod/"+b.Cluster.Lineage+"/snapshots/"+b.ID+"/manifest.json"))
	if gone, err := c.Gone(t.Context(), b); !gone || err != nil {
		t.Errorf("gone: %t, %v", gone, err)
	}
}

// A failed check is an error even if its report cannot be stored. A passed check needs a stored report.
func TestConclude(t *testing.T) {
	store, c, b := reported(t)
	faulty := storagetest.NewFaulty(store)
	c.Store = faulty
	faulty.On(storagetest.Put, 0, storagetest.Fail(errors.New("the store is full")))
	if err := c.Conclude(t.Context(), b,
		snapshot.Report{Kind: snapshot.ReportVerification, Time: start, Checks: failed}); !errors.Is(err, fail.ErrVerification) {
		t.Errorf("failed: %v", err)
	}
	err := c.Conclude(t.Context(), b, snapshot.Report{Kind: snapshot.ReportVerification, Time: start, Checks: passed})
	if err == nil || errors.Is(err, fail.ErrVerification) {
		t.Errorf("passed: %v", err)
	}
}

package source_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

func storesOf(catalogs ...*snapshot.Catalog) *source.Stores {
	s := &source.Stores{Log: slog.New(slog.DiscardHandler)}
	for i, c := range catalogs {
		s.Open = append(s.Open, source.Store{URL: fmt.Sprint("store", i), Catalog: c})
	}
	return s
}

// slowStore takes some time for each listing, and ignores the context meanwhile, as a network file system does.
type slowStore struct {
	storage.Store
	delay time.Duration
}

func (s slowStore) List(context.Context, string) iter.Seq2[storage.Object, error] {
	return func(func(storage.Object, error) bool) { time.Sleep(s.delay) }
}

func TestUnresponsiveStoreIsAbandonedButSlowStoreIsAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		first, second, limit, takes time.Duration
		answers                     int
	}{
		"silent":       {first: time.Hour, takes: 20 * time.Second, answers: 1},
		"slow":         {first: 5 * time.Second, takes: 50 * time.Second, answers: 2},
		"both slow":    {first: time.Minute, second: time.Minute, takes: 10 * time.Minute, answers: 2},
		"with a limit": {first: time.Hour, second: time.Hour, limit: time.Second, takes: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := storesOf(&snapshot.Catalog{Store: slowStore{delay: c.first}}, &snapshot.Catalog{Store: slowStore{delay: c.second}})
			s.Limit = c.limit
			began := time.Now()
			got, err := source.Read(t.Context(), s, func(ctx context.Context, s source.Store) (_ any, err error) {
				for range 10 {
					_, err = s.Catalog.Index(ctx)
				}
				return nil, err
			})
			expect.Equal(t, name+": duration", time.Since(began), c.takes)
			expect.Equal(t, name+": answers", len(got), c.answers)
			if (err == nil) != (c.answers > 0) {
				t.Errorf("%s: got the error %v, want one only if no store answers", name, err)
			}
			if c.answers < 2 && !errors.Is(s.Failed[0].Reason, storage.ErrUnavailable) {
				t.Errorf("%s: failed stores: %v", name, s.Failed)
			}
			time.Sleep(24 * time.Hour) // until the abandoned calls end
		})
	}
}

func TestLineagesInDifferentStores(t *testing.T) {
	a, old := saveBoth(t, startEtcd(t, 9), "")
	b, young := saveBoth(t, startEtcd(t, 2), "")
	_, err := storesOf(a, b).Choose(t.Context(), source.Query{Ref: source.Now})
	if several, ok := errors.AsType[*snapshot.LineagesError](err); !ok || len(several.Newest) != 2 {
		t.Errorf("nothing chooses a lineage, and the error is %v", err)
	}
	if _, err := storesOf(a, b).Choose(t.Context(), source.Query{Ref: "2"}); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("a prefix of both ids: error %v", err)
	}
	status := &pb.StatusResponse{Header: &pb.ResponseHeader{Revision: young.Revision}, RaftTerm: young.RaftTerm, RaftIndex: young.RaftIndex}
	_, err = fmt.Sscanf(young.Cluster.ID, "%x", &status.Header.ClusterId)
	expect.NoError(t, err)
	skipYoung := func(_ source.Store, l snapshot.Listing) bool { return l.ID == young.ID }
	for name, c := range map[string]struct {
		source.Query
		want *snapshot.Backup
	}{
		"unattended": {source.Query{Ref: source.Now, Unattended: true}, young},
		"skipped":    {source.Query{Ref: source.Now, Unattended: true, Skip: skipYoung}, old},
		"live":       {source.Query{Ref: snapshot.Latest, Live: func(context.Context) *pb.StatusResponse { return status }}, young},
		"standby":    {source.Query{Ref: source.Now, Standby: young.Cluster.Lineage}, young},
		"id":         {source.Query{Ref: young.ID}, young},
		"revision":   {source.Query{Ref: source.Now, Revision: 8}, old},
	} {
		choice, err := storesOf(a, b).Choose(t.Context(), c.Query)
		expect.NoError(t, err)
		highest, err := choice.Source(time.Now).HighestRevision(t.Context())
		expect.ErrorIs(t, err, nil)
		expect.Equal(t, name+": backup", choice.Backup.ID, c.want.ID)
		expect.Equal(t, name+": highest revision", highest, old.Revision)
	}

	// The new lineage wins if it is dated a few minutes ahead. Far ahead, it is named.
	for ahead, want := range map[time.Duration]*snapshot.Backup{5 * time.Minute: young, 5 * time.Hour: old} {
		b.Now = func() time.Time { return young.Started.Add(-ahead) }
		choice, err := storesOf(a, b).Choose(t.Context(), source.Query{Ref: source.Now, Unattended: true})
		expect.NoError(t, err)
		if choice.Backup.ID != want.ID || (len(choice.Passed) == 1) != (want == old) {
			t.Errorf("%s ahead: %s, want %s; passed over: %v", ahead, choice.Backup.ID, want.ID, choice.Passed)
		}
	}

	// A host whose clock is behind still finds the backup, and does not rely on its date.
	a.Now = func() time.Time { return time.Unix(0, 0) }
	choice, err := storesOf(a).Choose(t.Context(), source.Query{Ref: source.Now})
	expect.NoError(t, err)
	if choice.Backup.ID != old.ID || !choice.Until.IsZero() {
		t.Errorf("%s until %s", choice.Backup.ID, choice.Until)
	}
}

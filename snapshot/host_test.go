package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
)

// A copy has the same content as the stream of the member, however much is written and compacted meanwhile.
func TestACopyOfTheDBFileEqualsTheStream(t *testing.T) {
	h := newHostMember(t)

	writing, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			select {
			case <-writing:
				return
			default:
				h.write(i)
			}
		}
	}()
	defer func() { close(writing); <-stopped }()

	for range rounds.Of(5, 2) {
		s, log, err := h.save(t, snapshot.FromHost)
		if err != nil {
			t.Fatalf("%v\n%s", err, log)
		}
		copied := must.Get(os.ReadFile(s.file()))
		if len(copied) != len(h.sent) {
			t.Errorf("%d bytes, the member sends %d", len(copied), len(h.sent))
		}
		wantSameBuckets(t, copied, h.sent)
	}
}

// write replaces values, so that pages become free and are used again, and commits.
func (h *hostMember) write(i int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for j := range largeValues {
		h.etcd.Put(fmt.Sprintf("/registry/configmaps/default/large-%d", (i+j)%largeValues), strings.Repeat(fmt.Sprint(i), 1000))
	}
	if i%10 == 9 {
		h.etcd.Compact(h.KV.Rev() - 5)
	}
	h.Backend.ForceCommit()
}

// A copy that cannot be proven is discarded, and the member streams its db instead. With --from host, the
// save fails.
func TestUnprovenCopyFallsBackToTheStream(t *testing.T) {
	tests := []struct {
		name   string
		spoil  func(*hostMember)
		reason string
	}{
		{"the file is missing", func(h *hostMember) { must.Do(os.Remove(h.Path)) }, "no such file or directory"},
		{"the file is an old copy", replaceDB(func(h *hostMember, db []byte) []byte {
			h.write(1)
			return db
		}), "is an old copy"},
		{"the file is that of a twin with other values", replaceDB(func(_ *hostMember, db []byte) []byte {
			return bytes.ReplaceAll(db, []byte("k8sk8s"), []byte("K8SK8S"))
		}), "of the db file differs from the member's snapshot"},
		{"a page differs from the member's snapshot", replaceDB(withAnotherPage), "of the db file differs from the member's snapshot"},
		{"the file is empty", replaceDB(func(*hostMember, []byte) []byte { return nil }), "no valid meta page"},
		{"the member restarts", once(restarts), "the member ends"},
		{"the new connection leads to another member", func(h *hostMember) { h.elsewhere.Store(true) }, "do not always reach the same member"},
		{"the address has gone over to a clone", func(h *hostMember) { h.logged = nil }, "another member is writing"},
		{"the member hangs", once(func(_ *hostMember, s snapshotStream) error { return silence(s) }), "stream has stalled"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if test.reason == "stream has stalled" { // it waits, while the others need the processor
				t.Parallel()
			}
			h := newHostMember(t)
			h.beforeSave = func(s *saving) {
				s.options.LiveHash = snapshot.LiveOff // the live check would find some of the differences
				if test.reason == "stream has stalled" {
					s.options.StallTimeout = 5 * time.Second // also limits the stream that follows
				}
				test.spoil(h)
			}
			s, log, err := h.save(t, snapshot.FromAuto)
			if err != nil {
				t.Fatalf("save: %v\n%s", err, log)
			}
			for _, want := range []string{"stopped copying the db file", test.reason} {
				if !strings.Contains(log, want) {
					t.Fatalf("%q is missing in the log:\n%s", want, log)
				}
			}
			wantSameBuckets(t, must.Get(os.ReadFile(s.file())), h.sent)
		})
	}
}

// restarts ends a stream that has begun.
func restarts(h *hostMember, s snapshotStream) error {
	must.Do(sends(h.etcd.Snapshot()[:200<<10])(s))
	return status.Error(codes.Unavailable, "the member ends")
}

// replaceDB replaces the db file by another one.
func replaceDB(with func(h *hostMember, db []byte) []byte) func(*hostMember) {
	return func(h *hostMember) {
		db := with(h, h.copied())
		must.Do(os.Remove(h.Path)) // the member keeps the removed file open
		must.Do(os.WriteFile(h.Path, db, 0o600))
	}
}

// withAnotherPage changes a value, which only the comparison with the member's pages finds.
func withAnotherPage(_ *hostMember, db []byte) []byte { return flipped(db, 600<<10) }

// With --from host, a save does not fall back to the stream.
func TestASaveFromTheHostOnly(t *testing.T) {
	h := newHostMember(t)
	h.beforeSave = func(*saving) { must.Do(os.Remove(h.Path)) }
	s, _, err := h.save(t, snapshot.FromHost)
	if !errors.Is(err, fs.ErrNotExist) || h.snapshots.Load() != 1 {
		t.Errorf("%d snapshots, error %v", h.snapshots.Load(), err)
	}
	s.wantUntouched()
}

// A member without a leader logs nothing. Its HashKV then proves that the file is its own, or there is no copy.
func TestWithoutALeaderTheHashProvesTheCopy(t *testing.T) {
	for name, future := range map[string]error{
		"its own file":        nil,
		"the file of a clone": errors.New("etcdserver: mvcc: required revision is a future revision"),
	} {
		t.Run(name, func(t *testing.T) {
			h := newHostMember(t)
			h.status.Leader, h.logged = 0, nil
			hash := h.fakeMember.hashKV
			h.fakeMember.hashKV = func(revision int64) (*pb.HashKVResponse, error) {
				if future != nil {
					return nil, future
				}
				return hash(revision)
			}
			s := newSaving(t, h.fakeMember, "file")
			s.options.Emergency = true
			s.options.Member = must.Get(connect(t, h.fakeMember).ChooseOnHost(t.Context(), h.host(snapshot.FromHost), true))
			_, err := s.save()
			if future == nil {
				expect.NoError(t, err)
			} else {
				expect.Contains(t, err, "cannot confirm that the db file")
			}
		})
	}
}

// A store gets the copy or the stream, never a part of both. Its upload begins when the file
// is copied, and once more if the copy cannot be proven.
func TestAStoreGetsTheStreamAfterADoubtfulCopy(t *testing.T) {
	for name, spoil := range doubtful {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHostMember(t)
			s := savingFromHost(t, h, spoil)
			saved := s.mustSave()
			if n := h.snapshots.Load(); n != 2 {
				t.Errorf("%d snapshots, want one for the copy and one to receive", n)
			}
			var got bytes.Buffer
			if err := s.catalog.Fetch(t.Context(), saved.Stores[0].Backup, &got); err != nil {
				t.Fatal(err)
			}
			wantSameBuckets(t, got.Bytes(), h.sent)
		})
	}
}

// A store on a dead mount does not delay the stream that replaces a doubtful copy.
func TestADeadStoreDoesNotDelayTheStreamAfterADoubtfulCopy(t *testing.T) {
	h := newHostMember(t)
	s := savingFromHost(t, h, doubtful["during the upload"])
	s.options.StallTimeout = 5 * time.Second
	dead := make(chan struct{})
	defer close(dead)
	s.through(&faulty{put: func(context.Context, string, io.Reader) error {
		<-dead // also after the end of the context
		return errDown
	}})
	saved, err := s.save()
	if saved == nil || !saved.File {
		t.Fatalf("got %+v and the error %v, want FILE to be saved", saved, err)
	}
	if want := "to abort a cancelled upload"; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got the error %v, want %q in it", err, want)
	}
	wantSameBuckets(t, must.Get(os.ReadFile(s.file())), h.sent)
}

// doubtful copies cannot be proven.
var doubtful = map[string]func(*hostMember){
	"during the copy":   once(restarts),
	"during the upload": replaceDB(withAnotherPage),
}

// savingFromHost saves to a file and a store from a member on this host, after spoil.
func savingFromHost(t *testing.T, h *hostMember, spoil func(*hostMember)) *saving {
	s := newSaving(t, h.fakeMember, "file and store")
	s.options.LiveHash = snapshot.LiveOff // it would find the difference
	s.options.Member = must.Get(connect(t, h.fakeMember).ChooseOnHost(t.Context(), h.host(snapshot.FromAuto), false))
	spoil(h)
	return s
}

// A member on this host is preferred, also the leader.
func TestTheMemberOnThisHostIsPreferred(t *testing.T) {
	h := newHostMember(t)
	h.status.Leader = h.id()
	follower := newMember(t, 2)
	follower.status.Leader = h.id()
	h.members = append(h.members, follower.listed())
	follower.members = h.members
	for from, want := range map[snapshot.From]uint64{
		snapshot.FromAuto:   h.id(),
		snapshot.FromHost:   h.id(),
		snapshot.FromStream: follower.id(),
	} {
		m, err := connect(t, follower, h.fakeMember).ChooseOnHost(t.Context(), h.host(from), false)
		if err != nil || m.ID != want {
			t.Errorf("from %s: member %v, error %v", from, m, err)
		}
	}
}

func TestNotCopiedFromHost(t *testing.T) {
	rounds.FullOnly(t)
	tests := []struct {
		name   string
		change func(*hostMember, *snapshot.Host)
		reason string
		logged bool // with auto
	}{
		{"no data directory", func(_ *hostMember, o *snapshot.Host) { o.DataDir += "-missing" }, "no such file or directory", true},
		{"the data of another member", func(_ *hostMember, o *snapshot.Host) { writeWAL(o.DataDir+"-2", 9, clusterID); o.DataDir += "-2" },
			"belongs to member 9 of cluster c1", true},
		{"the data of a clone", func(h *hostMember, o *snapshot.Host) {
			must.Do(os.CopyFS(o.DataDir+"-clone", os.DirFS(o.DataDir)))
			o.DataDir += "-clone"
		}, "another member is writing", true},
		{"a small db", func(h *hostMember, _ *snapshot.Host) { h.status.DbSize = 15 << 20 }, "the db is too small",
			false},
		{"a member that is behind", func(h *hostMember, _ *snapshot.Host) { h.status.IsLearner = true }, "is a learner", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h, other := newHostMember(t), newMember(t, 2)
			only, auto := h.host(snapshot.FromHost), h.host(snapshot.FromAuto)
			test.change(h, only)
			auto.DataDir = only.DataDir
			var logged syncBuffer
			log := slog.New(slog.NewTextHandler(&logged, nil))
			connected := must.Get(snapshot.Connect(t.Context(), config(h.url, other.url), log))
			defer connected.Close()
			_, err := connected.ChooseOnHost(t.Context(), only, false)
			if err == nil || !strings.Contains(err.Error()+logged.String(), test.reason) {
				t.Errorf("from the host only: %v", err)
			}
			for range 3 {
				if m, err := connected.ChooseOnHost(t.Context(), auto, false); err != nil || m == nil {
					t.Errorf("without a copy, no member is chosen: %v", err)
				}
			}
			if n := strings.Count(logged.String(), "cannot copy the db file from this host"); n > 1 || (n == 1) != test.logged {
				t.Errorf("the reason was logged %d times:\n%s", n, logged.String())
			}
		})
	}
}

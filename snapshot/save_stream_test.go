package snapshot_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
)

// shortStall is longer than a member on loopback ever pauses while it has data to send.
const shortStall = 150 * time.Millisecond

// diskError ends the stream like a member that cannot read its db.
func diskError(snapshotStream) error {
	return status.Error(codes.DataLoss, "input/output error")
}

// wrongRoot returns the stream of a member whose disk has another page in the place of the root page.
func wrongRoot(stream []byte) []byte {
	db := dbtest.Unseal(stream)
	size := int(binary.LittleEndian.Uint32(db[16+8:]))
	root := int(binary.LittleEndian.Uint64(db[16+16:]))
	db[root*size]++ // its own number
	return dbtest.Seal(db)
}

// oneMeta returns a stream whose second meta page is damaged. bbolt reads it by the first meta page and
// reports no error.
func oneMeta(stream []byte) []byte {
	db := dbtest.Unseal(stream)
	db[int(binary.LittleEndian.Uint32(db[16+8:]))+16+56]++ // its checksum
	return dbtest.Seal(db)
}

// Nothing of a bad snapshot is kept, and existing files stay.
func TestBadStreamLeavesNothing(t *testing.T) {
	e := newKubernetes(t)
	good := e.Snapshot()
	half := good[:len(good)/2]

	tests := []struct {
		name   string
		stream func(snapshotStream) error
		kind   error // nil if the error has no kind
		text   string
	}{
		{"ends before the digest", sends(dbtest.Unseal(good)),
			fail.ErrVerification, " bytes, without a digest"},
		{"ends inside the digest", sends(good[:len(good)-7]),
			fail.ErrVerification, "bytes, without a digest"},
		{"ends inside a page", sends(half[:len(half)-3]),
			fail.ErrVerification, "bytes, without a digest"},
		{"ends at once", sends(nil),
			fail.ErrVerification, "the stream was cut off after 0 bytes, without a digest"},
		{"ends early with a digest that fits", sends(dbtest.Seal(half[:len(half)/4096*4096])),
			fail.ErrVerification, ": file was cut off here, but the meta page says "},
		{"is no db at all", sends(dbtest.Seal(make([]byte, 8192))),
			fail.ErrVerification, "structure: no valid meta page, not an etcd db"},
		{"changes on the way", sends(flipped(good, len(good)/2)),
			fail.ErrVerification, "SHA-256 of the stream is "},
		{"has a digest that changes on the way", sends(flipped(good, len(good)-1)),
			fail.ErrVerification, "the member sent "},
		{"has a page from elsewhere and a digest that fits", sends(wrongRoot(good)),
			fail.ErrVerification, "structure: page "},
		{"has one meta page of two and a digest that fits", sends(oneMeta(good)),
			fail.ErrVerification, "structure: page 1: meta page: wrong checksum"},
		{"has a record that is none and a digest that fits", sends(dbtest.Replace(t, good, "\x0a\x0d/registry/zzz", "\x0b\x0d/registry/zzz")),
			fail.ErrVerification, `records: page `},
		{"has a value that the member does not have", sends(dbtest.Replace(t, good, "one, changed", "one, damaged")),
			fail.ErrVerification, "live: HashKV at revision 8 is "},
		{"breaks half-way", then(half, diskError),
			nil, "snapshot of m1 (http://127.0.0.1:"},
		{"breaks before it begins", diskError,
			nil, "input/output error"},
		{"goes silent half-way", then(half, silence),
			snapshot.ErrStalled, "snapshot of m1"},
		{"is silent from the beginning", silence,
			snapshot.ErrStalled, "the snapshot stream has stalled"},
		{"goes on with empty blobs for ever", then(half, emptyBlobs),
			snapshot.ErrStalled, "the snapshot stream has stalled"},
		{"goes on with data for ever", then(good, goesOn),
			fail.ErrVerification, "is longer than the "},
		{"goes silent after the last byte", then(good, silence),
			snapshot.ErrStalled, "the snapshot stream has stalled"},
	}

	for _, test := range tests {
		for _, destination := range destinations {
			t.Run(test.name+" into "+destination, func(t *testing.T) {
				t.Parallel()
				member := newSource(t, e)
				member.snapshot = test.stream
				s := newSaving(t, member, destination)
				s.options.LiveHash = snapshot.LiveOn
				if errors.Is(test.kind, snapshot.ErrStalled) {
					s.options.StallTimeout = shortStall
				}
				err := s.mustFail(test.text)
				if test.kind != nil && !errors.Is(err, test.kind) {
					t.Errorf("error %v; want kind %v", err, test.kind)
				}
				if kind := kindOf(err); test.kind == nil && kind != nil {
					t.Errorf("error %v; should not have kind %v", err, kind)
				}
				if errors.Is(test.kind, snapshot.ErrStalled) { // Save has waited only shortStall for the store
					wait.Until(t, "the upload has ended", func(context.Context) error {
						names := filesIn(s.storage)
						return wait.That(len(names) == 0, "the store has %q", names)
					})
				}
				s.wantUntouched()
				s.wantEmptyStore()
			})
		}
	}
}

// A member chooses the size of its blobs, and HTTP/2 splits them into frames. Neither changes the bytes in
// the file.
func TestBlobsOfAnySize(t *testing.T) {
	e := newKubernetes(t)
	e.Put("/registry/configmaps/default/large", strings.Repeat("0123456789abcdef", 1<<14))
	stream := e.Snapshot()
	random := rand.New(rand.NewPCG(7, 7))

	member := newSource(t, e)
	member.snapshot = func(s snapshotStream) error {
		for rest := stream; len(rest) > 0; {
			n := min(len(rest), 1+random.IntN(1<<(1+random.IntN(17))))
			header := &pb.ResponseHeader{ClusterId: clusterID, Revision: random.Int64()}
			err := s.Send(&pb.SnapshotResponse{Header: header, Blob: rest[:n], RemainingBytes: uint64(len(rest) - n), Version: "3.6.0"})
			if err != nil {
				return err
			}
			rest = rest[n:]
		}
		return nil
	}

	for range 5 {
		s := newSaving(t, member, "file")
		s.mustSave()
		if got := must.Get(os.ReadFile(s.file())); !bytes.Equal(got, stream) {
			t.Fatalf("the file differs from the stream of %d bytes", len(stream))
		}
	}
}

// The timeout applies to the time between blobs, not to the whole stream.
func TestSlowStreamIsNotAStall(t *testing.T) {
	t.Parallel()
	const stall = 5 * time.Second
	e := newKubernetes(t)

	member := newSource(t, e)
	member.snapshot = func(s snapshotStream) error {
		tick := time.NewTicker(stall / 10)
		defer tick.Stop()
		rest := e.Snapshot()
		for begun := time.Now(); time.Since(begun) < stall+stall/10; <-tick.C {
			if err := sendsPart(rest[:100], len(rest)-100)(s); err != nil {
				return err
			}
			rest = rest[100:]
		}
		return sends(rest)(s)
	}

	s := newSaving(t, member, "file")
	s.options.StallTimeout = stall
	s.mustSave()
}

func TestCancelledSaveLeavesNothing(t *testing.T) {
	for _, destination := range destinations {
		t.Run(destination, func(t *testing.T) {
			e := newKubernetes(t)
			ctx, cancel := context.WithCancel(t.Context())
			member := newSource(t, e)
			member.snapshot = then(e.Snapshot()[:9000], func(s snapshotStream) error {
				cancel()
				return silence(s)
			})
			s := newSaving(t, member, destination)
			_, err := snapshot.Save(ctx, s.options)
			if !errors.Is(err, context.Canceled) {
				t.Errorf("error %v", err)
			}
			s.wantUntouched()
			s.wantEmptyStore()
		})
	}
}

// A save that is cancelled while the member computes its hash fails. It does not report the hashes as not
// comparable.
func TestCancelDuringTheHashComparison(t *testing.T) {
	for _, destination := range destinations {
		t.Run(destination, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			member := newSource(t, newKubernetes(t))
			member.hashKV = func(int64) (*pb.HashKVResponse, error) {
				cancel()
				return nil, status.Error(codes.Canceled, "context canceled")
			}
			s := newSaving(t, member, destination)
			s.options.LiveHash = snapshot.LiveOn
			if _, err := snapshot.Save(ctx, s.options); !errors.Is(err, context.Canceled) {
				t.Errorf("error %v", err)
			}
			s.wantUntouched()
			s.wantEmptyStore()
		})
	}
}

func TestSaveRequestsOneStreamAndOneHash(t *testing.T) {
	fresh := newEtcd(t) // never compacted: its members say -1 for the compact revision
	fresh.Put("a", "1")
	for name, e := range map[string]*etcd{"compacted": newKubernetes(t), "never compacted": fresh} {
		t.Run(name, func(t *testing.T) {
			member := newSource(t, e)
			s := newSaving(t, member, "store")
			checks := s.mustSave().Checks
			if live := checks[len(checks)-1]; live.Verdict != snapshot.Match {
				t.Errorf("live: %+v", live)
			}
			if member.snapshots.Load() != 1 || member.hashes.Load() != 1 {
				t.Errorf("%d streams, %d hashes", member.snapshots.Load(), member.hashes.Load())
			}
		})
	}
}

func TestProgress(t *testing.T) {
	e := newKubernetes(t)
	var done, total int64
	s := newSaving(t, newSource(t, e), "file")
	s.options.Progress = func(d, n int64) {
		if d <= done || n < d {
			t.Errorf("progress went to %d of %d after %d", d, n, done)
		}
		done, total = d, n
	}
	s.mustSave()
	if size := must.Get(os.Stat(s.file())).Size(); done != size || total != size {
		t.Errorf("the last progress was %d of %d, the file has %d bytes", done, total, size)
	}
}

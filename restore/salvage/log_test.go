package salvage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A batch is the entries first to last of one term, and the commit index after them.
type batch struct{ term, first, last, commit uint64 }

func dataOf(term, index uint64) []byte { return fmt.Appendf(nil, "<%d.%d>%200s", term, index, "") }

// writeWAL lets etcd's code write files of about a dozen entries, and damages the entries that are named as "TERM.INDEX".
func writeWAL(t testing.TB, batches []batch, damaged ...string) (files []string) {
	t.Helper()
	defer func(size int64) { wal.SegmentSizeBytes = size }(wal.SegmentSizeBytes)
	wal.SegmentSizeBytes = 3000

	dir := filepath.Join(t.TempDir(), "wal")
	ids, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(7))})
	expect.NoError(t, err)
	w, err := wal.Create(etcdLog, dir, ids)
	expect.NoError(t, err)
	w.SetUnsafeNoFsync()

	for _, b := range batches {
		for index := b.first; index <= b.last; index++ {
			state := &raftpb.HardState{Term: &b.term, Commit: new(min(b.commit, index))}
			expect.NoError(t, w.Save(state, []*raftpb.Entry{{Term: &b.term, Index: &index, Data: dataOf(b.term, index)}}))
		}
	}
	expect.NoError(t, w.Close())

	files, err = filepath.Glob(filepath.Join(dir, "*.wal"))
	expect.NoError(t, err)
	for _, name := range files {
		data, err := os.ReadFile(name)
		expect.NoError(t, err)
		for _, position := range damaged {
			data = bytes.ReplaceAll(data, []byte("<"+position+">"), []byte("["+position+"]"))
		}
		expect.NoError(t, os.WriteFile(name, data, 0o600))
	}
	return files
}

func logIn(t testing.TB, files []string) *log {
	l := readLog(filepath.Dir(files[0]), 0)
	t.Cleanup(l.close)
	return l
}

func indexes(all entries) string {
	var found ranges
	for _, e := range all {
		found.add(int64(e.Index), int64(e.Index))
	}
	return fmt.Sprint(found)
}

func TestLogsFillEachOthersHoles(t *testing.T) {
	written := []batch{{2, 1, 20, 20}, {3, 21, 45, 40}}
	a := logIn(t, writeWAL(t, written, "2.5", "3.43"))
	files := writeWAL(t, written)
	expect.NoError(t, os.Remove(files[1]))
	b := logIn(t, files)
	for name, l := range map[string]*log{"the log with damaged entries": a, "the log without a file": b} {
		expect.Equal(t, name+" has lost its end", l.cutOff, false)
		expect.Equal(t, name+" is damaged", l.err() != nil, true)
	}
	if got := indexes(joinLogs(a).entries); got != "[{1 4} {6 42} {44 45}]" {
		t.Errorf("one log has %s", got)
	}
	if h := joinLogs(a, b); indexes(h.entries) != "[{1 45}]" || h.commit != 40 {
		t.Errorf("both have %s, and %d is committed", indexes(h.entries), h.commit)
	}
}

func TestReplacedEntriesFillNoHole(t *testing.T) {
	deposed := batch{2, 1, 8, 4}
	newer := logIn(t, writeWAL(t, []batch{deposed, {3, 5, 9, 9}}, "3.5", "3.6"))
	older := logIn(t, writeWAL(t, []batch{deposed}))
	if got := indexes(joinLogs(newer, older).entries); got != "[{1 4} {7 9}]" {
		t.Errorf("got %s", got)
	}
	if overlap, fork := compareLogs(newer, older); !overlap || fork {
		t.Errorf("overlap %t, fork %t", overlap, fork)
	}
	if _, fork := compareLogs(newer, logIn(t, writeWAL(t, []batch{{2, 1, 8, 8}}))); !fork {
		t.Error("a member that has committed other entries is not a fork")
	}
}

func TestALostEndIsNoticed(t *testing.T) {
	written := []batch{{2, 1, 30, 20}}
	files := writeWAL(t, written)
	if l := logIn(t, files); l.cutOff || len(l.damage) > 0 {
		t.Errorf("a sound log: %v", l.damage)
	}
	expect.NoError(t, os.Remove(files[len(files)-1]))
	if !logIn(t, files).cutOff {
		t.Error("the last file is not missed")
	}
	if !logIn(t, writeWAL(t, written, "2.30")).cutOff {
		t.Error("the last entry is not missed")
	}
}

// Whatever overwrites a part of a WAL, each entry that is read was written.
func FuzzLog(f *testing.F) {
	name := writeWAL(f, []batch{{2, 1, 8, 8}})[0]
	sound, err := os.ReadFile(name)
	expect.NoError(f, err)
	for at := uint(0); at < 400; at += 7 {
		f.Add(at, []byte{sound[at] ^ 1})
		f.Add(at, zeroSector)
	}
	f.Fuzz(func(t *testing.T, at uint, patch []byte) {
		data := bytes.Clone(sound)
		copy(data[at%uint(len(data)):], patch)
		expect.NoError(t, os.WriteFile(name, data, 0o600))
		for _, e := range joinLogs(logIn(t, []string{name})).entries {
			if loaded, err := e.load(); err != nil || !bytes.Equal(loaded.Data, dataOf(2, e.Index)) {
				t.Errorf("entry %v: %v, %v", e.Position, loaded, err)
			}
		}
	})
}

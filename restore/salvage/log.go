package salvage

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// log is the raft log of a member, as far as its WAL can be read.
type log struct {
	entries  entries // excludes entries replaced by a later leader
	last     Position
	commit   uint64
	snapshot uint64 // index of the newest raft snapshot
	owner    datadir.Owner
	written  time.Time
	damage   []Damage

	bootstrapped bool // the log goes back to the bootstrap of an empty cluster
	restored     bool // the log was created by a restore
	cutOff       bool // entries may be missing from the end of the log

	runStart int // number of entries before the last gap
	files    []*os.File
}

// readLog reads the WAL in dir. It skips the files that end before the given raft index. Damage is recorded in the
// result and is not an error, because other sources may have the missing data.
func readLog(dir string, from uint64) *log {
	l := new(log)
	files, err := listWAL(dir, from)
	if len(files) == 0 {
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = errNoWAL
		}
		l.addDamage(Damage{File: dir, Err: err, Fatal: true})
	}

	for i, f := range files {
		if i > 0 && f.number != files[i-1].number+1 {
			l.addDamage(Damage{File: f.name, Err: errors.New("the previous WAL file is missing"), Etcd: msgNoSequence, Fatal: true})
		}
		if err := l.readFile(f.name, i == len(files)-1); err != nil {
			l.addDamage(Damage{File: f.name, Err: err, Fatal: true})
		}
	}

	if l.last.Index < l.commit {
		l.addDamage(Damage{File: dir, Err: fmt.Errorf("the log ends at entry %d, but entry %d was committed", l.last.Index, l.commit),
			Fatal: true})
	}
	return l
}

var errNoWAL = fail.As(fs.ErrNotExist, errors.New("no WAL files; if etcd runs with --wal-dir, make this path a symlink to that directory"))

func (l *log) close() {
	for _, f := range l.files {
		_ = f.Close() // the file was only read
	}
}

type walFile struct {
	name          string
	number, first uint64 // the file's sequence number, and the index of its first entry
}

func listWAL(dir string, from uint64) (files []walFile, err error) {
	names, err := os.ReadDir(dir)
	for _, name := range names {
		f := walFile{name: filepath.Join(dir, name.Name())}
		if _, err := fmt.Sscanf(name.Name(), "%016x-%016x.wal\n", &f.number, &f.first); err != nil {
			continue
		}

		if f.first < from {
			files = files[:0]
		}
		files = append(files, f)
	}
	return files, err
}

// markGap records that WAL records are missing at the current read position. The missing records may have replaced or
// followed the entries that were read so far.
func (l *log) markGap() {
	l.runStart = len(l.entries)
	l.cutOff = true
}

func (l *log) addDamage(d Damage) {
	l.damage = append(l.damage, d)
	l.markGap()
}

func (l *log) readFile(name string, isLast bool) error {
	file, info, err := openRegular(name)
	if err != nil {
		return err
	}
	l.files = append(l.files, file)
	l.written = info.ModTime()

	end := int64(0)   // offset after the last good record
	hole := int64(-1) // offset of the first damage that is followed by a good record, or -1
	used, err := scanWAL(file, info.Size(), func(f frame, record *walpb.Record) {
		if f.offset != end {
			l.markGap()
			if hole < 0 {
				hole = end
			}
		}
		if l.add(f, record) == nil {
			end = f.end()
		}
	})
	if err != nil {
		return err
	}

	// etcd preallocates the last WAL file, so a file without trailing zeros was truncated. The exception is a file that
	// etcd has truncated during its own repair. etcd then leaves a ".broken" copy of the file.
	isTruncated := isLast && used == info.Size() && !fileutil.Exist(name+".broken")
	isCut := end == 0 || isTruncated
	if used > end || isCut {
		l.markGap()
	}

	switch {
	case hole >= 0:
		l.damage = append(l.damage, walDamage(file, hole, false))
	case used > end, end == 0:
		l.damage = append(l.damage, walDamage(file, end, isLast && !isCut && end > 0))
	case isCut:
		return fmt.Errorf("the WAL file was cut off at byte %d, or the next WAL file is missing", end)
	}
	return nil
}

// add decodes a WAL record and adds it to the log. etcd's wal package defines the record types.
func (l *log) add(f frame, record *walpb.Record) error {
	var (
		ids      etcdserverpb.Metadata
		loaded   raftpb.Entry
		state    raftpb.HardState
		snapshot walpb.Snapshot
	)
	decodesAs := func(kind int64, m proto.Message) bool {
		return record.GetType() == kind && f.offset > 0 && unmarshalStrictly(record.Data, m) == nil
	}

	switch {
	case record.GetType() == wal.CrcType && len(record.Data) == 0:
	case decodesAs(wal.MetadataType, &ids) && ids.GetClusterID() != 0:
		l.owner = cmp.Or(l.owner, datadir.Owner{Member: ids.GetNodeID(), Cluster: ids.GetClusterID()})
	case decodesAs(wal.EntryType, &loaded):
		return l.append(f, &loaded)
	case decodesAs(wal.StateType, &state):
		l.commitUpTo(state.GetCommit())
	case decodesAs(wal.SnapshotType, &snapshot):
		l.addSnapshot(Position{snapshot.GetTerm(), snapshot.GetIndex()})
	default:
		return errMalformed
	}
	return nil
}

// append adds an entry, and drops all entries with the same or a higher index. The dropped entries came from an earlier
// leader and were never committed.
func (l *log) append(f frame, loaded *raftpb.Entry) error {
	e := entry{Position: Position{loaded.GetTerm(), loaded.GetIndex()}, frame: f, sum: crc32.Checksum(loaded.Data, castagnoli)}
	isOldBlock := l.cutOff && e.Index <= l.commit
	if e.Index == 0 || isOldBlock || loaded.GetType() > raftpb.EntryConfChange {
		return errMalformed
	}

	l.entries = l.entries.upTo(e.Index - 1)
	if n := len(l.entries); n > l.runStart && l.entries[n-1].Index == e.Index-1 {
		e.previous = l.entries[n-1].Term
	} else {
		l.runStart = n
	}

	// Term 1 holds the entries that add the initial members. A log that has all of them normally goes back to an empty db.
	// The exception is a restored cluster: it has the same entries, but its db did not start empty. It is recognized by the
	// raft snapshot that follows these entries.
	if e.previous == 1 && e.Term > 1 {
		l.bootstrapped = l.entries[l.runStart].Index == 1 && !l.restored
	}

	l.entries = append(l.entries, e)
	l.last = e.Position
	l.cutOff = false
	return nil
}

func (l *log) commitUpTo(index uint64) {
	l.commit = max(l.commit, index)
	for i := len(l.entries.upTo(index)) - 1; i >= l.runStart && !l.entries[i].committed; i-- {
		l.entries[i].committed = true
	}
}

func (l *log) addSnapshot(at Position) {
	l.restored = l.restored || at.Term == 1
	l.snapshot = max(l.snapshot, at.Index)

	// A raft snapshot beyond the end of the log means that the leader has sent its db to this member, instead of the entries
	// that the member lacked.
	if at.Compare(l.last) > 0 {
		l.entries = l.entries.upTo(at.Index)
		l.last = at
		l.runStart = len(l.entries)
	}
}

// err returns the first damage that makes it unsafe to start etcd, or nil.
func (l *log) err() error {
	if err := firstFatal(l.damage); err != nil {
		return fmt.Errorf("the raft log is damaged: %w", err)
	}
	return nil
}

// LastEntry returns the position of the last entry in a stopped member's raft log, and the modification time of the
// last WAL file. applied is the raft index that the member's db has reached. Older WAL files and the db are not read.
func LastEntry(walDir string, applied uint64) (Position, time.Time, error) {
	l := readLog(walDir, applied)
	defer l.close()
	return l.last, l.written, l.err()
}

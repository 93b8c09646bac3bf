package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v2store"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// RunningHasV2Keys calls [Files.HasV2Keys] for the members of a cluster that run on this host. known is false if no
// member's files could be read.
func RunningHasV2Keys(cluster uint64) (found, known bool) {
	for _, files := range Running() {
		if owner, err := files.Owner(); err != nil || owner.Cluster != cluster {
			continue
		}
		if has, err := files.HasV2Keys(); err == nil {
			found = has
			known = true
		}
	}
	return found, known
}

// HasV2Keys reports whether an etcd 3.5 member has keys of the v2 API. It checks the newest raft snapshot for such
// keys, and the later WAL entries for v2 writes that etcd would replay. "etcdutl check v2store" checks the same places,
// but needs a stopped member.
func (f Files) HasV2Keys() (bool, error) {
	since := uint64(0)
	snapshots, _ := filepath.Glob(filepath.Join(filepath.Dir(f.DB), "*.snap")) // the pattern is valid
	logs, logsErr := f.walFiles()
	for _, name := range slices.Concat(snapshots, logs) {
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
			return false, fmt.Errorf("%s is not a regular file", name)
		}
	}

	if len(snapshots) > 0 { // a new member has no raft snapshot yet
		// The file names start with the term and the index, so the newest snapshot sorts last.
		newest, err := snap.Read(zap.NewNop(), slices.Max(snapshots))
		if err != nil {
			return false, fmt.Errorf("read a raft snapshot: %w", err)
		}

		store := v2store.New()
		if err := store.Recovery(newest.GetData()); err != nil {
			return false, fmt.Errorf("read the v2 keys in a raft snapshot: %w", err)
		}
		if onlyMetadata, err := membership.IsMetaStoreOnly(store); err != nil || !onlyMetadata {
			return err == nil, err
		}

		since = newest.GetMetadata().GetIndex()
	}

	if logsErr != nil {
		return false, logsErr
	}
	for _, name := range logs {
		if found, err := writesV2Keys(name, since); err != nil || found {
			return found, err
		}
	}

	return false, nil
}

// writesV2Keys reports whether a WAL file contains a user's v2 API request whose raft index is greater than since.
func writesV2Keys(name string, since uint64) (bool, error) {
	f, err := os.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()

	decoder := wal.NewDecoder(fileutil.NewFileReader(f))
	for {
		var record walpb.Record
		err := decoder.Decode(&record)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // the member may still be writing the last record
			return false, nil
		}
		if err != nil {
			return false, fmt.Errorf("read WAL %s: %w", name, err)
		}

		switch record.GetType() {
		case wal.CrcType:
			decoder.UpdateCRC(record.GetCrc())
		case wal.EntryType:
			var entry raftpb.Entry
			if err := proto.Unmarshal(record.Data, &entry); err != nil {
				return false, fmt.Errorf("read WAL %s: %w", name, err)
			}
			if entry.GetIndex() > since && entry.GetType() == raftpb.EntryNormal && changesV2Keys(entry.GetData()) {
				return true, nil
			}
		}
	}
}

// changesV2Keys reports whether request is a user's v2 API request. It ignores the v2 requests with which etcd 3.5
// itself stores member names and the cluster version.
//
// In etcd 3.5, a v2 request is a Request message, either alone or as field 2 of an InternalRaftRequest. etcd 3.7 has
// removed both definitions, so the fields are decoded by number.
func changesV2Keys(request []byte) bool {
	if inner := field(request, 2); field(inner, 3) != nil {
		request = inner
	}

	method := string(field(request, 2))
	path := string(field(request, 3))
	isInternal := method == "PUT" && (path == "/0/version" || strings.HasPrefix(path, "/0/members/"))
	return method != "" && !isInternal
}

// field returns the bytes of a field of a protobuf message, or nil.
func field(message []byte, number protowire.Number) []byte {
	for len(message) > 0 {
		found, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil
		}
		message = message[n:]

		if found == number && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message)
			return value
		}

		n = protowire.ConsumeFieldValue(found, kind, message)
		if n < 0 {
			return nil
		}
		message = message[n:]
	}
	return nil
}

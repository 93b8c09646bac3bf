package e2etest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// DBState is the content of an etcd db file.
type DBState struct {
	*dbfile.Report
	DB      *dbfile.File
	Records [][2]string // the pairs of the key bucket, as they are stored
	Leases  []dbfile.Lease
}

// Value returns the newest value of a key in the db, or "".
func (s *DBState) Value(t *testing.T, key string) (value string) {
	t.Helper()
	err := s.DB.ForEachLive(t.Context(), func(r dbfile.Record) error {
		if string(r.Key) == key {
			value = string(r.Value)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// Differs compares the bytes of the records after a revision, and returns the first difference or "".
func (s *DBState) Differs(want *DBState, behind int64) string {
	if s.CurrentRevision() != want.CurrentRevision() || behind == 0 && s.CompactRevision != want.CompactRevision {
		return fmt.Sprintf("revisions %d to %d, want %d to %d",
			s.CompactRevision, s.CurrentRevision(), want.CompactRevision, want.CurrentRevision())
	}
	old := func(r [2]string) bool { return int64(binary.BigEndian.Uint64([]byte(r[0]))) <= behind }
	is, should := slices.DeleteFunc(slices.Clone(s.Records), old), slices.DeleteFunc(slices.Clone(want.Records), old)
	for i := range min(len(is), len(should)) {
		if is[i] != should[i] {
			return fmt.Sprintf("record %d is %.80q, want %.80q", i, is[i], should[i])
		}
	}
	if len(is) != len(should) {
		return fmt.Sprintf("%d records, want %d", len(is), len(should))
	}
	return ""
}

func readState(t *testing.T, name string) *DBState {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return parseState(t, data)
}

func parseState(t *testing.T, data []byte) *DBState {
	t.Helper()
	db, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}

	s := &DBState{DB: db}
	s.Report, err = db.Inspect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	err = db.ForEach(t.Context(), dbfile.BucketKey, nil, func(key, value []byte) error {
		s.Records = append(s.Records, [2]string{string(key), string(value)})
		return nil
	})
	if err == nil {
		err = db.ForEachLease(t.Context(), func(l dbfile.Lease) error {
			s.Leases = append(s.Leases, dbfile.Lease{ID: l.ID, TTL: l.TTL})
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

package fleet

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/recovery"
)

// The snapshot has all Secrets, and only a temporary directory is removed when the connection ends.
func TestSnapshotIsNotSentWithoutItsDirectory(t *testing.T) {
	s := newSite(t)
	cp1 := s.nodes[0]
	expect.NoError(t, s.connect("192.0.2.1"))
	c := s.connection(s.observe().Hosts[0])
	s.with(func() { cp1.isBusy = true })
	s.File = &File{Backup: &recovery.Backup{ID: "snapshot.db"}, Plain: strings.NewReader("secrets")}
	expect.Contains(t, s.sendFile(t.Context(), c), "copy snapshot.db to cp1: device or resource busy")
	s.with(func() { expect.Equal(t, "copy", cp1.files[recovery.SnapshotCopy], "") })
}

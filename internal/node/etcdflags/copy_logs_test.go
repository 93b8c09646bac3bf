package etcdflags

import (
	"slices"
	"testing"
)

func TestTheJournalIsNoLogFile(t *testing.T) {
	s := &Setup{Flags: []string{"--log-outputs=systemd/journal,/var/log/etcd.log"}}
	if got := s.logFiles(); !slices.Equal(got, []string{"/var/log/etcd.log"}) {
		t.Errorf("got %q", got)
	}
}

package host

import (
	"slices"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// EmptiedDataDir returns the data directory of an etcd if it is known to hold no data, and otherwise "".
func EmptiedDataDir(s *etcdflags.Setup) string {
	wal, isKnown := s.WALDir()
	if !isKnown || !datadir.IsEmptied(s.DataDir(), wal) {
		return ""
	}
	return s.DataDir()
}

// IsAmong reports whether one of the endpoints leads to the given etcd of this host. It does not resolve names.
func IsAmong(s *etcdflags.Setup, endpoints []string) bool {
	return slices.ContainsFunc(endpoints, func(url string) bool { return IsLocal(url) && listensLike(s, []string{url}) })
}

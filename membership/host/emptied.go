package host

import (
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// EmptiedDataDir returns the data directory of an etcd if it is known to hold no data, and otherwise "".
func EmptiedDataDir(s *etcdflags.Setup) string {
	wal, isKnown := s.WALDir()
	if !isKnown || !datadir.IsEmptied(s.DataDir(), wal) {
		return ""
	}
	return s.DataDir()
}

// CheckStart refuses to start or restart an etcd that would bootstrap an empty cluster in its emptied data directory.
func (p *Program) CheckStart() error {
	if p.setup == nil || p.manager == nil {
		return nil
	}
	dir := EmptiedDataDir(p.setup)
	if bootstraps, _ := Bootstraps(p.setup); dir == "" || !bootstraps {
		return nil
	}

	anyway := advice.Command("etcdha host stop etcd && systemctl enable --now " + p.Name)
	if pod, ok := p.manager.(*staticPod); ok {
		anyway = advice.Commandf("etcdha host stop etcd && mv %s %s", pod.aside, pod.inPlace)
	}
	return fail.WithHint(fail.Unsafef("%s has no data, so %s would bootstrap an empty cluster", dir, p.Name),
		"if etcd still runs, first save its data: %s\nif the other members still serve: %s\n%s\nto begin a new, empty cluster: %s",
		advice.Command("etcdha snapshot save --emergency FILE"), advice.Command("etcdha member join"),
		installer.EmptiedHint(installer.Recover), anyway)
}

// IsAmong reports whether one of the endpoints leads to the given etcd of this host. It does not resolve names.
func IsAmong(s *etcdflags.Setup, endpoints []string) bool {
	return slices.ContainsFunc(endpoints, func(url string) bool { return IsLocal(url) && listensLike(s, []string{url}) })
}

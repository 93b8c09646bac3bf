package etcdflags

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// These two settings count only while the data directory is empty. An etcd that has lost its data bootstraps a new, empty cluster in the
// state "new", which is the default. In the state "existing" it joins the others, or refuses to start.
const (
	initialCluster      = "initial-cluster"
	initialClusterState = "initial-cluster-state"
	existing            = "existing"
)

// Bootstraps reports whether an etcd with these settings bootstraps a cluster if it has lost its data. known is false if that
// cannot be seen.
func Bootstraps(args []string) (bootstraps, known bool) {
	state := Setting(args, initialClusterState, "new")
	return state != existing, state != ""
}

// IsGuarded reports whether the etcd of a member refuses to start without data: it bootstraps no cluster, and knows no other member
// that it could ask for its old id.
func IsGuarded(args []string, name string) bool {
	bootstraps, known := Bootstraps(args)
	isOther := func(member string) bool { return !strings.HasPrefix(member, name+"=") }
	return known && !bootstraps && !slices.ContainsFunc(Values(args, initialCluster), isOther)
}

// Joining returns the file to change on the host, and its new text, so that its etcd joins the members of cluster (NAME=PEER-URL,...) if
// it has lost its data. The rest of the file stays as it is. path is "" if nothing has to change.
func (s *Setup) Joining(cluster string) (path, text string, err error) {
	files := s.Files()
	if s.ConfigFile != "" {
		files = []string{s.ConfigFile}
	}
	for _, file := range files {
		after := s.with(file, initialCluster, cluster)
		if after != nil {
			after = after.with(file, initialClusterState, existing)
		}
		switch {
		case after == nil:
		case after.texts[file] == s.texts[file]:
			return "", "", nil
		case !IsPackaged(file):
			return file, after.texts[file], nil
		}
	}
	if after := s.withDropIn(initialCluster, cluster).withDropIn(initialClusterState, existing); after != nil {
		return s.ownDropIn(), after.texts[s.ownDropIn()], nil
	}
	if IsPackaged(s.Path) {
		return "", "", fail.WithHint(fail.Unsafef("%s was installed by an OS package, so the next package update would undo the change",
			s.Path), "copy it to %s, and repeat the command", unitDirs[0])
	}
	return "", "", fail.WithHint(fail.Unsafef("%s: --%s cannot be changed safely: etcdha found no single place where it can edit "+
		"the value without changing anything else", s.Path, initialCluster),
		"set these flags by hand: --%s=%s --%s=%s", initialCluster, cluster, initialClusterState, existing)
}

// Existing returns a command line with which etcd bootstraps no cluster, and that is otherwise the same.
func Existing(args []string) []string {
	if bootstraps, known := Bootstraps(args); known && !bootstraps {
		return args
	}
	var kept []string
	for i := 0; i < len(args); i++ {
		name, _, joined := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		switch {
		case name != initialClusterState || args[i][0] != '-':
			kept = append(kept, args[i])
		case !joined:
			i++ // its value
		}
	}
	return append(kept, "--"+initialClusterState+"="+existing)
}

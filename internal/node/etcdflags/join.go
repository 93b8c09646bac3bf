package etcdflags

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// The initial-cluster settings apply only while the data directory is empty. In the default state "new", an etcd that
// has lost its data bootstraps an empty cluster. In the state "existing", it joins the other members or refuses to
// start.
const (
	initialCluster      = "initial-cluster"
	initialClusterState = "initial-cluster-state"
	existing            = "existing"
)

// Bootstraps reports whether an etcd with these settings would bootstrap a new cluster after losing its data. known is
// false if args is not enough to decide.
func Bootstraps(args []string) (bootstraps, known bool) {
	state := Setting(args, initialClusterState, "new")
	return state != existing, state != ""
}

// IsGuarded reports whether the named member refuses to start without data. Two conditions must hold. First, the member
// must not bootstrap a new cluster. Second, its --initial-cluster must list no other member. If another member were
// listed, the empty member could fetch its old id from there and start.
func IsGuarded(args []string, name string) bool {
	bootstraps, known := Bootstraps(args)
	isOther := func(member string) bool { return !strings.HasPrefix(member, name+"=") }
	return known && !bootstraps && !slices.ContainsFunc(Values(args, initialCluster), isOther)
}

// Joining returns the edit that makes etcd join an existing cluster after losing its data. cluster lists the members as
// NAME=PEER-URL,... The results are the file to change and its new text, in which everything else is preserved. path is
// "" if nothing has to change.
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

// Existing returns args with --initial-cluster-state=existing, so that etcd does not bootstrap a cluster. The other
// arguments are unchanged.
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
			i++ // also skip the flag's value
		}
	}

	return append(kept, "--"+initialClusterState+"="+existing)
}

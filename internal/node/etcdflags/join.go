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

// discoveryMethods are the settings that etcd accepts only in place of --initial-cluster (Config.Validate in server/embed/config.go).
// --discovery-token is valid only together with --discovery-endpoints.
var discoveryMethods = []string{"discovery", "discovery-srv", "discovery-endpoints", "discovery-token"}

// Bootstraps reports whether an etcd with these settings would bootstrap a new cluster after losing its data. known is
// false if args is not enough to decide.
func Bootstraps(args []string) (bootstraps, known bool) {
	state := Setting(args, initialClusterState, "new")
	return state != existing, state != ""
}

// IsGuarded reports whether the named member refuses to start without data. Two conditions must hold. First, the member
// must not bootstrap a new cluster. Second, it must know no other member, from --initial-cluster or from discovery.
// Otherwise, the empty member could fetch its old id from there and start.
func IsGuarded(args []string, name string) bool {
	bootstraps, known := Bootstraps(args)
	isOther := func(member string) bool { return !strings.HasPrefix(member, name+"=") }
	discovers := slices.ContainsFunc(discoveryMethods, func(name string) bool { return Map(args)[name] != "" })
	knowsOthers := discovers || slices.ContainsFunc(Values(args, initialCluster), isOther)
	return known && !bootstraps && !knowsOthers
}

// Joining returns the edit that makes etcd join an existing cluster after losing its data. cluster lists the members as
// NAME=PEER-URL,... The results are the file to change and its new text, in which everything else is preserved. path is
// "" if nothing has to change.
//
// The edit also removes the settings for discovery, because etcd refuses to start with them and a list of members.
func (s *Setup) Joining(cluster string) (path, text string, err error) {
	files := s.Files()
	if s.ConfigFile != "" {
		files = []string{s.ConfigFile}
	}

	for _, file := range files {
		after := s.withoutDiscovery(file)
		if after != nil {
			after = after.with(file, initialCluster, cluster)
		}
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

	after := s
	for _, name := range s.discoverySettings() {
		after = after.withDropIn(name, "")
	}
	after = after.withDropIn(initialCluster, cluster).withDropIn(initialClusterState, existing)
	if after != nil {
		return s.ownDropIn(), after.texts[s.ownDropIn()], nil
	}

	if IsPackaged(s.Path) {
		return "", "", fail.WithHint(fail.Unsafef("%s was installed by an OS package, so the next package update would undo the change",
			s.Path), "copy it to %s, and repeat the command", unitDirs[0])
	}
	return "", "", fail.WithHint(fail.Unsafef(
		"%s: --%s cannot be changed safely: etcdha found no single place where it can edit the value without changing anything else",
		s.Path, initialCluster),
		"remove any flags for discovery, and set these flags by hand: --%s=%s --%s=%s", initialCluster, cluster, initialClusterState, existing)
}

// discoverySettings returns the names of the settings with which etcd finds its first peers, such as discovery-srv.
func (s *Setup) discoverySettings() (names []string) {
	for name, value := range Map(s.Flags) {
		if slices.Contains(discoveryMethods, name) && value != "" {
			names = append(names, name)
		}
	}
	return slices.Sorted(slices.Values(names))
}

// withoutDiscovery returns the setup without its settings for discovery. It returns nil if editing this file cannot remove them.
func (s *Setup) withoutDiscovery(file string) *Setup {
	after := s
	for _, name := range s.discoverySettings() {
		if s.ConfigFile != "" {
			after = after.withKey(name, "")
		} else {
			after = after.without(file, name)
		}
		if after == nil {
			return nil
		}
	}
	return after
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

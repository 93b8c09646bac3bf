package election

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/status"
)

// Prefer returns the name of the instance that should be active for a cluster, or "" if names is empty.
//
// It hashes each instance name together with the cluster name and picks the highest hash (rendezvous hashing). As a result, all
// instances make the same choice, and the clusters spread evenly. When an instance starts or stops, the choice changes only for
// the clusters that this instance gains or loses.
func Prefer(cluster string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return slices.MaxFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(weight(cluster, a), weight(cluster, b)), cmp.Compare(a, b))
	})
}

func weight(cluster, name string) uint64 {
	// The zero byte separates the two names unambiguously, because a name cannot contain it.
	sum := sha256.Sum256([]byte(cluster + "\x00" + name))
	return binary.BigEndian.Uint64(sum[:])
}

// Acts reports whether this instance should be active while an etcd alarm blocks the election lock and no instance holds the
// lock. attends is true if this instance is renewing an entry on the list of running instances. due is the result of
// [Options.Due]: how long the next backup has been overdue, in turns. A turn is the time that one instance gets to try it.
//
// No entry can be added to the list during an alarm, but existing entries can be renewed, and every instance sees them. If the
// list has entries, only the first listed instance is active. Instances on a voter's host sort first, by the voter's id, and
// the others follow by name. If the first entry is no longer renewed, as after a restart, the other instances wait until its
// lease ends.
//
// If the list is empty, all instances have started after the alarm, and cannot see each other. Then:
//
//   - The instance on the host of the voter with the lowest id acts.
//   - An instance on a host without a voter acts too. It cannot see the others, and two backups are better than none.
//   - An instance on another voter's host waits one turn for each voter with a lower id. The instances on those
//     hosts get time to take the pending backup. The wait is limited, because these instances may not exist.
//   - An instance that does not know the member on its host does nothing.
func Acts(a Attendance, attends bool, due int) bool {
	if a.Self == nil || a.Active != "" {
		return false
	}
	if len(a.Instances) > 0 {
		return attends && a.first() == a.Self.Name
	}

	if !a.hasVoter(*a.Self) {
		return true
	}
	before := 0
	for _, id := range a.Voters {
		if id < a.Self.Member {
			before++
		}
	}
	return due >= before
}

// first returns the name of the listed instance that has priority during an alarm. The list must not be empty.
func (a Attendance) first() string {
	return slices.MinFunc(a.Instances, func(x, y Instance) int {
		return cmp.Or(cmp.Compare(a.rank(x), a.rank(y)), cmp.Compare(x.Name, y.Name))
	}).Name
}

// actor returns the name of the instance that is active without the lock during an etcd alarm, or "" if it is not known.
func (a Attendance) actor() string {
	if len(a.Instances) > 0 {
		return a.first()
	}
	return ""
}

// describeActor returns a text for the log that says which other instance is active during an etcd alarm.
func (a Attendance) describeActor() string {
	switch {
	case len(a.Instances) > 0:
		return a.actor()
	case a.Self == nil:
		return "other instances, because the id of the local member is unknown"
	}
	return "the daemon on the same host as the voter with the lowest member id"
}

// hasVoter reports whether the member on an instance's host is a voter.
func (a Attendance) hasVoter(i Instance) bool { return slices.Contains(a.Voters, i.Member) }

// rank returns the sort key of an instance: the ID of the voter on its host. Instances without a voter sort last.
func (a Attendance) rank(i Instance) uint64 {
	if a.hasVoter(i) {
		return i.Member
	}
	return math.MaxUint64
}

// hasOthers reports whether the list has an instance other than self. It ignores instances that exist for one run only.
func (a Attendance) hasOthers(self string) bool { return len(a.names(self, "")) > 1 }

// names returns self, followed by the names of the other instances on the list. Among the others, it skips the instance named
// by without, and any instance that exists for one run only (see [status.OnceSuffix]).
func (a Attendance) names(self, without string) []string {
	names := []string{self}
	for _, i := range a.Instances {
		if i.Name != self && i.Name != without && !strings.HasSuffix(i.Name, status.OnceSuffix) {
			names = append(names, i.Name)
		}
	}
	return names
}

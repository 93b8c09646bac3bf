package membership

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// setting returns the value that a member has for a flag that all share, or "" if that was not seen.
func (m *Member) setting(f etcdflags.Flag) string {
	switch {
	case m.Status == nil:
		return ""
	case f.Name == etcdflags.Quota && m.Status.DBSizeQuota != 0:
		return strconv.FormatInt(m.Status.DBSizeQuota, 10)
	}
	return etcdflags.Setting(m.Status.Flags, f.Name, f.Unset)
}

// common returns the value that all members should have for a flag: the one of most members, and else of the leader, but the
// highest quota. A value that somebody has set wins over the default. It returns "" if no value was seen.
func (o *Observation) common(f etcdflags.Flag) string {
	best, most := "", uint64(0)
	members := o.Listed()
	for _, m := range members {
		value := m.setting(f)
		if value == "" {
			continue
		}
		weight := uint64(1)
		if m.ID == o.Leader {
			weight++
		}
		for _, other := range members {
			if f.Same(value, other.setting(f)) {
				weight += 2
			}
		}
		if !f.Same(value, f.Unset) {
			weight += 2 * uint64(len(members))
		}
		if f.Name == etcdflags.Quota {
			quota, _ := strconv.ParseInt(value, 10, 64)
			weight = uint64(quota) // the greatest one for a negative quota, which means no limit
		}
		if weight > most {
			best, most = value, weight
		}
	}
	return best
}

// walDir returns the directory in which the members keep their WAL outside of their data directories, or "". Only two members
// show that it is the same on each host.
func (o *Observation) walDir() string {
	dirs := make(map[string]int)
	for _, m := range o.Listed() {
		if m.Status == nil {
			continue
		}
		if dir, _ := etcdflags.Value(m.Status.Flags, "wal-dir"); dir != "" {
			if dirs[dir]++; dirs[dir] > 1 {
				return dir
			}
		}
	}
	return ""
}

// findSettings looks for members with other settings than the rest.
func findSettings(o *Observation) []Finding {
	var found []Finding
	for _, m := range o.Listed() {
		var own, others []string
		for _, f := range etcdflags.Shared {
			value, common := m.setting(f), o.common(f)
			if value != "" && !f.Same(value, common) {
				own, others = append(own, f.With(value)), append(others, f.With(common))
			}
		}
		if len(own) == 0 {
			continue
		}
		differs := Finding{Severity: Warning, Code: finding.SettingsDiffer, Member: m.Label(),
			Text: fmt.Sprintf("%s is running with %s, but other members use %s", m.Label(), strings.Join(own, " "),
				strings.Join(others, " "))}
		o.adviseSettings(&differs, others...)
		if strings.HasPrefix(own[0], "--"+etcdflags.Quota) {
			differs.Text += ": all writes stop when the lowest quota is reached"
		}
		found = append(found, differs)
	}
	return found
}

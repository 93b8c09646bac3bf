package membership

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// setting returns m's value for a flag that all members should share, or "" if the value is unknown.
func (m *Member) setting(f etcdflags.Flag) string {
	switch {
	case m.Status == nil:
		return ""
	case f.Name == etcdflags.Quota && m.Status.DBSizeQuota != 0:
		return strconv.FormatInt(m.Status.DBSizeQuota, 10)
	}
	return etcdflags.Setting(m.Status.Flags, f.Name, f.Unset)
}

// commonValue returns the value that all members should have for a flag, or "" if no member's value is known.
//
// For the quota, the highest value wins. For other flags, a non-default value wins over the default, then the most
// frequent value wins, and the leader breaks ties.
func (o *Observation) commonValue(f etcdflags.Flag) string {
	best := ""
	most := uint64(0)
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
			// A negative quota means no limit. Converted to uint64, it outweighs every positive quota.
			weight = uint64(quota)
		}

		if weight > most {
			best = value
			most = weight
		}
	}

	return best
}

// walDir returns the members' common --wal-dir, or "". At least two members must use the path, to show that it is not
// specific to one host.
func (o *Observation) walDir() string {
	dirs := make(map[string]int)
	for _, m := range o.Listed() {
		if m.Status == nil {
			continue
		}

		if dir, _ := etcdflags.Value(m.Status.Flags, "wal-dir"); dir != "" {
			dirs[dir]++
			if dirs[dir] > 1 {
				return dir
			}
		}
	}
	return ""
}

// findSettings returns a finding for each member whose settings differ from the other members'.
func findSettings(o *Observation) []Finding {
	var found []Finding
	for _, m := range o.Listed() {
		var own, others []string
		for _, f := range etcdflags.Shared {
			value := m.setting(f)
			common := o.commonValue(f)
			if value != "" && !f.Same(value, common) {
				own = append(own, f.With(value))
				others = append(others, f.With(common))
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

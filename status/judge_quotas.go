package status

import (
	"slices"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// This file judges how close the database of each member is to its quota.

// The fractions of the quota at which the level rises. The alerts use the same thresholds.
const (
	quotaWarning = 0.80
	quotaDanger  = 0.95
)

// checkQuotas reports each database that is near its quota. If j.Findings already contains a quota warning, checkQuotas
// reports only the databases that are full enough for the level Danger.
func (j *judgement) checkQuotas() {
	if !j.InSight(j.now) {
		return
	}

	for _, m := range j.Members {
		hint := j.Remedies.NearQuota.Or(installer.Commands{}.NearQuota())
		if j.QuorumLost(j.now) {
			hint = quorumFirstHint
		}

		switch level := m.Fullness(); {
		case level == Danger:
			j.add(level, hint, "the db on %s uses %.0f %% of its quota: at 100 %% the cluster will reject writes",
				m.label(), 100*m.quotaUsage())
			j.setBrief("the db on " + m.label() + " is almost full")
			j.setTopic(finding.DBNearQuota, m.label())
		case level == Warning && !j.hasFinding(finding.DBNearQuota):
			j.add(level, hint, "the db on %s uses %.0f %% of its quota", m.label(), 100*m.quotaUsage())
			j.setTopic(finding.DBNearQuota, m.label())
		}
	}
}

// isAlmostFull reports whether the member's database is so close to its quota that the level is Danger.
func (j *judgement) isAlmostFull(member string) bool {
	return slices.ContainsFunc(j.Members, func(m Member) bool { return m.label() == member && m.Fullness() == Danger })
}

// Fullness returns Safe, Warning or Danger, depending on how much of its quota the member's database uses.
func (m Member) Fullness() Level {
	switch share := m.quotaUsage(); {
	case share >= quotaDanger:
		return Danger
	case share >= quotaWarning:
		return Warning
	}
	return Safe
}

// quotaUsage returns the fraction of the quota that the database uses, or 0 if the quota is unknown.
func (m Member) quotaUsage() float64 {
	if m.Quota <= 0 {
		return 0
	}
	return float64(m.DBSize) / float64(m.Quota)
}

package membership

import (
	"fmt"
	"slices"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership/quorum"
)

// The minimum releases for an upgrade to etcd 3.6 and 3.7, according to etcd's upgrade guides.
const (
	ReleaseBefore36 = "3.5.32"
	ReleaseBefore37 = "3.6.11"
)

// A Hazard is a reason other than quorum that makes a step unsafe. Examples are a bug in an etcd version, and members
// with different data when the correct data is unknown.
type Hazard struct {
	Step   Step
	Member quorum.ID // the member that causes the hazard
	Text   string
	Remedy advice.Hint
}

func (h *Hazard) Error() string { return fmt.Sprintf("%s: %s", h.Step, h.Text) }

// CheckVersions returns a [*Hazard] if a step is not safe with the observed etcd versions. It ignores members that do
// not answer, because their versions are unknown.
func CheckVersions(o *Observation, step Step) error {
	if m := o.member(step.ID); step.Kind == quorum.Promote && m != nil && m.Status != nil {
		if err := o.CheckNewVersion(m.Status.Version); err != nil {
			return &Hazard{Step: step, Member: m.ID, Text: err.Error(), Remedy: fail.Hint(err)}
		}
	}

	for _, bug := range bugs {
		for _, m := range o.Listed() {
			if !bug.affectsMember(o, m) || !bug.affectsStep(o, step) {
				continue
			}

			return &Hazard{
				Step:   step,
				Member: m.ID,
				Text:   fmt.Sprintf("%s runs etcd %s, %s", m.Label(), m.Status.Version, bug.text),
				Remedy: advice.Prose(bug.remedy),
			}
		}
	}

	return nil
}

// CheckNewVersion returns an error if the given etcd version cannot run in one cluster with the current voters. It
// accepts an unknown version.
func (o *Observation) CheckNewVersion(version string) error {
	own, _ := semver.NewVersion(version)
	for _, m := range o.filter(func(m *Member) bool { return !m.Learner && m.version() != nil }) {
		if own != nil && areFarApart(own, m.version()) {
			return fail.WithHint(fmt.Errorf("etcd %s is not supported beside etcd %s, which %s runs", version, m.Status.Version, m.Label()),
				"install etcd %s for the new member", m.Status.Version)
		}
	}
	return nil
}

// bug is a bug of some versions of etcd that affects changes of the membership. The release notes of the fixed
// versions describe it.
type bug struct {
	code          string
	affectsMember func(o *Observation, m *Member) bool // reports whether a member has the bug
	affectsStep   func(o *Observation, step Step) bool // reports whether the bug affects a step
	text          string                               // completes the sentence "m1 runs etcd 3.5.9, ..."
	remedy        string
}

var bugs = []bug{
	{
		// etcd stores the member list in two places. The affected versions record the promotion of a learner in only one
		// place. etcd 3.6 reads the other place, so the promoted member is a learner again after an upgrade to 3.6.
		code: finding.BugPromotion,
		affectsMember: func(_ *Observation, m *Member) bool {
			return m.forgetsPromotions()
		},
		affectsStep: func(o *Observation, step Step) bool { return step.Kind == quorum.Promote && !o.promotesOnOldEtcd },
		text:        "which can forget a promotion: after an upgrade to 3.6, the voter can become a learner again",
		remedy:      "upgrade every member to etcd " + ReleaseBefore36 + " or later first",
	},
	{
		// etcd stores the member list in two places. The copy that etcd 3.6 reads may still contain members that were
		// removed long ago.
		code: finding.BugZombies,
		affectsMember: func(o *Observation, m *Member) bool {
			return m.versionBetween("0.0.0", "3.5.26") && o.has(func(other *Member) bool { return other.versionAtLeast("3.6.0") })
		},
		affectsStep: func(_ *Observation, step Step) bool {
			return step.Kind == quorum.AddLearner || step.Kind == quorum.Promote
		},
		text:   "which can bring back removed members when other members run 3.6 or later",
		remedy: "upgrade every member to etcd " + ReleaseBefore36 + " or later before upgrading to 3.6",
	},
	{
		// MemberUpdate stores the member without the learner flag, so that a learner
		// votes without a promotion.
		code: finding.BugUpdate,
		affectsMember: func(_ *Observation, m *Member) bool {
			return m.versionBetween("0.0.0", "3.5.31") || m.versionBetween("3.6.0", "3.6.12")
		},
		affectsStep: func(o *Observation, step Step) bool {
			m := o.Member(step.ID)
			return step.Kind == quorum.Update && m != nil && m.Learner
		},
		text:   "which turns a learner into a voter when its peer URLs are updated",
		remedy: "remove the learner and add it with the new URLs, or upgrade to etcd 3.5.31, 3.6.12 or later first",
	},
	{
		// The upgrade guide of etcd 3.7 requires at least ReleaseBefore37 on all members.
		code: finding.BugUpgrade,
		affectsMember: func(o *Observation, m *Member) bool {
			return m.versionBetween("3.6.0", ReleaseBefore37) && o.has(func(other *Member) bool { return other.versionAtLeast("3.7.0") })
		},
		affectsStep: func(*Observation, Step) bool { return false },
		text:        "which is not guaranteed to work together with 3.7",
		remedy:      "upgrade every member to etcd " + ReleaseBefore37 + " or later before upgrading to 3.7",
	},
}

func (m *Member) forgetsPromotions() bool { return m.versionBetween("3.5.1", "3.5.20") }

// has reports whether any listed member satisfies the predicate.
func (o *Observation) has(like func(m *Member) bool) bool {
	return slices.ContainsFunc(o.Listed(), like)
}

// version returns the version of the member's etcd, or nil if it is unknown.
func (m *Member) version() *semver.Version {
	if m.Status == nil {
		return nil
	}

	v, err := semver.NewVersion(m.Status.Version)
	if err != nil {
		return nil
	}
	return v
}

func (m *Member) versionAtLeast(version string) bool {
	v := m.version()
	return v != nil && !v.LessThan(*semver.New(version))
}

// versionBetween reports whether m's version is known and in the range [first, fixed).
func (m *Member) versionBetween(first, fixed string) bool {
	v := m.version()
	return v != nil && m.versionAtLeast(first) && v.LessThan(*semver.New(fixed))
}

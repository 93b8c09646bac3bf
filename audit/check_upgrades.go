package audit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
)

const topicUpgrades = "upgrades"

var upgradeChecks = []Check{
	{ID: "upgrade-release", Topic: topicUpgrades, judge: judgeUpgradeRelease,
		Title: "every member's patch release is recent enough for the next etcd upgrade",
		Why: "After an upgrade from an old 3.5 patch release to 3.6, removed members can reappear and voters can become learners again. " +
			"A 3.7 member may not work together with members that run an old 3.6 patch release."},
	{ID: "upgrade-members", Topic: topicUpgrades, judge: judgeUpgradeMembers,
		Title: "the member list in etcd's database matches the running cluster",
		Why: "etcd 3.5 stores its members in two places, and the two lists can differ. " +
			"Version 3.5 reads one list, and version 3.6 reads the other."},
	{ID: "upgrade-flags", Topic: topicUpgrades, judge: judgeUpgradeFlags,
		Title: "the next etcd version accepts all flags in use",
		Why:   "After an upgrade, a member does not start if it uses a flag that was removed."},
	{ID: "upgrade-v2-keys", Topic: topicUpgrades, judge: judgeV2Keys,
		Title: "etcd holds no data from the old v2 API",
		Why:   "etcd 3.6 does not start if v2 keys exist. Kubernetes does not use them, but other programs may have left some behind years ago."},
	{ID: "upgrade-downgrade", Topic: topicUpgrades, judge: judgeDowngrade,
		Title: "no etcd downgrade is in progress",
		Why: "Until a downgrade is finished or cancelled, the cluster behaves like the lower version. " +
			"Restoring a backup taken during a downgrade resumes the downgrade."},
}

// upgrade describes the requirements for upgrading a member to the next minor version of etcd.
type upgrade struct {
	to      string         // the next minor version
	release string         // the first patch release from which the upgrade is supported
	refused *regexp.Regexp // matches NAME=VALUE of the flags that the next version refuses

	// dropsV2Store is true if the next version no longer uses etcd's v2 store. That version reads the member list from
	// the db, and refuses v2 keys.
	dropsV2Store bool
}

// upgrades maps a member's minor version to the requirements in etcd's upgrade guide for the next version.
var upgrades = map[string]upgrade{
	"3.5": {to: "3.6", release: membership.ReleaseBefore36,
		refused: regexp.MustCompile(`^(enable-v2|experimental-enable-v2v3|proxy|v2-deprecation=not-yet$)`), dropsV2Store: true},
	"3.6": {to: "3.7", release: membership.ReleaseBefore37, refused: regexp.MustCompile(`^experimental-|^discovery(-proxy)?=`)},
}

func (u upgrade) guide() string {
	return fmt.Sprintf("https://etcd.io/docs/v%s/upgrades/upgrade_%s/", u.to, strings.ReplaceAll(u.to, ".", "_"))
}

// forEachUpgrade calls judge for each member whose version has an entry in upgrades. If a member's version is unknown,
// it marks the check as not checked.
func (o *observation) forEachUpgrade(r *Result, judge func(*membership.Member, upgrade)) {
	if o.lacks(r, etcdMembers) {
		return
	}

	for _, m := range o.etcd.Listed() {
		if m.Status == nil || parseVersion(m.Status.Version) == nil {
			r.needs("the version of member %s, which is not responding", m.Label())
			continue
		}

		v := parseVersion(m.Status.Version)
		if u, ok := upgrades[fmt.Sprintf("%d.%d", v.Major, v.Minor)]; ok {
			judge(m, u)
		}
	}
}

func judgeUpgradeRelease(o *observation, r *Result) {
	old := make(map[string][]string) // members that are too old, keyed by the next minor version
	o.forEachUpgrade(r, func(m *membership.Member, u upgrade) {
		if parseVersion(m.Status.Version).LessThan(*parseVersion(u.release)) {
			old[u.to] = append(old[u.to], fmt.Sprintf("%s (%s)", m.Label(), m.Status.Version))
		}
	})

	for _, u := range upgrades {
		if who := old[u.to]; len(who) > 0 {
			r.warn(advice.Hintf("upgrade every member to etcd %s or later before upgrading to %s: %s", u.release, u.to, u.guide()),
				"%s: too old to upgrade to etcd %s, which requires %s or later", strings.Join(who, ", "), u.to, u.release)
		}
	}
}

func judgeUpgradeMembers(o *observation, r *Result) {
	var next *upgrade
	o.forEachUpgrade(r, func(_ *membership.Member, u upgrade) {
		if u.dropsV2Store {
			next = &u
		}
	})

	if next == nil || o.lacks(r, backups) {
		return
	}
	if len(o.inDatabase.members) == 0 {
		r.needs("a new backup: the newest one does not record the member list stored in etcd's database")
		return
	}

	upgradeFirst := advice.Hintf("unless you have already done so, upgrade every member to etcd %s or later before upgrading to %s",
		next.release, next.to)
	backup := status.Date(o.inDatabase.at)

	for _, stored := range slices.Concat(o.inDatabase.members, o.inDatabase.stale) {
		report := r.fail
		will := "will"
		remedy := upgradeFirst
		isStale := slices.Contains(o.inDatabase.stale, stored)
		// The backup does not list this entry as stale. The members may just have been changed on purpose since the backup
		// was taken, so only warn.
		if !isStale {
			report = r.warn
			will = "may"
			remedy = advice.Hintf("if the members have changed since that backup, take a new one: %s\n%s",
				advice.Command("etcdha snapshot save"), remedy)
		}

		i := slices.IndexFunc(o.etcd.Members, func(m membership.Member) bool { return !m.Ghost && m.ID.String() == stored.ID })
		wasPromoted := isStale && slices.ContainsFunc(o.inDatabase.members, func(m snapshot.StoredMember) bool { return m.ID == stored.ID })
		switch {
		// The backup lists this entry as stale because the member had been promoted, not removed. There is nothing to
		// report.
		case i < 0 && wasPromoted:
		case i < 0:
			report(remedy,
				"%s (%s) was removed, but the database backed up on %s still lists it: after an upgrade to %s it %s be a member again",
				stored.Name, stored.ID, backup, next.to, will)
		case stored.Learner && !o.etcd.Members[i].Learner:
			name := o.etcd.Members[i].Label() // the learner's entry in the database has no name
			report(remedy,
				"%s is a voter, but the database backed up on %s lists it as a learner: after an upgrade to %s it %s be a learner again",
				name, backup, next.to, will)
		}
	}
}

func judgeUpgradeFlags(o *observation, r *Result) {
	o.forEachUpgrade(r, func(m *membership.Member, u upgrade) {
		if !etcdflags.Complete(m.Status.Flags) {
			r.needs("the settings of %s: run etcdha on its host, as root", m.Label())
		}

		for _, arg := range m.Status.Flags {
			name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
			// For a flag that takes no value, the variable value is meaningless.
			value, _ := etcdflags.Value(m.Status.Flags, name)
			if strings.HasPrefix(arg, "-") && u.refused.MatchString(name+"="+value) {
				remedy := advice.Hintf("replace the flag as the upgrade guide describes: %s\nor remove it: %s",
					u.guide(), o.commands().Restart(name+"="))
				r.fail(remedy, "%s has %s, which etcd %s refuses", m.Label(), arg, u.to)
			}
		}
	})
}

// v2KeysRemedy returns instructions for deleting the keys of etcd's v2 API. The instructions include a restart with
// --snapshot-count=1. Without that restart, the members would replay the deletion from their raft logs after the upgrade.
func (o *observation) v2KeysRemedy() advice.Hint {
	return advice.Lines(
		advice.Prose("delete the v2 keys with etcdctl 3.5, while etcd is running with --enable-v2:"),
		advice.Command("ETCDCTL_API=2 etcdctl ls").Hint(),
		advice.Command("ETCDCTL_API=2 etcdctl rm --recursive KEY").Hint(),
		advice.Hintf("then: %s", o.commands().Restart("snapshot-count=1", "enable-v2=")),
		advice.Hintf("a minute later: %s", o.commands().Restart("snapshot-count=")),
	)
}

// judgeV2Keys checks that etcd holds no v2 keys. The data directory of one member is enough, because all members have
// the same keys.
func judgeV2Keys(o *observation, r *Result) {
	var next *upgrade
	o.forEachUpgrade(r, func(_ *membership.Member, u upgrade) {
		if u.dropsV2Store {
			next = &u
		}
	})

	switch {
	case next == nil:
	case o.v2Keys == nil:
		r.needs("a member's data directory: run etcdha on its host, as root")
	case *o.v2Keys:
		remedy := advice.Lines(o.v2KeysRemedy(), advice.Prose(next.guide()))
		r.fail(remedy, "etcd still has v2 API keys, which will prevent etcd %s from starting", next.to)
	}
}

func judgeDowngrade(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	answers := 0
	for i := range o.etcd.Members {
		s := o.etcd.Members[i].Status
		if s == nil {
			continue
		}

		answers++
		if s.DowngradeTo != "" {
			remedy := advice.Hintf("finish the downgrade, or run: %s", advice.Command("etcdctl downgrade cancel"))
			r.warn(remedy, "a downgrade to etcd %s is in progress", s.DowngradeTo)
			return
		}
	}

	if answers == 0 {
		r.needs("a response from an etcd member")
	}
}

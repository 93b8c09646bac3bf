package membership

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"
	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// findVersions looks for bugs that affect changes of the membership, and for
// versions that do not work together.
func findVersions(o *Observation) []Finding {
	var found []Finding
	if m := o.find(func(m *Member) bool { return m.Status != nil && isOldVersion(m.Status.Version) }); m != nil {
		found = append(found, Finding{Severity: Warning, Code: finding.VersionOld, ByChoice: true,
			Text: fmt.Sprintf("%s runs etcd %s, and etcdha is only partly tested with that version: docs/hosts.md", m.Label(),
				m.Status.Version),
			Remedy: advice.Hintf("upgrade to etcd 3.5 or later%s", o.commands.Upgrade())})
	}

	for _, bug := range bugs {
		if bug.code == finding.BugUpdate && !o.has(func(m *Member) bool { return m.Learner }) {
			continue
		}

		var who []string
		for _, m := range o.Listed() {
			if bug.affectsMember(o, m) {
				who = append(who, fmt.Sprintf("%s (%s)", m.Label(), m.Status.Version))
			}
		}

		if len(who) > 0 {
			// Report the bug that loses promotions as a property of the setup (ByChoice), not as a failure. kubeadm 1.29
			// installs an affected etcd version, so its clusters would raise a permanent alert that hides real failures.
			found = append(found, Finding{Severity: Warning, Code: bug.code, ByChoice: bug.code == finding.BugPromotion,
				Text:   fmt.Sprintf("%s: a version %s", strings.Join(who, ", "), bug.text),
				Remedy: advice.Hintf("%s%s", bug.remedy, o.commands.Upgrade())})
		}
	}

	// Check the spread between the oldest and the newest version.
	var oldest, newest *semver.Version
	for _, m := range o.Listed() {
		v := m.version()
		if v == nil {
			continue
		}

		if oldest == nil || v.LessThan(*oldest) {
			oldest = v
		}
		if newest == nil || newest.LessThan(*v) {
			newest = v
		}
	}

	if oldest != nil && areFarApart(oldest, newest) {
		found = append(found, Finding{Severity: Warning, Code: finding.VersionSkew,
			Text:   fmt.Sprintf("members run versions from %s to %s, more than one minor version apart", oldest, newest),
			Remedy: advice.Hintf("upgrade the oldest members first, one minor version at a time%s", o.commands.Upgrade())})
	}

	return found
}

// areFarApart reports whether two versions differ by more than the one minor release that etcd allows for upgrades.
func areFarApart(a, b *semver.Version) bool {
	return a.Major != b.Major || max(a.Minor-b.Minor, b.Minor-a.Minor) > 1
}

// isOldVersion reports whether an etcd version is older than 3.5. Such versions cannot return a linearizable member list.
func isOldVersion(version string) bool {
	v, err := semver.NewVersion(version)
	return err == nil && v.Major == 3 && v.Minor < 5
}

// findURLs returns findings for client URLs that other hosts cannot use. Loopback URLs are accepted if all members are
// on one host.
func findURLs(o *Observation) []Finding {
	if o.localOnly {
		return []Finding{{Severity: Notice, Code: finding.ClientURLLoopback, Text: localOnlyText, ByChoice: true}}
	}

	members := o.Listed()
	remote := slices.ContainsFunc(members, func(m *Member) bool {
		return slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), func(host string) bool { return !ipaddress.IsLoopback(host) })
	})

	var found []Finding
	for _, m := range members {
		add := func(code, format string, args ...any) {
			found = append(found, Finding{Severity: Warning, Code: code, Member: m.Label(), Text: fmt.Sprintf(format, args...),
				Remedy: advice.Hintf("advertise an address that other hosts can reach: %s",
					o.commands.Set(m.Label(), "advertise-client-urls=URL"))})
		}

		for _, u := range m.ClientURLs {
			for _, host := range etcdclient.Hosts(u) {
				switch ip := net.ParseIP(host); {
				case ip != nil && ip.IsUnspecified():
					add(finding.ClientURLUnspecified, "%s tells clients to use %s, which is not an address that they can connect to",
						m.Label(), u)
				case ipaddress.IsLoopback(host) && remote && len(members) > 1:
					add(finding.ClientURLLoopback, "%s tells clients to use %s, which works only on the member's own host", m.Label(), u)
				case m.Status == nil && o.commands.InPods(): // a pod that does not run has no address
				case slices.Contains(m.Unresolved, host):
					add(finding.ClientURLUnresolved, "%s tells clients to use %s, which does not resolve on this host", m.Label(), u)
				}
			}
		}
	}

	return found
}

func movedFinding(o *Observation, m *Member) Finding {
	what, remedy := o.describeMove(m)
	if !o.HasQuorum {
		remedy = advice.Hintf("list the members with their new addresses, and run %s: docs/recover.md#new-addresses",
			advice.Command("etcdha recover --target FILE"))
	}
	return Finding{Severity: Warning, Code: finding.MemberMoved, Member: m.Label(), Text: what, Remedy: advice.Lines(remedy, outOfReach)}
}

const (
	// maxClockSkew is the largest acceptable difference between two members' clocks.
	maxClockSkew = time.Second

	// clockTolerance is the measurement error of the difference between two clocks. Each clock is read to within half a second.
	clockTolerance = time.Second
)

// findClocks compares the clocks of the members, which matter for leases, certificates and
// logs.
func findClocks(o *Observation) []Finding {
	var seen []*Member
	for _, m := range o.Listed() {
		if m.Status != nil && m.Status.ClockAhead != nil {
			seen = append(seen, m)
		}
	}
	if len(seen) < 2 {
		return nil
	}

	slices.SortStableFunc(seen, func(a, b *Member) int { return cmp.Compare(*a.Status.ClockAhead, *b.Status.ClockAhead) })
	slow := seen[0]
	fast := seen[len(seen)-1]
	apart := *fast.Status.ClockAhead - *slow.Status.ClockAhead
	if apart <= maxClockSkew+clockTolerance {
		return nil
	}

	return []Finding{{Severity: Warning, Code: finding.ClockSkew, Member: fast.Label(),
		Text: fmt.Sprintf("the clock on %s is ahead of the clock on %s by about %s", fast.Label(), slow.Label(),
			apart.Round(time.Second)),
		Remedy: advice.Hintf("check time synchronization (NTP) on both hosts: %s", advice.Command("timedatectl status"))}}
}

const (
	// quotaNear is the fraction of the quota above which a db gets a warning. It leaves the operator time to act.
	quotaNear = 0.8

	// mostlyFree is the used fraction below which a db is considered fragmented.
	mostlyFree = 0.5

	// minFragmentedSize is the db size, in bytes, from which a fragmented db is worth a defragmentation.
	minFragmentedSize = 100 << 20
)

const defragMembers advice.Command = "etcdha member defrag"

// findSizes returns a finding for each member whose db is near its quota or fragmented.
func findSizes(o *Observation) []Finding {
	var found []Finding
	for _, m := range o.Listed() {
		s := m.Status
		if s == nil || s.DBSize == 0 {
			continue
		}

		free := float64(s.DBSizeInUse) < mostlyFree*float64(s.DBSize)
		near := s.DBSizeQuota > 0 && float64(s.DBSize) > quotaNear*float64(s.DBSizeQuota)
		size := humanize.IBytes(uint64(s.DBSize))
		inUse := humanize.IBytes(uint64(s.DBSizeInUse))

		switch {
		case near:
			f := Finding{Severity: Warning, Code: finding.DBNearQuota, Member: m.Label(),
				Text: fmt.Sprintf("the db on %s is %s (quota %s), of which %s are in use", m.Label(), size,
					humanize.IBytes(uint64(s.DBSizeQuota)), inUse),
				Remedy: advice.Hintf("%s%s", o.commands.NearQuota(), o.commands.NeverCompacted())}
			if free {
				f.setCommand(defragMembers)
			} else if o.Alarmed(NoSpace) {
				f.setCommand(installer.FreeSpace) // the NOSPACE finding lists the remaining steps
			}
			o.postponeWithoutQuorum(&f)
			found = append(found, f)
		case free && s.DBSize >= minFragmentedSize:
			f := Finding{Severity: Notice, Code: finding.DBFragmented, Member: m.Label(),
				Text: fmt.Sprintf("the db on %s is %s, of which %s are in use", m.Label(), size, inUse)}
			f.setCommand(defragMembers)
			o.postponeWithoutQuorum(&f)
			found = append(found, f)
		}
	}

	return found
}

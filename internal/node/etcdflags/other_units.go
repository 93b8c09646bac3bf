package etcdflags

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// UnitRecord is the file that names etcd's unit, unless that is etcd.service. It leads to the unit while no etcd runs. Only root
// can write the file.
const UnitRecord = "/var/lib/etcdha-unit"

// otherUnits returns the units that run etcd, apart from the units that [setupOf] finds under the names "etcd" and "etcd-events".
// Such a unit starts etcd in its files, has a running etcd, or is named in [UnitRecord].
func (s *Setup) otherUnits() (found []*Setup) {
	witnessed := s.witnessedUnits()
	installed := serviceUnits(s.host)
	all := maps.Clone(installed)
	for _, name := range witnessed {
		if all[name] == "" {
			all[name] = systemdunit.Host{FS: s.host}.Find(name + ".service")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(all)) {
		other := &Setup{Path: all[name], Name: name, host: s.host, servers: s.servers, isWitnessed: slices.Contains(witnessed, name)}
		isUsual := name == Events || name == mainName && s.Path != ""
		if isUsual || other.Path == "" {
			continue
		}
		if !other.isWitnessed && (name == mainName || !mentionsEtcd(name, other.read(other.Path))) {
			continue
		}

		other.readUnit()
		if other.ShowsEtcd() || other.isWitnessed && !other.isJob() {
			found = append(found, other)
		}
	}
	return found
}

// witnessedUnits returns the names of the units in which etcd runs, and of the unit in [UnitRecord].
func (s *Setup) witnessedUnits() (names []string) {
	for _, p := range s.trustedServers() {
		if p.unit != "" {
			names = append(names, p.unit)
		}
	}

	record, _ := systemdunit.Host{FS: s.host}.Read(UnitRecord) // most hosts have no record
	if name, ok := strings.CutSuffix(strings.TrimSpace(record.Text), ".service"); ok {
		names = append(names, name)
	}
	return names
}

// Record returns the text for [UnitRecord], or "" for etcd.service and for a unit that is not installed.
func (s *Setup) Record() string {
	if s.Unit == nil || s.Name == mainName || !s.isInstalled() {
		return ""
	}
	return s.Name + ".service\n"
}

// isSecondEtcd reports whether a unit that is known only through a script, a process or [UnitRecord] stands beside another etcd
// that runs at the usual port. That etcd is the main one, although it may have no unit.
func (s *Setup) isSecondEtcd() bool {
	if s.startsServer() {
		return false
	}

	return slices.ContainsFunc(s.trustedServers(), func(p server) bool {
		isOwn := p.unit == s.Name || s.DataDir() != "" && s.hasDirectoriesOf(p)
		return !isOwn && hasUsualPort(p.flags)
	})
}

// hasReplaced reports whether this unit is the successor of a disabled etcd.service, and not a second etcd. A successor uses the
// data directory of that unit, or the port of a package's unit that nobody has configured.
func (s *Setup) hasReplaced(usual *Setup) bool {
	if !s.isWitnessed {
		return false
	}

	hasSameData := s.DataDir() != "" && s.DataDir() == usual.DataDir()
	isUnconfigured := IsPackaged(usual.Path) && listenURLs(usual.Flags) == defaultClientURL
	return hasSameData || isUnconfigured && hasUsualPort(s.Flags)
}

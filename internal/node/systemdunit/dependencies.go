package systemdunit

import (
	"path"
	"slices"
	"strings"
)

// Related returns the units that are listed in the named settings, such as Requires. section is "Unit" or "Install".
func (s *Service) Related(section string, names ...string) (units []string) {
	for _, file := range s.Files {
		all, _ := parseUnit(file) // syntax errors were reported when the unit was loaded
		for _, entry := range all {
			if entry.section == section && slices.Contains(names, entry.name) {
				units = append(units, strings.Fields(s.resolve(entry.value))...) // do not unescape, because escapes are part of a unit's name
			}
		}
	}
	return units
}

// IsSharedDropIn reports whether a drop-in applies to all services, or to all services with a certain name prefix.
func IsSharedDropIn(file string) bool {
	dir := path.Base(path.Dir(file))
	return IsDropIn(file) && (dir == "service.d" || strings.HasSuffix(dir, "-.service.d"))
}

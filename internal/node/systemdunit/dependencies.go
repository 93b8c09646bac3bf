package systemdunit

import (
	"path"
	"slices"
	"strings"
)

// Related returns the units that some settings of [Unit] or [Install] name, such as Requires.
func (s *Service) Related(section string, names ...string) (units []string) {
	for _, file := range s.Files {
		all, _ := settings(file) // loading has reported a mistake
		for _, one := range all {
			if one.section == section && slices.Contains(names, one.name) {
				units = append(units, strings.Fields(s.resolve(one.value))...) // escapes are part of a unit's name
			}
		}
	}
	return units
}

// IsSharedDropIn reports whether a file is a drop-in for all services, or for all whose names have a prefix.
func IsSharedDropIn(file string) bool {
	dir := path.Base(path.Dir(file))
	return IsDropIn(file) && (dir == "service.d" || strings.HasSuffix(dir, "-.service.d"))
}

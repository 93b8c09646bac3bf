package etcdflags

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// isInstalled reports whether a unit has a file of its own in a directory for installed units. That is false for a transient unit,
// a generated unit and an instance of a template.
func (s *Setup) isInstalled() bool {
	return slices.Contains(unitDirs, path.Dir(s.Path)) && path.Base(s.Path) == s.Name+".service"
}

// CheckInstalled returns an error if etcd runs in a unit that cannot be disabled and edited like an installed unit.
func (s *Setup) CheckInstalled() error {
	if s.Unit == nil || s.isInstalled() {
		return nil
	}
	return fmt.Errorf("%s.service is a transient unit, a generated unit or an instance of a template (%s)", s.Name, s.Path)
}

// CheckEditable returns an error if etcd's settings are not in files that [Setup.Set] can edit. It does not check whether these
// files can be written.
func (s *Setup) CheckEditable() error {
	if err := s.CheckInstalled(); err != nil {
		return err
	}
	if s.Unit == nil || s.pid == 0 && !s.hidesSettings() {
		return nil
	}
	return fmt.Errorf("%s.service starts etcd through %s, which hides etcd's data directory or other settings", s.Name, s.command[0])
}

// EditedFiles returns the files that [Setup.Set] may change. Settings in the files of an OS package are overridden in a drop-in.
func (s *Setup) EditedFiles() []string {
	return slices.DeleteFunc(s.Files(), func(name string) bool {
		hasSettings := name == s.Path || name == s.ConfigFile || strings.Contains(s.texts[name], "ETCD_")
		return IsPackaged(name) || !hasSettings
	})
}

package systemdunit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// Variables is the environment of a service, as far as it is known.
type Variables struct {
	Assigned map[string]string // all values that were read, including uncertain values
	Files    []File            // the environment files
	Unset    []string          // the variables that were used but are not set

	service *Service
	doubts  map[string]string // why a variable's value is uncertain, by variable name

	// unreadReason explains why an environment file was not read, or is "". An unread file makes every variable uncertain.
	unreadReason string
}

// Variables reads the environment of the service. Environment files override Environment=, and later files override
// earlier files. On error, Variables still returns everything that it could read.
func (s *Service) Variables() (v *Variables, err error) {
	v = &Variables{service: s, Assigned: map[string]string{}, doubts: map[string]string{}}

	for _, set := range s.settings["Environment"] {
		// systemd ignores the rest of the value after a syntax error.
		parts, _ := splitWords(set.value, assignmentWords)
		for _, part := range parts {
			if name, value, ok := strings.Cut(s.resolve(part), "="); ok && validName.MatchString(name) {
				v.Assigned[name] = value
			}
		}
	}

	for _, set := range s.settings["EnvironmentFile"] {
		readErr := v.readFiles(set)
		err = cmp.Or(err, readErr)
	}
	if err != nil {
		v.unreadReason = err.Error()
	}

	for _, set := range s.settings["PassEnvironment"] {
		for name := range strings.FieldsSeq(set.value) {
			if _, ok := v.Assigned[name]; !ok {
				v.doubts[name] = name + " is inherited from systemd's environment"
			}
		}
	}

	for _, set := range s.settings["UnsetEnvironment"] {
		for name := range strings.FieldsSeq(set.value) {
			name, value, hasValue := strings.Cut(name, "=")
			if !hasValue || v.Assigned[name] == value {
				delete(v.Assigned, name)
				delete(v.doubts, name)
			}
		}
	}

	return v, err
}

// readFiles reads the files of one EnvironmentFile=.
func (v *Variables) readFiles(set setting) error {
	name, optional := strings.CutPrefix(v.service.resolve(set.value), "-")
	if !path.IsAbs(name) {
		return nil // systemd ignores a relative path with a warning
	}
	if v.service.WhyUnknown(name) != "" {
		v.unreadReason = name + " does not exist"
		return nil
	}

	files := []string{v.service.searchPath.root + path.Clean(name)}
	if strings.ContainsAny(name, "*?[") {
		var err error
		if files, err = v.service.searchPath.glob(files[0]); err != nil {
			return badUnit(set.src, set.line, err)
		}
	}

	read, err := v.read(files)
	if err == nil && read == 0 && !optional {
		v.unreadReason = name + " does not exist"
	}
	return err
}

// read adds the variables of the files, and returns how many of the files exist.
func (v *Variables) read(files []string) (int, error) {
	read := 0
	for _, file := range files {
		part, err := v.service.searchPath.host.Read(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return read, err
		}

		all, err := EnvironmentOf(part)
		if err != nil {
			return read, err
		}

		for name, a := range all {
			v.Assigned[name] = a.Value
			v.doubts[name] = a.Doubt
		}
		v.Files = append(v.Files, part)
		read++
	}

	return read, nil
}

// glob returns the matching files in the order in which systemd reads them.
func (h hierarchy) glob(pattern string) ([]string, error) {
	found, err := fs.Glob(h.host.FS, fsName(pattern))
	if err != nil {
		return nil, fmt.Errorf("match %s: %w", pattern, err)
	}

	var all []string
	for _, name := range found {
		if !strings.HasPrefix(path.Base(name), ".") || strings.HasPrefix(path.Base(pattern), ".") {
			all = append(all, "/"+name)
		}
	}

	slices.Sort(all)
	return all, nil
}

// Doubt explains why a variable's actual value may differ from its value in Assigned. It returns "" if the value is certain.
func (v *Variables) Doubt(name string) string { return cmp.Or(v.doubts[name], v.unreadReason) }

// Value returns the value of a variable. If the value is uncertain, it returns the unexpanded "${NAME}".
func (v *Variables) Value(name string) string {
	value, ok := v.Assigned[name]
	if why := v.Doubt(name); why != "" {
		v.service.unknown["${"+name+"}"] = why
		return "${" + name + "}"
	}

	if !ok {
		v.Unset = append(v.Unset, name)
	}
	return value
}

// Certain returns the variables whose values are certain; see [Variables.Doubt].
func (v *Variables) Certain() map[string]string {
	if v.unreadReason != "" {
		return nil
	}

	certain := maps.Clone(v.Assigned)
	maps.DeleteFunc(certain, func(name, _ string) bool { return v.doubts[name] != "" })
	return certain
}

package systemdunit

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// sections maps each unit type to the section that holds its settings.
var sections = map[string]string{".service": "Service", ".timer": "Timer", ".mount": "Mount"}

// Service has the settings of a service, timer or mount, merged from its unit and drop-ins.
type Service struct {
	Name  string // for example, "kube-apiserver.service"
	Files []File // the unit and its drop-ins

	searchPath hierarchy
	settings   map[string][]setting // assignments by setting name, such as ExecStart

	// unknown has an entry for each specifier or variable that was left unexpanded. The entry explains why the value is
	// known only at run time.
	unknown map[string]string
}

func newService(searchPath hierarchy, name string) *Service {
	return &Service{Name: name, searchPath: searchPath, settings: map[string][]setting{}, unknown: map[string]string{}}
}

// IsDropIn reports whether a path is the path of a drop-in.
func IsDropIn(name string) bool {
	return path.Ext(name) == ".conf" && strings.HasSuffix(path.Dir(name), ".d")
}

// Load reads the unit file at the given path, together with its drop-ins. It does so even if another file masks or
// overrides the unit. On error, it still returns everything that it could read.
func (h Host) Load(unit string) (*Service, error) {
	searchPath := hierarchy{host: h, dirs: slices.Concat(unitDirs, []string{path.Dir(unit)})}
	s := newService(searchPath, path.Base(unit))
	dropins, err := searchPath.dropins(s.Name)
	return s, cmp.Or(s.addAll(append([]string{unit}, dropins...)), err)
}

// Lookup reads the unit that systemd would load for a name such as "backup.timer". It returns nil if the unit is
// missing, masked or unreadable. If the unit is malformed, Lookup returns everything that it could read.
func (h Host) Lookup(unit string) *Service {
	main := h.Find(unit)
	if f, err := h.Read(main); err != nil || f.Text == "" {
		return nil
	}

	s := newService(hierarchy{host: h, dirs: unitDirs}, unit)
	dropins, _ := s.searchPath.dropins(unit)
	_ = s.addAll(append([]string{main}, dropins...))
	return s
}

// ServiceOf reads the service that a unit file or drop-in belongs to. It returns an error if the file has no effect.
// The file may be part of an OS image in a subdirectory. A drop-in without a unit, for example in a build pipeline, is
// read alone.
func (h Host) ServiceOf(file string) (*Service, error) {
	name := path.Base(file)
	dir := path.Dir(file)
	dropin := IsDropIn(file)
	if dropin {
		name = strings.TrimSuffix(path.Base(dir), ".d")
	}
	linked := strings.HasSuffix(dir, ".wants") || strings.HasSuffix(dir, ".requires")
	if dropin || linked {
		dir = path.Dir(dir)
	}

	if name == "service" || strings.HasSuffix(name, "-.service") {
		return nil, &Error{Path: file, Reason: "belongs to several units", Hint: "specify the unit that runs the program"}
	}

	s := newService(hierarchyOf(h, dir), name)
	main, ok := s.searchPath.find(name)
	switch {
	case dropin || linked && ok:
	case ok && !s.searchPath.isSameFile(main, file):
		return nil, &Error{Path: file, Reason: "is overridden by " + main, Hint: "specify " + main + " instead"}
	default:
		main = file
	}

	return s, s.load(main, file)
}

// load reads the main unit file, unless main is "", and the drop-ins. requested is the file that the caller asked for.
// load fails if another drop-in overrides that file.
func (s *Service) load(main, requested string) error {
	names, err := s.searchPath.dropins(s.Name)
	if err != nil {
		return err
	}
	if IsDropIn(requested) && !slices.Contains(names, requested) {
		return &Error{Path: requested, Reason: "is overridden by a drop-in of the same name", Hint: "specify the unit " + s.Name + " instead"}
	}

	if main == "" {
		return s.addAll(names)
	}
	if f, err := s.searchPath.host.Read(main); err == nil && f.Text == "" {
		return fmt.Errorf("%s is %w", s.Name, ErrMasked)
	}
	return s.addAll(append([]string{main}, names...))
}

// addAll adds each file, and returns the first error.
func (s *Service) addAll(names []string) (err error) {
	for _, name := range names {
		addErr := s.add(name)
		err = cmp.Or(err, addErr)
	}
	return err
}

// add merges a unit or drop-in into the settings that were read before it.
func (s *Service) add(name string) error {
	src, err := s.searchPath.host.Read(name)
	if err != nil {
		return err
	}
	s.Files = append(s.Files, src)

	all, err := parseUnit(src)
	_, suffix := cutType(s.Name)
	for _, entry := range all {
		isSource := entry.section == "Unit" && entry.name == "SourcePath"
		switch {
		case entry.section != sections[suffix] && !isSource:
		case entry.value == "": // an empty value resets the setting
			s.settings[entry.name] = nil
		default:
			s.settings[entry.name] = append(s.settings[entry.name], entry)
		}
	}

	return err
}

// Root returns the root directory of the OS image that contains the service, or "" if the service belongs to the host itself.
func (s *Service) Root() string { return s.searchPath.root }

// Setting returns the last value of a setting such as WorkingDirectory, or "".
func (s *Service) Setting(name string) string {
	all := s.settings[name]
	if len(all) == 0 {
		return ""
	}
	return s.resolve(all[len(all)-1].value)
}

// List returns the words from all assignments of a list setting, such as ReadWritePaths.
func (s *Service) List(name string) (all []string) {
	for _, set := range s.settings[name] {
		for _, word := range Fields(set.value) {
			all = append(all, s.resolve(word))
		}
	}
	return all
}

// Commands returns the commands of ExecStart=. On error, it also returns what it has parsed so far.
func (s *Service) Commands() ([]Command, error) {
	var all []Command
	for _, start := range s.settings["ExecStart"] {
		more, err := s.commandsOf(start)
		all = append(all, more...)
		if err == nil && len(all) > 1 && s.Setting("Type") != "oneshot" {
			err = errors.New("it has more than one ExecStart=")
		}
		if err != nil {
			return all, badUnit(start.src, start.line, err)
		}
	}
	return all, nil
}

// Helpers returns the programs in ExecCondition=, ExecStartPre= and ExecStartPost= that must succeed for the service to start.
func (s *Service) Helpers() (programs []string) {
	for _, set := range slices.Concat(s.settings["ExecCondition"], s.settings["ExecStartPre"], s.settings["ExecStartPost"]) {
		commands, _ := s.commandsOf(set) // systemd itself reports syntax errors
		mayFail := strings.HasPrefix(strings.TrimLeft(set.value, "@:+!"), "-")
		if len(commands) > 0 && !mayFail {
			programs = append(programs, commands[0].Program)
		}
	}
	return programs
}

var specifier = regexp.MustCompile(`%[A-Za-z%]`)

// resolve expands specifiers such as %n in a word. Unknown specifiers are left in place and recorded in s.unknown.
func (s *Service) resolve(word string) string {
	known := specifiersOf(s.Name)
	if host := s.searchPath.host.Name; host != "" {
		known["%H"] = host
	}

	return specifier.ReplaceAllStringFunc(word, func(found string) string {
		value, ok := known[found]
		if !ok {
			s.unknown[found] = "systemd replaces " + found
			return found
		}
		return value
	})
}

// WhyUnknown explains why a specifier or variable in text was left unexpanded. It returns "" if text is fully expanded.
func (s *Service) WhyUnknown(text string) string {
	for part, why := range s.unknown {
		if strings.Contains(text, part) {
			return why
		}
	}
	return ""
}

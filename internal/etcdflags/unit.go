package etcdflags

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// unitDirs are the directories of units, by descending priority. An image without systemd can have the unit in /root.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system", "/root"}

// service is what a unit runs.
type service struct {
	command     []string
	environment map[string]string
	workDir     string
}

// continuation matches the end of a line that goes on, with the comments that may follow it (systemd.syntax(7)).
var continuation = regexp.MustCompile(`\\\r?\n([ \t]*[#;].*\n)*`)

// readService reads a unit, its drop-ins, and their environment files.
func (s *Setup) readService() service {
	text := s.read(s.Path)
	if text == "" {
		return service{}
	}
	for _, name := range s.dropIns() {
		text += "\n\n" + s.read(name)
	}
	host, _ := os.Hostname()
	specifiers := strings.NewReplacer("%%", "%", "%H", host, "%n", s.Name+".service", "%N", s.Name, "%p", s.Name, "%i", "")
	set := make(map[string][]string) // the values of each setting
	for line := range strings.Lines(continuation.ReplaceAllString(text, " ")) {
		key, value, _ := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		set[key] = append(set[key], specifiers.Replace(value))
		if value == "" { // it removes the earlier ones
			set[key] = nil
		}
	}
	u := service{environment: assignments(strings.Join(assignment.FindAllString(strings.Join(set["Environment"], " "), -1), "\n"))}
	for _, file := range set["EnvironmentFile"] {
		maps.Copy(u.environment, assignments(s.read(strings.TrimPrefix(file, "-"))))
	}
	for _, dir := range set["WorkingDirectory"] {
		u.workDir = strings.TrimPrefix(dir, "-")
	}
	u.command = expand(words(strings.Join(set["ExecStart"], " ")), u.environment)
	return u
}

// readUnit reads the settings of the etcd that a unit runs.
func (s *Setup) readUnit() {
	u := s.enterContainer(s.readService())
	s.command, s.workDir = u.command, u.workDir
	for _, name := range slices.Sorted(maps.Keys(u.environment)) {
		s.Flags = append(s.Flags, fromEnvironment([]string{name + "=" + u.environment[name]})...)
	}
	s.Flags = append(s.Flags, u.command...)
	if file, ok := Value(s.Flags, "config-file"); ok { // beside it, etcd ignores all other settings
		if s.Flags, _ = inFile([]byte(s.read(s.OnHost(file)))); s.Flags == nil {
			s.Flags = []string{"--config-file=" + file} // the settings are not known
		}
	}
}

// startsServer reports whether the command of a unit is the server of etcd, and not a script, a client or a proxy.
func (s *Setup) startsServer() bool {
	if len(s.command) == 0 || slices.Contains(s.command, "gateway") || slices.Contains(s.command, "grpc-proxy") {
		return false
	}
	return path.Base(s.command[0]) == "etcd"
}

// unitsLike returns the units whose names match a pattern, by name. It omits aliases and templates.
func unitsLike(host fs.FS, pattern string) map[string]string {
	paths := make(map[string]string)
	for _, dir := range slices.Backward(unitDirs) {
		files, _ := fs.ReadDir(host, dir[1:]) // most hosts lack some
		for _, f := range files {
			name, isService := strings.CutSuffix(f.Name(), ".service")
			if matches, _ := path.Match(pattern, name); matches && isService && f.Type().IsRegular() && !strings.HasSuffix(name, "@") {
				paths[name] = path.Join(dir, f.Name())
			}
		}
	}
	return paths
}

func isEnabled(host fs.FS, unit string) bool {
	links, _ := fs.Glob(host, "etc/systemd/system/*.wants/"+unit+".service")
	return len(links) > 0
}

// isPackaged reports whether the next update of a package would replace a file.
func isPackaged(file string) bool {
	return strings.HasPrefix(file, "/usr/lib/") || strings.HasPrefix(file, "/lib/")
}

// ownDropIn returns the file for settings that a packaged unit lacks.
func (s *Setup) ownDropIn() string { return path.Join(unitDirs[0], s.Name+".service.d", "etcdha.conf") }

// dropIns returns the drop-ins of the unit in the order in which systemd reads them.
func (s *Setup) dropIns() (names []string) {
	for _, dir := range slices.Backward(unitDirs) {
		found, _ := fs.Glob(s.host, filepath.Join(dir, s.Name+".service.d", "*.conf")[1:])
		for _, name := range found {
			names = append(slices.DeleteFunc(names, func(n string) bool { return path.Base(n) == path.Base(name) }), "/"+name)
		}
	}
	if own := s.ownDropIn(); s.texts[own] != "" && !slices.Contains(names, own) { // it is not written yet
		names = append(names, own)
	}
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(path.Base(a), path.Base(b)) })
	return names
}

// words splits a text at spaces. The settings that matter here have none.
func words(s string) []string {
	return strings.Fields(strings.NewReplacer(`\"`, "", `"`, "", `'`, "").Replace(s))
}

// assignment is a word of Environment=, which can have spaces in quotes.
var assignment = regexp.MustCompile(`(?:[^\s"']|"[^"]*"|'[^']*')+`)

// assignments returns the variables in the lines of an environment file. Spaces after a quoted value do not belong to it.
func assignments(text string) map[string]string {
	all := make(map[string]string)
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		name, value, _ := strings.Cut(strings.Trim(line, `"'`), "=")
		if value != "" && strings.Contains(`"'`, value[:1]) {
			quoted, rest, _ := strings.Cut(value[1:], value[:1])
			value = quoted + strings.TrimSpace(rest)
		}
		all[name] = strings.Join(words(value), " ")
	}
	return all
}

var variable = regexp.MustCompile(`\$\{\w+\}`)

// expand replaces the variables in a command line as systemd does: $NAME by any number of words, and ${NAME} also inside a word. Unknown ones
// stay as they are.
func expand(command []string, known map[string]string) (all []string) {
	for _, word := range command {
		name, alone := strings.CutPrefix(word, "$")
		if value, ok := known[name]; alone && ok {
			all = append(all, words(value)...)
			continue
		}
		all = append(all, variable.ReplaceAllStringFunc(word, func(found string) string {
			if value, ok := known[strings.Trim(found, "${}")]; ok {
				return value
			}
			return found
		}))
	}
	return all
}

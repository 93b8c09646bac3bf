package etcdflags

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// unitDirs are the directories that are searched for units, by descending priority. An image without systemd may keep
// the unit in /root.
var unitDirs = append(systemdunit.InstallDirs(), "/root")

// service describes the process that a unit starts.
type service struct {
	command     []string
	environment map[string]string
	files       []string // the unit, its drop-ins and its environment files
	workDir     string
	unknown     error // why the data directory cannot be determined from the unit, or nil
}

// readService reads a unit, its drop-ins and its environment files. If the unit is invalid, readService reads as much
// as it can, so that the host is not mistaken for a host without etcd.
func (s *Setup) readService() service {
	if strings.TrimSpace(s.read(s.Path)) == "" {
		return service{}
	}

	name, _ := os.Hostname() // on error, %H is left unexpanded
	unit, loadErr := systemdunit.Host{FS: s.host, Name: name, Changed: s.texts}.Load(s.Path)
	s.Unit = unit
	commands, commandsErr := unit.Commands()
	// The error can be ignored here. After an error, vars.Doubt reports it for each variable that is looked up.
	vars, _ := unit.Variables()

	u := service{environment: vars.Assigned, workDir: strings.TrimPrefix(unit.Setting("WorkingDirectory"), "-")}
	for _, f := range slices.Concat(unit.Files, vars.Files) {
		s.texts[f.Path] = f.Text
		u.files = append(u.files, f.Path)
	}
	for _, c := range commands {
		u.command = append(u.command, commandLine(c, vars)...)
	}

	u.unknown = cmp.Or(loadErr, commandsErr)
	if u.unknown == nil {
		u.unknown = checkKnown(u.command, unit, vars)
	}
	return u
}

// scriptOption matches the shell option that precedes an inline script, such as -ec in "bash -ec SCRIPT".
var scriptOption = regexp.MustCompile(`^-[a-z]*c$`)

// commandLine returns the program and the arguments of a command. An inline shell script is split into words. Variables
// that the unit does not set are left unexpanded, because systemd itself sets some variables, such as STATE_DIRECTORY.
func commandLine(c systemdunit.Command, vars *systemdunit.Variables) []string {
	value := func(name string) string {
		if _, isSet := vars.Assigned[name]; !isSet && vars.Doubt(name) == "" {
			return "${" + name + "}"
		}
		return vars.Value(name)
	}

	line := []string{c.Program}
	words := c.Expand(value)
	for i := 1; i < len(words); i++ {
		if scriptOption.MatchString(words[i-1]) {
			line = append(line, systemdunit.Command{Words: systemdunit.Fields(words[i])}.Expand(value)...)
		} else {
			line = append(line, words[i])
		}
	}
	return line
}

// checkKnown returns an error if etcd's data directory cannot be determined from the unit.
func checkKnown(command []string, unit *systemdunit.Service, vars *systemdunit.Variables) error {
	if len(command) == 0 {
		return errors.New("it has no ExecStart= in a [Service] section")
	}

	dir, hasDir := Value(command, "data-dir")
	file, hasFile := Value(command, "config-file")
	why := unit.WhyUnknown(cmp.Or(file, dir))
	for _, word := range command {
		if strings.HasPrefix(word, "$") { // a variable may expand to any flag
			why = cmp.Or(why, unit.WhyUnknown(word))
		}
	}
	if !hasDir && !hasFile {
		why = cmp.Or(why, vars.Doubt("ETCD_DATA_DIR"), vars.Doubt("ETCD_WAL_DIR"), vars.Doubt("ETCD_CONFIG_FILE"))
	}

	if why == "" {
		return nil
	}
	return errors.New(why)
}

// readUnit reads the settings of the etcd that a unit runs.
func (s *Setup) readUnit() {
	onHost := s.readService()
	u := s.enterContainer(onHost)
	s.command = u.command
	s.workDir = u.workDir
	s.Unknown = onHost.unknown
	s.hidesData = s.scriptSetsData()

	for _, name := range slices.Sorted(maps.Keys(u.environment)) {
		s.Flags = append(s.Flags, fromEnvironment([]string{name + "=" + u.environment[name]})...)
	}
	s.Flags = append(s.Flags, u.command...)

	// With a configuration file, etcd ignores all flags and variables.
	if file, ok := Value(s.Flags, "config-file"); ok {
		s.ConfigFile = s.OnHost(file)
		s.Flags, _ = parseConfig([]byte(s.read(s.ConfigFile)))
		if s.Flags == nil {
			s.Flags = []string{"--config-file=" + file} // no settings could be read from the file
		}
	}
}

// startsServer reports whether the unit's command is the etcd server itself.
func (s *Setup) startsServer() bool { return isServer(s.command) }

// plainShell matches a shell that only sets variables before it starts etcd, as in bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd".
var plainShell = regexp.MustCompile(`^\S*sh -e?c (\w+=\S* )*(exec )?(\S*/)?etcd( -[^$]*)?$`)

// showsCommandLine reports whether a unit starts etcd without a script that could add a setting or change the directory.
func (s *Setup) showsCommandLine() bool {
	line := strings.Join(s.command, " ")
	return s.startsServer() || plainShell.MatchString(line) && !strings.Contains(line, " ETCD_")
}

// serviceUnits returns the paths of all service units, by name. It omits aliases and templates.
func serviceUnits(host fs.FS) map[string]string {
	paths := make(map[string]string)
	for _, dir := range slices.Backward(unitDirs) {
		files, _ := fs.ReadDir(host, dir[1:]) // most hosts lack some of these directories
		for _, f := range files {
			name, isService := strings.CutSuffix(f.Name(), ".service")
			if isService && f.Type().IsRegular() && !strings.HasSuffix(name, "@") {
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

// IsPackaged reports whether a file belongs to an OS package, so that the next package update would replace it.
func IsPackaged(file string) bool {
	return strings.HasPrefix(file, "/usr/lib/") || strings.HasPrefix(file, "/lib/")
}

// ownDropIn returns the path of etcdha's drop-in, which holds the settings that cannot be added to the unit itself.
func (s *Setup) ownDropIn() string { return path.Join(unitDirs[0], s.Name+".service.d", "etcdha.conf") }

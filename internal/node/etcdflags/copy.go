package etcdflags

import (
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// With reads the setup of the named unit or manifest. texts maps file paths to contents that replace the files on disk.
func With(root, name string, texts map[string]string) *Setup {
	return setupOf(os.DirFS(root), name, texts)
}

// Text returns the text of one of [Setup.Files].
func (s *Setup) Text(file string) string { return s.texts[file] }

// Binary returns the path of the etcd binary that a unit starts, directly or through a shell. It returns "" if the unit
// starts a container, or a script that is not named etcd.
func (s *Setup) Binary() string {
	if program := s.Program(); program != "" {
		return program
	}

	i := slices.IndexFunc(s.command, func(word string) bool { return path.IsAbs(word) && path.Base(word) == "etcd" })
	isWrapped := i > 0 && !slices.ContainsFunc(s.command[:i], scriptOption.MatchString)
	if s.volumes != nil || i < 0 || isWrapped {
		return ""
	}
	return s.command[i]
}

// Paths returns the directories and the log files that have to exist on the host before etcd starts.
func (s *Setup) Paths() []string {
	all := slices.Concat(slices.Collect(maps.Values(s.volumes)), s.stateDirectories(), s.logFiles())
	if s.Unit != nil {
		all = append(all, s.Unit.List("ReadWritePaths")...)
	}
	return onlyAbsolute(all)
}

// Directories returns etcd's working directory and the host directories in which etcd creates its data, WAL and logs.
// Parent directories come first.
func (s *Setup) Directories() []string {
	all := s.stateDirectories()
	for _, file := range s.logFiles() {
		all = append(all, path.Dir(file))
	}

	all = slices.DeleteFunc(onlyAbsolute(all), hasPlaceholder)
	slices.Sort(all)
	return slices.Compact(all)
}

// stateDirectories returns the data directory, the working directory, and the parent of the WAL directory. The parent is
// needed because etcd replaces the whole WAL directory, not only the files in it.
func (s *Setup) stateDirectories() []string {
	wal, _ := s.WALDir()
	return []string{path.Clean(s.DataDir()), path.Clean(s.workDir), path.Dir(path.Clean(wal))}
}

// logFiles returns the files to which etcd or systemd writes the log.
func (s *Setup) logFiles() (all []string) {
	for _, output := range Values(s.Flags, "log-outputs") {
		if strings.Contains(output, "/") && output != "systemd/journal" {
			all = append(all, s.OnHost(output))
		}
	}

	if s.Unit != nil {
		for _, setting := range []string{"StandardOutput", "StandardError"} {
			_, file, _ := strings.Cut(s.Unit.Setting(setting), ":")
			all = append(all, file)
		}
	}
	return all
}

func onlyAbsolute(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !path.IsAbs(name) })
}

// HasDynamicUser reports whether the unit sets DynamicUser=, which makes systemd create etcd's user and directories at
// each start.
func (s *Setup) HasDynamicUser() bool {
	return s.Unit != nil && slices.Contains([]string{"1", "yes", "true", "on"}, strings.ToLower(s.Unit.Setting("DynamicUser")))
}

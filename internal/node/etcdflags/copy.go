package etcdflags

import (
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// With returns the setup of a name that a host would have if some files had these texts.
func With(root, name string, texts map[string]string) *Setup {
	return setupOf(os.DirFS(root), name, texts)
}

// Text returns the text of one of [Setup.Files].
func (s *Setup) Text(file string) string { return s.texts[file] }

// Binary returns the etcd that a unit starts, also through a shell. It returns "" for a container, and for a script with another name.
func (s *Setup) Binary() string {
	i := slices.IndexFunc(s.command, func(word string) bool { return path.IsAbs(word) && path.Base(word) == "etcd" })
	isWrapped := i > 0 && !slices.ContainsFunc(s.command[:i], scriptOption.MatchString)
	if s.volumes != nil || i < 0 || isWrapped {
		return ""
	}
	return s.command[i]
}

// Paths returns the directories and the log files that have to exist on the host before etcd starts.
func (s *Setup) Paths() (all []string) {
	wal, _ := s.WALDir()
	all = append(slices.Collect(maps.Values(s.volumes)), s.DataDir(), path.Dir(wal), s.workDir) // etcd replaces its WAL directory
	for _, output := range Values(s.Flags, "log-outputs") {
		if strings.Contains(output, "/") {
			all = append(all, s.OnHost(output))
		}
	}
	if s.Unit != nil {
		for _, setting := range []string{"StandardOutput", "StandardError"} {
			_, file, _ := strings.Cut(s.Unit.Setting(setting), ":")
			all = append(all, file)
		}
		all = append(all, s.Unit.List("ReadWritePaths")...)
	}
	return slices.DeleteFunc(all, func(name string) bool { return !path.IsAbs(name) })
}

// ReplaceWord replaces the name or the address of a member in a path, as in member-cp1.pem. It leaves the words of kubeadm's paths
// alone: a member can have the name etcd or server.
func ReplaceWord(file, from, to string) string {
	word := regexp.MustCompile(`(^|[/._-])` + regexp.QuoteMeta(from) + `($|[/._-])`)
	if word.MatchString("/etc/kubernetes/pki/etcd/server/peer/ca") {
		return file
	}
	return word.ReplaceAllString(file, "${1}"+strings.ReplaceAll(to, "$", "$$")+"${2}")
}

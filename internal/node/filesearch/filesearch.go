// Package filesearch finds the files that programs read. It collects every existing path that appears on their command
// lines, in their environment, or in a file that it has already found. It therefore needs no parser for their
// configuration formats.
package filesearch

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/textfile"
)

// Search collects the host paths of the files that programs read.
type Search struct {
	Found   []string
	Omitted []string // skipped files, as "PATH: REASON"

	root  string
	skips func(name string) bool
	size  int64 // total size of the found files, in bytes
	seen  map[string]bool

	// users keeps non-root users from adding arbitrary files to the search. It is nil in a search for the files of static
	// pods, because that search is already limited to the pods' mounts.
	users *userPolicy
}

// New returns a search of the host whose root directory is root. skips selects the files to ignore because a new host
// does not need them.
func New(root string, skips func(name string) bool) *Search {
	return &Search{root: root, skips: skips, seen: make(map[string]bool)}
}

// A View converts a path as a program sees it to the path on the host. It returns "" if the file is not on the host.
type View func(name string) string

// EssentialFlags are the kube-apiserver flags whose files cannot be regenerated.
var EssentialFlags = []string{
	"encryption-provider-config", "service-account-key-file", "service-account-signing-key-file", "client-ca-file",
	"requestheader-client-ca-file", "authentication-config", "authorization-config", "admission-control-config-file", "audit-policy-file",
}

// LogFlags are the flags that name log files, which programs write but do not read.
var LogFlags = []string{"audit-log-path", "log-file", "log-outputs"}

// volatileDirs are directories of logs, sockets and devices.
var volatileDirs = []string{"/dev", "/proc", "/run", "/sys", "/tmp", "/var/log", "/var/run"}

// maxFound limits the total size of the files that a search finds, in bytes. A backup holds only a few MiB of host files.
const maxFound = 1 << 20

// separators are the characters that delimit file names in command lines and configuration files.
const separators = " \t\r\n=:,;'\"[]{}"

// Read adds the files whose paths appear in text. If dir is not empty, relative paths are resolved against dir, which
// is a directory as the program sees it.
func (s *Search) Read(text, dir string, view View) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		name := path.Clean(word)
		if !path.IsAbs(word) {
			name = path.Join(dir, word)
		}
		host := view(name)
		if host == "" {
			continue
		}

		info, err := os.Stat(filepath.Join(s.root, host))
		switch {
		case err == nil && !info.IsDir():
			s.Add(host, name, view)
		case err == nil && dir != "" && path.IsAbs(word):
			s.addManifests(host, name, view)
		case err != nil && path.IsAbs(word):
			s.Omit(host, "missing here")
		}
	}
}

// addManifests adds the JSON and YAML files in a directory. An admission configuration can refer to such a directory.
func (s *Search) addManifests(host, name string, view View) {
	entries, err := os.ReadDir(filepath.Join(s.root, host))
	if err != nil {
		s.Omit(host, "cannot be read")
	}

	for _, e := range entries {
		if slices.Contains([]string{".json", ".yaml", ".yml"}, strings.ToLower(path.Ext(e.Name()))) {
			s.Add(path.Join(host, e.Name()), path.Join(name, e.Name()), view)
		}
	}
}

// Add adds a file and, recursively, the files that it refers to. host is the file's path on the host, and name is its
// path as the program sees it.
func (s *Search) Add(host, name string, view View) {
	info, err := os.Stat(filepath.Join(s.root, host))
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	if s.seen[host] || isVolatile(host) || s.skips(host) {
		return
	}
	if why := s.users.refusal(filepath.Join(s.root, host), info); why != "" {
		s.Omit(host, why)
		return
	}
	s.seen[host] = true

	// Files that non-root users can write have a separate size limit.
	used := &s.size
	size := info.Size()
	limit := int64(maxFound)
	if s.users.canWrite(info) {
		used = &s.users.size
		size += headerSize
		limit = userLimit
	}
	if *used+size > limit {
		s.Omit(host, "too large")
		return
	}

	content, _ := textfile.Read(filepath.Join(s.root, host)) // a read error is reported later, when the file is backed up
	if bytes.IndexByte(content, 0) >= 0 {
		s.Omit(host, "a program")
		return
	}

	*used += size
	s.Found = append(s.Found, host)

	// Follow the paths in the file. A non-root user's file may refer only to files of the same user.
	if s.users.canWrite(info) && s.users.referrer == nil {
		s.users.referrer = info
		defer func() { s.users.referrer = nil }()
	}
	for line := range strings.Lines(string(content)) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			s.Read(line, path.Dir(name), view)
		}
	}
}

// Omit records why a file is left out of the results.
func (s *Search) Omit(host, reason string) {
	if why := fmt.Sprintf("%s: %s", host, reason); !isVolatile(host) && !slices.Contains(s.Omitted, why) {
		s.Omitted = append(s.Omitted, why)
	}
}

// Retract undoes [Search.Omit] for a file that the caller includes anyway.
func (s *Search) Retract(host string) {
	s.Omitted = slices.DeleteFunc(s.Omitted, func(entry string) bool { return strings.HasPrefix(entry, host+": ") })
}

func isVolatile(name string) bool {
	return strings.HasSuffix(name, ".log") || slices.ContainsFunc(volatileDirs, func(dir string) bool { return within(name, dir) })
}

func within(name, dir string) bool {
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

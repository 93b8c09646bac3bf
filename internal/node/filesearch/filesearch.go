// Package filesearch finds the files that programs read: each existing path on their command lines, in their environment, and in
// the files found so far. It needs no parser for their configurations.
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

// Search collects files by their names on the host.
type Search struct {
	Found   []string
	Omitted []string // each with the reason

	root  string
	skips func(name string) bool
	size  int64 // of the found files, in bytes
	seen  map[string]bool

	users *users // nil if the mounts of pods limit the search
}

// New returns a search on the host with this root directory. skips reports whether a new host does not need a file.
func New(root string, skips func(name string) bool) *Search {
	return &Search{root: root, skips: skips, seen: make(map[string]bool)}
}

// A View returns the name on the host of a file that a program sees, or "".
type View func(name string) string

// EssentialFlags are the flags of kube-apiserver that name files which nothing else can make again.
var EssentialFlags = []string{
	"encryption-provider-config", "service-account-key-file", "service-account-signing-key-file", "client-ca-file",
	"requestheader-client-ca-file", "authentication-config", "authorization-config", "admission-control-config-file", "audit-policy-file",
}

// LogFlags name files that programs only write.
var LogFlags = []string{"audit-log-path", "log-file", "log-outputs"}

// volatile are directories of logs, sockets and devices.
var volatile = []string{"/dev", "/proc", "/run", "/sys", "/tmp", "/var/log", "/var/run"}

// maxFound limits the size of all files that a search finds. A backup keeps only a few MiB.
const maxFound = 1 << 20

// separators are around the names of files in command lines and configurations.
const separators = " \t\r\n=:,;'\"[]{}"

// Read adds the files that a text names. Relative names begin at the directory dir of the program, if it is not empty.
func (s *Search) Read(text, dir string, see View) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		name := path.Clean(word)
		if !path.IsAbs(word) {
			name = path.Join(dir, word)
		}
		host := see(name)
		if host == "" {
			continue
		}
		info, err := os.Stat(filepath.Join(s.root, host))
		switch {
		case err == nil && !info.IsDir():
			s.Add(host, name, see)
		case err == nil && dir != "" && path.IsAbs(word):
			s.addManifests(host, name, see)
		case err != nil && path.IsAbs(word):
			s.Omit(host, "missing here")
		}
	}
}

// addManifests adds the manifests in a directory, which a configuration of admission can name.
func (s *Search) addManifests(host, name string, see View) {
	entries, err := os.ReadDir(filepath.Join(s.root, host))
	if err != nil {
		s.Omit(host, "cannot be read")
	}
	for _, e := range entries {
		if slices.Contains([]string{".json", ".yaml", ".yml"}, strings.ToLower(path.Ext(e.Name()))) {
			s.Add(path.Join(host, e.Name()), path.Join(name, e.Name()), see)
		}
	}
}

// Add adds a file of the host, and the files that it names. The program sees it as name.
func (s *Search) Add(host, name string, see View) {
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
	used, size, limit := &s.size, info.Size(), int64(maxFound)
	if s.users.canWrite(info) {
		used, size, limit = &s.users.size, size+headerSize, maxOfUsers
	}
	if *used+size > limit {
		s.Omit(host, "too large")
		return
	}
	content, _ := textfile.Read(filepath.Join(s.root, host)) // the error comes again when the file is kept
	if bytes.IndexByte(content, 0) >= 0 {
		s.Omit(host, "a program")
		return
	}
	*used += size
	s.Found = append(s.Found, host)
	if s.users.canWrite(info) && s.users.reading == nil {
		s.users.reading = info
		defer func() { s.users.reading = nil }()
	}
	for line := range strings.Lines(string(content)) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			s.Read(line, path.Dir(name), see)
		}
	}
}

// Omit records why a file is not kept.
func (s *Search) Omit(host, reason string) {
	if why := fmt.Sprintf("%s: %s", host, reason); !isVolatile(host) && !slices.Contains(s.Omitted, why) {
		s.Omitted = append(s.Omitted, why)
	}
}

// Retract undoes [Search.Omit] for a file that the caller takes anyway.
func (s *Search) Retract(host string) {
	s.Omitted = slices.DeleteFunc(s.Omitted, func(entry string) bool { return strings.HasPrefix(entry, host+": ") })
}

func isVolatile(name string) bool {
	return strings.HasSuffix(name, ".log") || slices.ContainsFunc(volatile, func(dir string) bool { return within(name, dir) })
}

func within(name, dir string) bool {
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

package etcdservers

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// source is a text and the absolute path of its file.
type source struct{ path, data string }

// Read finds the list in a file. name is its absolute path, and fsys the root of the host.
// For a unit, Read also reads its drop-ins and environment files. The error is a
// [*Refusal], an [ErrNotFound], or comes from fsys.
func Read(fsys fs.FS, name string) (*File, error) {
	name = path.Clean(name)
	src, err := readSource(systemdunit.Host{FS: fsys}, name)
	if err != nil {
		return nil, err
	}
	if err := foreign(src); err != nil {
		return nil, err
	}
	read := readerOf(src)
	f, err := read(systemdunit.Host{FS: fsys}, src)
	if err != nil {
		return nil, src.hidden(err)
	}
	if len(f.Servers) == 0 {
		return nil, fmt.Errorf("%s: the list of servers is empty", name)
	}
	f.locate(func(changed source) (*File, error) {
		h := systemdunit.Host{FS: fsys, Changed: map[string]string{changed.path: changed.data}}
		src, err := readSource(h, name)
		if err != nil {
			return nil, err
		}
		return read(h, src)
	})
	if f.Path == name {
		return f, nil
	}
	if systemdunit.IsDropIn(name) {
		return nil, src.refuse(0, "does not contain the server list for "+cmp.Or(f.Unit, "its unit"), "pass "+f.Path+" instead")
	}
	if err := foreign(&f.source); err != nil {
		return nil, err
	}
	return f, nil
}

// mention finds the name of the list in any text, or a kubeadm configuration inside
// something else.
var mention = regexp.MustCompile(`(?i)etcd[-_]servers($|[^-_a-z0-9])|\bkind\\?["']?: *\\?["']?ClusterConfiguration\b`)

// hidden turns an [ErrNotFound] into a refusal if the text mentions the list in a place that
// no reader reads. Otherwise the user would believe that the file has no list.
func (s *source) hidden(err error) error {
	_, refused := errors.AsType[*Refusal](err)
	if refused || !errors.Is(err, ErrNotFound) {
		return err
	}
	if line := s.lineWith(mention); line > 0 {
		return s.refuse(line, "mentions the etcd servers, but not in a setting that kube-apiserver uses",
			"pass the manifest, unit or environment file that starts kube-apiserver, or edit this file by hand")
	}
	return err
}

// lineWith returns the number of the first line that matches and is not a comment, or 0.
func (s *source) lineWith(pattern *regexp.Regexp) int { return s.lineWhere(pattern.MatchString) }

// lineOf returns the number of the first line with a text that is not in a comment, or 0.
func (s *source) lineOf(text string) int {
	return s.lineWhere(func(line string) bool { return strings.Contains(line, text) })
}

func (s *source) lineWhere(matches func(text string) bool) int {
	line := 0
	for text := range strings.Lines(s.data) {
		line++
		if matches(uncommented(text)) {
			return line
		}
	}
	return 0
}

// line returns the number of the line at an offset.
func (s *source) line(at int) int { return 1 + strings.Count(s.data[:at], "\n") }

// refuse returns a refusal of the file. line is 0 if it is not about one line.
func (s *source) refuse(line int, reason, instead string) *Refusal {
	return &Refusal{Path: s.path, Line: line, Reason: reason, Instead: instead}
}

// reader reads one format. To support another one, write its reader and add it to readers.
type reader struct {
	find       func(fs.FS) ([]string, error) // returns the files that a host may have
	hasName    func(path string) bool        // reports whether the name alone says that a file has this format
	hasContent func(data string) bool        // reports whether the content looks like this format
	read       func(systemdunit.Host, *source) (*File, error)
}

// readers has all formats but environment files. A file that matches none is read as one.
var readers = []reader{
	{findManifests, isYAMLName, looksLikeYAML, readYAML},
	{findUnits, isUnitName, looksLikeUnit, readUnit},
}

// readerOf chooses the function that reads a file: by the name, or else by the content.
func readerOf(src *source) func(systemdunit.Host, *source) (*File, error) {
	for _, r := range readers {
		if r.hasName(src.path) {
			return r.read
		}
	}
	for _, r := range readers {
		if r.hasContent(src.data) {
			return r.read
		}
	}
	return readEnvironmentFile
}

// readSource reads a file of the host by its absolute path.
func readSource(h systemdunit.Host, name string) (*source, error) {
	f, err := h.Read(name)
	return sourceOf(f), converted(err)
}

func sourceOf(f systemdunit.File) *source { return &source{f.Path, f.Text} }

// readFile is [readSource] for a host without changed files.
func readFile(fsys fs.FS, name string) ([]byte, error) {
	src, err := readSource(systemdunit.Host{FS: fsys}, name)
	return []byte(src.data), err
}

// converted returns an error of package systemdunit as one of this package.
func converted(err error) error {
	if e, ok := errors.AsType[*systemdunit.Error](err); ok {
		return &Refusal{Path: e.Path, Line: e.Line, Reason: e.Reason, Instead: cmp.Or(e.Hint, "pass the file that contains "+FlagName)}
	}
	if errors.Is(err, systemdunit.ErrMasked) {
		return fmt.Errorf("%w: %w", err, ErrNotFound)
	}
	return err
}

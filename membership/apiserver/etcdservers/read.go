package etcdservers

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// source is a file's absolute path and content.
type source struct{ path, data string }

// Read finds the server list in a file. name is the file's absolute path, and fsys is the host's root file system. For
// a unit, Read also reads the drop-ins and environment files. The error is a [*Refusal], an [ErrNotFound], or an error
// from fsys.
func Read(fsys fs.FS, name string) (*File, error) {
	name = path.Clean(name)
	src, err := readSource(systemdunit.Host{FS: fsys}, name)
	if err != nil {
		return nil, err
	}
	if err := refuseForeign(src); err != nil {
		return nil, err
	}

	read := readerOf(src)
	f, err := read(systemdunit.Host{FS: fsys}, src)
	if err != nil {
		return nil, src.refuseIfMentioned(err)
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

	// The server list is in a different file from the file that the caller named.
	if systemdunit.IsDropIn(name) {
		return nil, src.refuse(0, "does not contain the server list for "+cmp.Or(f.Unit, "its unit"), "pass "+f.Path+" instead")
	}
	if err := refuseForeign(&f.source); err != nil {
		return nil, err
	}
	return f, nil
}

// mention matches any spelling of "etcd-servers", and a kubeadm ClusterConfiguration embedded in other text.
var mention = regexp.MustCompile(`(?i)etcd[-_]servers($|[^-_a-z0-9])|\bkind\\?["']?: *\\?["']?ClusterConfiguration\b`)

// refuseIfMentioned turns an [ErrNotFound] into a refusal if the file mentions the server list in an unsupported place.
// Otherwise the user would believe that the file has no list.
func (s *source) refuseIfMentioned(err error) error {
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

// lineOf returns the number of the first non-comment line that contains text, or 0 if there is no such line.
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

// line returns the line number for a byte offset.
func (s *source) line(at int) int { return 1 + strings.Count(s.data[:at], "\n") }

// refuse returns a refusal to edit the file. line is 0 if the refusal concerns the whole file.
func (s *source) refuse(line int, reason, instead string) *Refusal {
	return &Refusal{Path: s.path, Line: line, Reason: reason, Instead: advice.Prose(instead)}
}

// reader recognizes and reads one file format. To support a new format, add an entry to readers.
type reader struct {
	find       func(fs.FS) ([]string, error) // returns the host's apiserver files in this format
	hasName    func(path string) bool        // reports whether the file name implies this format
	hasContent func(data string) bool        // reports whether the content looks like this format
	read       func(systemdunit.Host, *source) (*File, error)
}

// readers lists the supported formats, except for environment files. A file that matches no reader is treated as an
// environment file.
var readers = []reader{
	{findManifests, isYAMLName, looksLikeYAML, readYAML},
	{findUnits, isUnitName, looksLikeUnit, readUnit},
}

// readerOf returns the function that reads a file. It chooses by file name first, and then by content.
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
	return sourceOf(f), convertUnitError(err)
}

func sourceOf(f systemdunit.File) *source { return &source{f.Path, f.Text} }

// readFile returns the content of a host file, given its absolute path.
func readFile(fsys fs.FS, name string) ([]byte, error) {
	src, err := readSource(systemdunit.Host{FS: fsys}, name)
	return []byte(src.data), err
}

// convertUnitError converts an error from package systemdunit to a [*Refusal] or an [ErrNotFound]. Other errors are
// returned unchanged.
func convertUnitError(err error) error {
	if e, ok := errors.AsType[*systemdunit.Error](err); ok {
		instead := advice.Prose(cmp.Or(e.Hint, "pass the file that contains "+FlagName))
		return &Refusal{Path: e.Path, Line: e.Line, Reason: e.Reason, Instead: instead}
	}
	if errors.Is(err, systemdunit.ErrMasked) {
		return fmt.Errorf("%w: %w", err, ErrNotFound)
	}
	return err
}

package config

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/internal/yaml3"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/textfile"
)

// Kind is the kind of a [Reference].
type Kind string

// Kinds of reference.
const (
	Variable   Kind = "variable"    // environment variable
	SecretFile Kind = "secret file" // a file that contains the value of a key, as for passwordFile
	PlainFile  Kind = "file"        // a file that is opened later: certificates, identities, keys
	Literal    Kind = "literal"     // not a reference: Name is a key whose secret is written in the configuration itself
)

// Reference is a variable or a file that the configuration refers to.
type Reference struct {
	Kind Kind
	Name string // name of the variable, or path of the file
	Line int    // first line that refers to it
}

// Options provide the configuration and everything it refers to.
type Options struct {
	// ReadConfig reads the file itself; default: from the disk, up to 16 MiB.
	ReadConfig func(name string) ([]byte, error)
	// ReadFile reads files that hold a secret, each once; default: from the disk, up to 16 MiB. Only the first
	// line is used.
	ReadFile func(name string) ([]byte, error)
	// LookupEnv finds a variable for ${NAME}; default os.LookupEnv.
	LookupEnv func(name string) (string, bool)
	// Run limits the result to the clusters of a single run, and to their keys that it uses; nil for the whole file.
	Run *Run
}

// WithoutSecrets returns the options for a host that does not have the secrets: [Placeholder] is the value of each variable
// and the content of each file. [File.References] still returns all references.
func WithoutSecrets() Options {
	return Options{
		ReadFile:  func(string) ([]byte, error) { return []byte(Placeholder), nil },
		LookupEnv: func(string) (string, bool) { return Placeholder, true },
	}
}

// Read reads and checks a file. An invalid file returns [Errors]. Relative paths in the file are
// relative to its directory.
func Read(path string, o Options) (*File, error) {
	if o.ReadConfig == nil {
		o.ReadConfig = textfile.Read
	}
	data, err := o.ReadConfig(path)
	if err != nil {
		const fix = "check --config or ETCDHA_CONFIG, and the permissions of the file"
		return nil, Errors{{File: path, What: "cannot read the file: " + reason(err), Fix: fix}}
	}
	return read(path, data, o)
}

// reader reads one file.
type reader struct {
	path   string
	o      Options
	scope  *scope // nil: the whole file
	errors Errors

	values     map[any][]value   // what was read into a field, by its address; several for a list
	stores     []Store           // all stores of the file
	references map[Reference]int // first line by reference, whose own Line is 0
	// Contents of files and schedules that several clusters share are read once.
	contents  map[string]content
	schedules map[scheduleKey]parsed
}

type scheduleKey struct {
	spec string
	zone *time.Location
}

type parsed struct {
	schedule schedule.Schedule
	interval time.Duration
	err      error
}

// withDefaults fills in the functions that read secrets.
func (o Options) withDefaults() Options {
	if o.ReadFile == nil {
		o.ReadFile = textfile.Read
	}
	if o.LookupEnv == nil {
		o.LookupEnv = os.LookupEnv
	}
	return o
}

func read(path string, data []byte, o Options) (*File, error) {
	o = o.withDefaults()
	if o.Run != nil {
		return readRun(path, data, o)
	}
	return readPart(path, data, o, nil)
}

func readPart(path string, data []byte, o Options, s *scope) (*File, error) {
	r := &reader{
		path: path, o: o, scope: s, values: make(map[any][]value), references: make(map[Reference]int),
		contents: make(map[string]content), schedules: make(map[scheduleKey]parsed),
	}
	var file *File
	if root := r.parse(data); root != nil {
		file = r.file(entry{line: root.Line, node: root})
	}
	if len(r.errors) > 0 {
		if valid := asBefore(data); valid != nil {
			file, err := readPart(path, valid, o, s)
			return file, withoutLines(err)
		}
		return nil, r.errors.inOrder()
	}
	file.references = r.inOrder()
	return file, nil
}

// asBefore returns a file that earlier versions accepted, although it is not valid YAML, as valid YAML, and else nil.
func asBefore(data []byte) []byte {
	if syntaxError(data).Message == "" {
		return nil
	}
	valid, ok := yaml3.Valid(data)
	if !ok || syntaxError(valid).Message != "" {
		return nil
	}
	return valid
}

// withoutLines removes the lines of the errors, which are not those of the user's file.
func withoutLines(err error) error {
	errs, _ := errors.AsType[Errors](err)
	for _, e := range errs {
		e.Line = 0
	}
	return err
}

// parse returns the only document of the file, which is a mapping, or nil.
func (r *reader) parse(data []byte) *yaml.Node {
	const example = "see etcdha's example configuration"
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	var first, second yaml.Node
	err := decoder.Decode(&first)
	switch {
	case errors.Is(err, io.EOF):
		r.fail(0, "the file is empty", example)
		return nil
	case err != nil:
		r.malformed(data)
		return nil
	}
	if err = decoder.Decode(&second); err == nil {
		r.fail(second.Line, "a second YAML document begins here", "remove the ---: a file holds one configuration")
	} else if !errors.Is(err, io.EOF) {
		r.malformed(data)
	}
	root := resolved(first.Content[0])
	if root.Kind == yaml.ScalarNode && root.Tag == "!!null" {
		r.fail(0, "the file is empty", example)
		return nil
	}
	if root.Kind != yaml.MappingNode {
		r.fail(root.Line, "the file must begin with a key such as clusters:", example)
		return nil
	}
	return root
}

func (r *reader) fail(line int, what, fix string) {
	r.errors = append(r.errors, &Error{File: r.path, Line: line, What: what, Fix: fix})
}

// refer records a reference.
func (r *reader) refer(kind Kind, name string, line int) {
	ref := Reference{Kind: kind, Name: name}
	if known, ok := r.references[ref]; !ok || line < known {
		r.references[ref] = line
	}
}

// secretKeys matches the keys with secret values, as SECTION.KEY. The Helm chart has the same expression, made by:
// go test ./cronjobs/config -args -update
var secretKeys = regexp.MustCompile(`(?i)(password|secret|token|` + secretStoreKeys() + `|webhooks?[.]url|[.]pingurl|headers[.].*(auth|cookie|key|secret|token).*)$`)

// literal records a secret that is written in the file itself. The key is SECTION.KEY.
func (r *reader) literal(key string, v value) {
	if secretKeys.MatchString(key) && v.given() && !strings.Contains(v.raw, "${") {
		r.refer(Literal, v.path, v.line)
	}
}

// References returns the references of the file without duplicates, ordered by line. References in
// defaults that every cluster overrides are omitted.
func (f *File) References() []Reference { return f.references }

func (r *reader) inOrder() []Reference {
	var all []Reference
	for ref, line := range r.references {
		ref.Line = line
		all = append(all, ref)
	}
	slices.SortFunc(all, func(a, b Reference) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// inDir returns a path relative to the directory of the configuration, unless it is absolute.
func (r *reader) inDir(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(filepath.Dir(r.path), name)
}

// reason returns the error of the system without the path, which the message already has.
func reason(err error) string {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err.Error()
	}
	return err.Error()
}

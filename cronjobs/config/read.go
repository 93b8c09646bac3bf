package config

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/textfile"
)

// Kind is the type of thing that a [Reference] points to.
type Kind string

// Kinds of reference.
const (
	Variable   Kind = "variable"    // environment variable
	SecretFile Kind = "secret file" // a file that contains a secret, such as a passwordFile
	PlainFile  Kind = "file"        // a file that is opened later, such as a certificate or a key

	// Literal marks a secret that is written in plain text in the configuration. [Reference.Name] is the YAML key of the secret.
	Literal Kind = "literal"
)

// Reference is a variable or a file that the configuration refers to.
type Reference struct {
	Kind Kind
	Name string // name of the variable, or path of the file
	Line int    // line of the first use
}

// Options control how [Read] loads the configuration and the files and variables that it refers to.
type Options struct {
	// ReadConfig reads the configuration file. The default reads up to 16 MiB from disk.
	ReadConfig func(name string) ([]byte, error)

	// ReadFile reads a file that holds a secret. It is called once per file, and only the first line of the result is
	// used. The default reads up to 16 MiB from disk.
	ReadFile func(name string) ([]byte, error)

	// LookupEnv resolves the variable in ${NAME}. The default is [os.LookupEnv].
	LookupEnv func(name string) (string, bool)

	// Run limits the result to the clusters and settings that a single job run needs. If it is nil, the whole file is read.
	Run *Run
}

// WithoutSecrets returns options for reading a configuration on a host that lacks its secrets. Every variable and every
// secret file reads as [Placeholder]. [File.References] still returns all references.
func WithoutSecrets() Options {
	return Options{
		ReadFile:  func(string) ([]byte, error) { return []byte(Placeholder), nil },
		LookupEnv: func(string) (string, bool) { return Placeholder, true },
	}
}

// Read reads and validates a configuration file. If the file is invalid, the error has type [Errors]. Relative paths in
// the file are resolved against the file's directory.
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

// reader holds the state for reading one configuration file, and collects the errors.
type reader struct {
	path   string
	o      Options
	scope  *scope // nil if the whole file is read
	errors Errors

	// values maps the address of each Go field to the YAML values that were read into it. Only lists have more than one value.
	values map[any][]value

	stores []Store // all stores that the file defines

	// references maps each reference to the line of its first use. The Line field of the map keys is always 0.
	references map[Reference]int

	// contents and schedules are caches, so that secret files and schedules that clusters share are read only once.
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

// withDefaults sets ReadFile and LookupEnv to their defaults if they are nil.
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

const tooLargeFix = "check the name of the file, or divide the clusters among several daemons"

// readPart reads the part of the configuration that s selects. If s is nil, it reads the whole configuration.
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
		return nil, r.errors.sorted()
	}

	file.references = r.sortedReferences()
	return file, nil
}

// parse returns the top-level YAML mapping of the file. If there is no such mapping, it reports an error and returns
// nil. A second YAML document is also an error.
func (r *reader) parse(data []byte) *yaml.Node {
	const example = "see etcdha's example configuration"

	documents, err := textfile.ParseYAML(data)
	syntax, isInvalid := errors.AsType[*textfile.YAMLSyntaxError](err)
	switch {
	case isInvalid:
		r.fail(syntax.Line, "invalid YAML: "+syntax.Reason, textfile.YAMLHint)
		return nil
	case err != nil:
		r.fail(0, err.Error(), tooLargeFix)
		return nil
	case len(documents) == 0:
		r.fail(0, "the file is empty", example)
		return nil
	case len(documents) > 1:
		r.fail(documents[1].Line, "a second YAML document begins here", "remove the ---: a file holds one configuration")
	}

	root := resolved(documents[0].Content[0])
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

// recordReference records that the configuration uses a variable or file. For repeated uses, it keeps the lowest line number.
func (r *reader) recordReference(kind Kind, name string, line int) {
	ref := Reference{Kind: kind, Name: name}
	if known, ok := r.references[ref]; !ok || line < known {
		r.references[ref] = line
	}
}

// secretKeys matches the keys whose values are secret, in the form SECTION.KEY. The Helm chart contains a copy of this
// expression. To update the copy, run:
//
//	go test ./cronjobs/config -args -update
var secretKeys = regexp.MustCompile(
	`(?i)(password|secret|token|` + secretStoreKeys() + `|webhooks?[.]url|[.]pingurl|headers[.].*(auth|cookie|key|secret|token).*)$`)

// recordLiteral records a [Literal] reference if v is a secret in plain text. key has the form SECTION.KEY.
func (r *reader) recordLiteral(key string, v value) {
	if secretKeys.MatchString(key) && v.given() && !strings.Contains(v.raw, "${") {
		r.recordReference(Literal, v.path, v.line)
	}
}

// References returns the variables and files that the configuration uses, ordered by line and without duplicates. A
// reference in the "defaults" section is omitted if every cluster overrides it.
func (f *File) References() []Reference { return f.references }

func (r *reader) sortedReferences() []Reference {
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

// inDir resolves a relative path against the directory of the configuration file. An absolute path is only cleaned.
func (r *reader) inDir(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(filepath.Dir(r.path), name)
}

// reason returns the text of a file system error without the path. The caller's message already names the file.
func reason(err error) string {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err.Error()
	}
	return err.Error()
}

package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/yaml3"
)

// These limits apply to every YAML file that a user passes. The parsed form of a file can need 500 times the memory of its text,
// and an alias repeats what it refers to. The limits leave room for a configuration with hundreds of clusters.
const (
	maxYAMLBytes  = 2 << 20
	maxYAMLValues = 100_000 // keys, lists and mappings count as values

	// maxYAMLIndicators bounds the cost of parsing a file to count its values. An ordinary file has fewer than two indicators
	// for each value.
	maxYAMLIndicators = 2 * maxYAMLValues

	// yamlIndicators are the characters of which each entry of a list or mapping needs at least one.
	yamlIndicators = ",[{:?-"
)

var errYAMLValues = fmt.Errorf("the file has more than %d values, the limit for YAML", maxYAMLValues)

func errYAMLBytes(limit int) error {
	return fmt.Errorf("the file is larger than %d MiB, the limit for YAML", limit>>20)
}

// CheckYAML returns an error if a YAML text is too large to read. Call it before parsing a user's file. It ignores syntax errors,
// which the caller's parser will report.
func CheckYAML(data []byte) error { return checkYAML(data, maxYAMLBytes) }

func checkYAML(data []byte, maxBytes int) error {
	if len(data) > maxBytes {
		return errYAMLBytes(maxBytes)
	}

	indicators := 0
	for _, c := range []byte(yamlIndicators) {
		indicators += bytes.Count(data, []byte{c})
	}
	if indicators > maxYAMLIndicators {
		return errYAMLValues
	}

	documents, isValid := parseYAML(data)
	if !isValid { // the caller's parser may be more lenient
		if valid, ok := yaml3.Valid(data); ok {
			documents, _ = parseYAML(valid)
		}
	}
	return (&yamlSize{maxBytes: maxBytes}).add(documents)
}

// CheckKubeconfigs is like [CheckYAML] for kubeconfig files that a library will read. They can have [MaxSize], because their bulk is
// certificates. It ignores other problems, which the library will report. It skips pipes, because they can be read only once.
func CheckKubeconfigs(names ...string) error {
	if err := CheckSize(names...); err != nil {
		return err
	}

	for _, name := range names {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
			continue
		}

		data, _ := Read(name)
		if err := checkYAML(data, MaxSize); err != nil {
			return &fs.PathError{Op: "read", Path: name, Err: err}
		}
	}
	return nil
}

// parseYAML returns the documents that precede the first syntax error, and reports whether the whole text is valid.
func parseYAML(data []byte) (documents []*yaml.Node, isValid bool) {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		document := new(yaml.Node)
		if err := decoder.Decode(document); err != nil {
			return documents, errors.Is(err, io.EOF)
		}
		documents = append(documents, document)
	}
}

// CheckYAMLNodes returns an error if the nodes together exceed the limits of [CheckYAML]. An alias counts as what it refers to.
func CheckYAMLNodes(nodes ...*yaml.Node) error { return (&yamlSize{maxBytes: maxYAMLBytes}).add(nodes) }

// yamlSize is the size of the nodes that have been counted so far.
type yamlSize struct {
	values, bytes int
	maxBytes      int
	hasAlias      bool
}

// add counts the nodes and their content. It stops at the first limit, so an alias that refers to itself ends too.
func (s *yamlSize) add(nodes []*yaml.Node) error {
	for _, n := range nodes {
		if n.Kind == yaml.AliasNode {
			n = n.Alias
			s.hasAlias = true
		}

		s.values++
		s.bytes += len(n.Value)
		if err := s.check(); err != nil {
			return err
		}
		if err := s.add(n.Content); err != nil {
			return err
		}
	}
	return nil
}

func (s *yamlSize) check() error {
	var err error
	switch {
	case s.values > maxYAMLValues:
		err = errYAMLValues
	case s.bytes > s.maxBytes:
		err = errYAMLBytes(s.maxBytes)
	}

	if err != nil && s.hasAlias {
		return fmt.Errorf("with its aliases expanded, %w", err)
	}
	return err
}

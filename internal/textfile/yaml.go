package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"go.yaml.in/yaml/v4"
)

// These limits apply to every YAML file that a user passes. The parsed form of a file can need 500 times the memory of its text,
// and an alias repeats what it refers to. The limits leave room for a configuration with hundreds of clusters.
const (
	maxYAMLBytes  = 2 << 20
	maxYAMLValues = 100_000 // keys, lists and mappings count as values

	// maxYAMLIndicators bounds the cost of parsing a file to count its values. An ordinary file has fewer than two indicators
	// for each value.
	maxYAMLIndicators = 2 * maxYAMLValues

	// maxValuesPerIndicator is reached by the colon of a mapping's first entry: the mapping, the key and its value.
	maxValuesPerIndicator = 3

	// yamlIndicators are the characters of which each entry of a list or mapping needs at least one.
	yamlIndicators = ",[{:?-"
)

var errYAMLValues = fmt.Errorf("the file has more than %d values, the limit for YAML", maxYAMLValues)

func errYAMLBytes(limit int) error {
	return fmt.Errorf("the file is larger than %d MiB, the limit for YAML", limit>>20)
}

// ParseYAML returns the documents of a YAML text. It returns an error if the text exceeds a limit, and a [YAMLSyntaxError] if it
// is invalid.
func ParseYAML(data []byte) ([]*yaml.Node, error) { return parseYAML(data, maxYAMLBytes) }

func parseYAML(data []byte, maxBytes int) ([]*yaml.Node, error) {
	if len(data) > maxBytes {
		return nil, errYAMLBytes(maxBytes)
	}
	if countIndicators(data) > maxYAMLIndicators {
		return nil, errYAMLValues
	}

	var documents []*yaml.Node
	size := yamlSize{maxBytes: maxBytes}
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		document := new(yaml.Node)
		err := decoder.Decode(document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, syntaxError(data, err)
		}

		if err := size.add([]*yaml.Node{document}); err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}
}

func countIndicators(data []byte) (n int) {
	for _, c := range []byte(yamlIndicators) {
		n += bytes.Count(data, []byte{c})
	}
	return n
}

// CheckYAML returns an error if a YAML text is too large to read. Call it before another parser reads a user's file.
//
// That parser may accept invalid YAML, as that of Kubernetes does. The values of such a text cannot be counted, so it passes only
// if it cannot exceed the limits.
func CheckYAML(data []byte) error { return checkYAML(data, maxYAMLBytes) }

func checkYAML(data []byte, maxBytes int) error {
	_, err := parseYAML(data, maxBytes)
	if _, isInvalid := errors.AsType[*YAMLSyntaxError](err); !isInvalid {
		return err
	}

	mayHaveAliases := bytes.ContainsRune(data, '&') && bytes.ContainsRune(data, '*')
	mayHaveTooManyValues := maxValuesPerIndicator*countIndicators(data) >= maxYAMLValues
	if mayHaveAliases || mayHaveTooManyValues {
		return err
	}
	return nil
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

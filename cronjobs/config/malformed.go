package config

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Parts of the messages of the YAML library.
const (
	quoted = "while scanning a quoted scalar"
	aKey   = "mapping values are not allowed"
)

// malformed reports the line that makes a file invalid YAML.
func (r *reader) malformed(data []byte) {
	bad := syntaxError(data)
	if _, text := split(data, bad.Mark.Line); bytes.ContainsRune(text[:len(text)-len(bytes.TrimLeft(text, " \t"))], '\t') {
		r.fail(bad.Mark.Line, "the line is indented with a tab", "YAML is indented with spaces")
		return
	}
	line := lineOf(data, bad)
	before, _ := split(data, line)
	// What is not closed in a line before can end at the next quote, or make a key an error.
	switch open := syntaxError(before); {
	case open.ContextMsg == quoted || bad.ContextMsg == quoted:
		line = cmp.Or(unpaired(data), line)
	case open.Message != "" && strings.Contains(bad.Message, aKey):
		bad, line = open, min(lineOf(before, open), line-1)
	}
	_, text := split(data, line)
	switch {
	case bytes.Count(text, []byte(`"`))%2 == 1:
		r.fail(line, "a quote is probably not closed", `add the closing " to this line`)
	case strings.Contains(bad.Message, "unknown anchor"), // the library quotes the text, which may be a secret
		strings.Contains(bad.Message, "expected alphabetic or numeric"):
		r.fail(line, "a value begins with * or &, which are special in YAML", `quote it, as in "* * * * *"`)
	case strings.Contains(bad.Message, aKey):
		r.fail(line, "a key is not allowed here", "check the indentation, and quote values that contain a colon and a space")
	case strings.Contains(bad.Message, "cannot start any token"):
		r.fail(line, "a value begins with a character that is special in YAML", `quote it, as in "@hourly"`)
	default:
		r.fail(line, "invalid YAML from here on: "+bad.Message,
			"check the indentation, close every quote and bracket, and quote strings inside { }")
	}
}

// lineOf returns the line of an error. For a bracket or a quote that is not closed, that is its line.
func lineOf(data []byte, bad yaml.LoadError) int {
	line := bad.Mark.Line
	switch {
	case bad.Stage == yaml.ReaderStage: // has only an offset
		line = 1 + bytes.Count(data[:min(bad.Mark.Index, len(data))], []byte("\n"))
	case bad.ContextMsg != "" && !strings.HasPrefix(bad.ContextMsg, "while parsing a block"):
		line = bad.ContextMark.Line
	}
	last := 1 + bytes.Count(bytes.TrimRight(data, " \t\r\n"), []byte("\n"))
	return min(line, last) // the library can report the line after the last one
}

// unpaired returns the first line with an odd number of quotes, or 0.
func unpaired(data []byte) int {
	n := 0
	for line := range bytes.Lines(data) {
		if n++; bytes.Count(line, []byte(`"`))%2 == 1 {
			return n
		}
	}
	return 0
}

// split returns the content before a line of the file, and the line. The first has number 1.
func split(data []byte, number int) (before, line []byte) {
	n, end := 0, 0
	for line := range bytes.Lines(data) {
		if n++; n == number {
			return data[:end], line
		}
		end += len(line)
	}
	return data, nil
}

// syntaxError returns the first error of the YAML library. It is empty if the content is valid.
func syntaxError(data []byte) yaml.LoadError {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var n yaml.Node
		if err := decoder.Decode(&n); err != nil {
			if bad, ok := errors.AsType[*yaml.LoadError](err); ok {
				return *bad
			}
			return yaml.LoadError{}
		}
	}
}

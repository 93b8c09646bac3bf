package config

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Substrings that identify error messages of the YAML library.
const (
	msgOpenQuote    = "while scanning a quoted scalar"
	msgMisplacedKey = "mapping values are not allowed"
)

// reportSyntaxError finds the line that makes data invalid YAML, and reports an error with a hint for that line.
func (r *reader) reportSyntaxError(data []byte) {
	bad := syntaxError(data)
	if _, text := splitAtLine(data, bad.Mark.Line); bytes.ContainsRune(text[:len(text)-len(bytes.TrimLeft(text, " \t"))], '\t') {
		r.fail(bad.Mark.Line, "the line is indented with a tab", "YAML is indented with spaces")
		return
	}

	line := lineOf(data, bad)
	before, _ := splitAtLine(data, line)

	// The real mistake may be an unclosed quote or bracket on an earlier line. The parser notices such a mistake only
	// at the next quote or key.
	switch open := syntaxError(before); {
	case open.ContextMsg == msgOpenQuote || bad.ContextMsg == msgOpenQuote:
		line = cmp.Or(unpairedQuoteLine(data), line)
	case open.Message != "" && strings.Contains(bad.Message, msgMisplacedKey):
		bad = open
		line = min(lineOf(before, open), line-1)
	}

	_, text := splitAtLine(data, line)
	switch {
	case bytes.Count(text, []byte(`"`))%2 == 1:
		r.fail(line, "a quote is probably not closed", `add the closing " to this line`)
	case strings.Contains(bad.Message, "unknown anchor"), // the library's message is not shown, because it could quote a secret
		strings.Contains(bad.Message, "expected alphabetic or numeric"):
		r.fail(line, "a value begins with * or &, which are special in YAML", `quote it, as in "* * * * *"`)
	case strings.Contains(bad.Message, msgMisplacedKey):
		r.fail(line, "a key is not allowed here", "check the indentation, and quote values that contain a colon and a space")
	case strings.Contains(bad.Message, "cannot start any token"):
		r.fail(line, "a value begins with a character that is special in YAML", `quote it, as in "@hourly"`)
	default:
		r.fail(line, "invalid YAML from here on: "+bad.Message,
			"check the indentation, close every quote and bracket, and quote strings inside { }")
	}
}

// lineOf returns the line number of a YAML error. For an unclosed bracket or quote, it returns the line of the opening character.
func lineOf(data []byte, bad yaml.LoadError) int {
	line := bad.Mark.Line
	switch {
	case bad.Stage == yaml.ReaderStage: // reader errors have a byte offset but no line number
		line = 1 + bytes.Count(data[:min(bad.Mark.Index, len(data))], []byte("\n"))
	case bad.ContextMsg != "" && !strings.HasPrefix(bad.ContextMsg, "while parsing a block"):
		line = bad.ContextMark.Line
	}

	last := 1 + bytes.Count(bytes.TrimRight(data, " \t\r\n"), []byte("\n"))
	return min(line, last) // the YAML library can report a line past the end of the file
}

// unpairedQuoteLine returns the number of the first line with an odd count of double quotes, or 0 if there is none.
func unpairedQuoteLine(data []byte) int {
	n := 0
	for line := range bytes.Lines(data) {
		n++
		if bytes.Count(line, []byte(`"`))%2 == 1 {
			return n
		}
	}
	return 0
}

// splitAtLine returns the line with the given number, and all data before that line. Line numbers start at 1.
func splitAtLine(data []byte, number int) (before, line []byte) {
	n := 0
	end := 0
	for line := range bytes.Lines(data) {
		n++
		if n == number {
			return data[:end], line
		}
		end += len(line)
	}
	return data, nil
}

// syntaxError returns the first YAML syntax error in data, or the zero value if data is valid.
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

package textfile

import (
	"bytes"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"
)

// YAMLHint covers the usual causes of invalid YAML.
const YAMLHint = `up to this line, indent with spaces, close every quote and bracket, and quote values such as "@hourly" and "* * * * *"`

// A YAMLSyntaxError describes where a text stops being valid YAML. It never quotes a value, which may be a secret.
type YAMLSyntaxError struct {
	Line   int // the line in which the parser stopped; the mistake may be in an earlier line
	Reason string
}

func (e *YAMLSyntaxError) Error() string {
	return fmt.Sprintf("invalid YAML in line %d: %s", e.Line, e.Reason)
}

// syntaxError converts an error of the YAML parser to a [YAMLSyntaxError].
func syntaxError(data []byte, err error) error {
	bad, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return err
	}

	lineAt := func(offset int) int { return 1 + bytes.Count(data[:min(offset, len(data))], []byte("\n")) }
	e := &YAMLSyntaxError{Line: min(bad.Mark.Line, lineAt(len(data)-1)), Reason: bad.Message} // the parser can stop past the last line

	switch {
	case bad.Stage == yaml.ReaderStage: // has an offset, but no line
		e.Line = lineAt(bad.Mark.Index)
	case bad.Stage == yaml.ComposerStage: // quotes the alias, which may be a password that begins with *
		e.Reason = "invalid alias"
	case bad.ContextMsg != "" && bad.ContextMark.Line < e.Line:
		e.Reason += fmt.Sprintf(" (%s from line %d)", bad.ContextMsg, bad.ContextMark.Line)
	}
	return e
}

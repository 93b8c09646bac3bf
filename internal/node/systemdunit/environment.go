package systemdunit

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Assignment is a variable that is set in an environment file or a unit.
type Assignment struct {
	Name, Value string
	Raw         string // the value as written in the file
	At          int    // byte offset of Raw in the file

	// Doubt explains why systemd versions disagree about this assignment. It is "" if they agree.
	Doubt string
}

// afterComment is the [Assignment.Doubt] for a line that follows a comment ending in a backslash. Before version 254,
// systemd treats such a line as part of the comment.
const afterComment = "the comment before it ends in a backslash, so some versions of systemd treat this line as a comment too"

// newlines is the set of bytes that end a line.
const newlines = "\n\r"

// validName matches the variable names that systemd accepts. systemd ignores other assignments, such as "export NAME=VALUE".
var validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// IsVariable reports whether systemd accepts a name for a variable.
func IsVariable(name string) bool { return validName.MatchString(name) }

// EnvironmentOf returns the variables that systemd reads from an environment file. Everything except comments must be
// valid UTF-8.
func EnvironmentOf(f File) (map[string]Assignment, error) {
	all, _ := Assignments(f.Text)
	isGarbled := slices.ContainsFunc(all, func(a Assignment) bool { return !utf8.ValidString(a.Name + a.Value) })
	if isGarbled || strings.IndexByte(f.Text, 0) >= 0 {
		return nil, &Error{Path: f.Path, Reason: "contains bytes that systemd does not accept"}
	}

	set := map[string]Assignment{}
	for _, a := range all {
		if IsVariable(a.Name) {
			set[a.Name] = a
		}
	}
	return set, nil
}

// Assignments parses an environment file like parse_env_file_internal() in systemd's env-file.c.
// This is not the syntax of a shell: quotes only work at the beginning of a value, variables are
// not replaced, and a value extends to the end of its line. If a variable is set twice, the later
// value wins.
//
// stray is the offset of the first line that is not an assignment, or -1. systemd ignores such lines.
func Assignments(text string) (all []Assignment, stray int) {
	stray = -1
	doubt := ""
	for at := 0; at < len(text); {
		switch c := text[at]; {
		case c == '#' || c == ';':
			at, doubt = skipComment(text, at)
			continue
		case strings.IndexByte(newlines, c) >= 0:
			doubt = ""
			fallthrough
		case strings.IndexByte(whitespace, c) >= 0:
			at++
			continue
		}

		end := at + strings.IndexAny(text[at:], "="+newlines)
		if end < at {
			end = len(text)
		}
		if end == len(text) || text[end] != '=' {
			if stray < 0 {
				stray = at
			}
			at = end
			doubt = ""
			continue
		}

		value, next := environmentValue(text, end+1)
		all = append(all, Assignment{
			Name: strings.TrimRight(text[at:end], whitespace), Value: value, Raw: text[end+1 : next], At: end + 1, Doubt: doubt,
		})
		at = next
		doubt = ""
	}

	return all, stray
}

// skipComment returns the offset after a comment, and the [Assignment.Doubt] for the next line.
func skipComment(text string, at int) (end int, doubt string) {
	for ; at < len(text) && strings.IndexByte(newlines, text[at]) < 0; at++ {
		if text[at] == '\\' && at+1 < len(text) {
			at++
			if strings.IndexByte(newlines, text[at]) >= 0 {
				return at + 1, afterComment
			}
		}
	}
	return min(at+1, len(text)), ""
}

// environmentValue decodes the value that starts at the given offset, and also returns its end offset. The value
// includes text after a closing quote, and whitespace between unquoted words.
func environmentValue(text string, at int) (value string, end int) {
	var out []byte
	trimmedLen := 0 // length of out without trailing whitespace
	quote := byte(0)
	bare := false

	for ; at < len(text); at++ {
		switch c := text[at]; {
		case quote != 0 && c == quote:
			quote = 0
			bare = false
			continue
		case c == '\\' && quote != '\'':
			out = append(out, environmentEscape(text[at:], quote)...)
			bare = true
			at++
		case quote != 0:
			out = append(out, c)
		case strings.IndexByte(newlines, c) >= 0:
			return string(out[:trimmedLen]), at
		case !bare && (c == '\'' || c == '"'):
			quote = c
			continue
		case strings.IndexByte(whitespace, c) >= 0:
			if bare {
				out = append(out, c)
			}
			continue
		default:
			out = append(out, c)
			bare = true
		}
		trimmedLen = len(out)
	}

	return string(out[:trimmedLen]), min(at, len(text))
}

// environmentEscape decodes a backslash and the byte after it. Inside quotes, the backslash is kept unless it escapes a
// special character. An escaped line break is removed.
func environmentEscape(rest string, quote byte) string {
	switch {
	case len(rest) < 2, rest[1] == '\n', quote == 0 && rest[1] == '\r':
		return ""
	case quote == 0, strings.IndexByte("\"\\`$", rest[1]) >= 0:
		return rest[1:2]
	}
	return rest[:2]
}

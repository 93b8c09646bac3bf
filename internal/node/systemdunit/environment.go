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
	Raw         string // the value as it stands in the file
	At          int    // where that begins
	// Doubt says why versions of systemd read it differently; "" if they do not.
	Doubt string
}

// afterComment is the doubt about a line after a comment that ends in a backslash. The comment
// continues on that line before systemd 254, and no longer since.
const afterComment = "the comment before it ends in a backslash, so some versions of systemd treat this line as a comment too"

// newlines are the bytes that end a line, each alone.
const newlines = "\n\r"

// validName matches the names that systemd accepts. It ignores a line that begins with "export".
var validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// IsVariable reports whether systemd accepts a name for a variable.
func IsVariable(name string) bool { return validName.MatchString(name) }

// EnvironmentOf returns the variables that systemd reads from a file. Only comments may have another encoding than UTF-8.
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
// value counts.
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
		case strings.IndexByte(blank, c) >= 0:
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
			at, doubt = end, ""
			continue
		}
		value, next := environmentValue(text, end+1)
		all = append(all, Assignment{
			Name: strings.TrimRight(text[at:end], blank), Value: value, Raw: text[end+1 : next], At: end + 1, Doubt: doubt,
		})
		at, doubt = next, ""
	}
	return all, stray
}

// skipComment returns the end of a comment, and the doubt about the next line.
func skipComment(text string, at int) (end int, doubt string) {
	for ; at < len(text) && strings.IndexByte(newlines, text[at]) < 0; at++ {
		if text[at] == '\\' && at+1 < len(text) {
			if at++; strings.IndexByte(newlines, text[at]) >= 0 {
				return at + 1, afterComment
			}
		}
	}
	return min(at+1, len(text)), ""
}

// environmentValue decodes the value at an offset, and returns its end. Text after a closing quote
// belongs to the value, and so do blanks between words without quotes.
func environmentValue(text string, at int) (value string, end int) {
	var out []byte
	solid := 0 // length without blanks at the end
	quote, bare := byte(0), false
	for ; at < len(text); at++ {
		switch c := text[at]; {
		case quote != 0 && c == quote:
			quote, bare = 0, false
			continue
		case c == '\\' && quote != '\'':
			out = append(out, environmentEscape(text[at:], quote)...)
			bare = true
			at++
		case quote != 0:
			out = append(out, c)
		case strings.IndexByte(newlines, c) >= 0:
			return string(out[:solid]), at
		case !bare && (c == '\'' || c == '"'):
			quote = c
			continue
		case strings.IndexByte(blank, c) >= 0:
			if bare {
				out = append(out, c)
			}
			continue
		default:
			out = append(out, c)
			bare = true
		}
		solid = len(out)
	}
	return string(out[:solid]), min(at, len(text))
}

// environmentEscape decodes a backslash and the byte after it. In quotes, a backslash before most
// bytes stays. The end of a line disappears.
func environmentEscape(rest string, quote byte) string {
	switch {
	case len(rest) < 2, rest[1] == '\n', quote == 0 && rest[1] == '\r':
		return ""
	case quote == 0, strings.IndexByte("\"\\`$", rest[1]) >= 0:
		return rest[1:2]
	}
	return rest[:2]
}

package systemdunit

import (
	"errors"
	"strings"
	"unicode/utf8"
)

// setting is one NAME=VALUE assignment in a unit or drop-in.
type setting struct {
	src                  File
	line                 int
	section, name, value string
}

// lineEnds converts every line ending that systemd accepts to "\n".
var lineEnds = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n")

// parseUnit parses a unit by the rules of systemd.syntax(7), like config_parse() in systemd's conf-parser.c. It skips
// the lines that systemd ignores with a warning. On error, it still returns the settings that it could parse.
func parseUnit(src File) (all []setting, err error) {
	if strings.IndexByte(src.Text, 0) >= 0 {
		return nil, badUnit(src, 0, errors.New("it contains a NUL byte"))
	}

	text := lineEnds.Replace(strings.TrimPrefix(src.Text, "\ufeff")) + "\n"
	var pending strings.Builder // preceding lines that ended in a backslash
	section := ""
	number := 0
	first := 0

	for line := range strings.SplitSeq(text, "\n") {
		number++
		if IsComment(line) { // comments may also appear between continuation lines
			continue
		}

		// Join continuation lines.
		if pending.Len() == 0 {
			first = number
		}
		if isContinued(line) {
			pending.WriteString(line[:len(line)-1] + " ")
			continue
		}
		line = strings.Trim(pending.String()+line, whitespace)
		pending.Reset()

		name, value, ok := strings.Cut(line, "=")
		switch {
		case line == "" || !utf8.ValidString(line):
		case line[0] == '[' && !strings.HasSuffix(line, "]"):
			if err == nil {
				err = badUnit(src, first, errors.New("a section header has no closing bracket"))
			}
		case line[0] == '[':
			section = line[1 : len(line)-1]
		case ok && name != "" && section != "":
			all = append(all, setting{src, first, section, strings.Trim(name, whitespace), strings.Trim(value, whitespace)})
		}
	}

	return all, err
}

// badUnit returns the error for a unit that systemd does not load, or that is ambiguous.
func badUnit(src File, line int, err error) error {
	return &Error{
		Path: src.Path, Line: line, Reason: "is not a valid unit: " + err.Error(),
		Hint: "repair it first; `systemd-analyze verify` shows what is wrong",
	}
}

// IsComment reports whether a line of a unit or an environment file is a comment.
func IsComment(line string) bool {
	line = strings.TrimLeft(line, whitespace)
	return line != "" && (line[0] == '#' || line[0] == ';')
}

// isContinued reports whether a line ends in an unescaped backslash.
func isContinued(line string) bool {
	backslashes := len(line) - len(strings.TrimRight(line, `\`))
	return backslashes%2 == 1
}

// specifiersOf returns the values of the specifiers that derive from the unit's name (see SPECIFIERS in
// systemd.unit(5)). Other specifiers are known only at run time.
func specifiersOf(unit string) map[string]string {
	full, _ := cutType(unit)
	prefix, instance, _ := strings.Cut(full, "@")
	last := prefix[strings.LastIndexByte(prefix, '-')+1:]

	known := map[string]string{"%%": "%", "%n": unit, "%N": full, "%p": prefix, "%i": instance, "%j": last}
	for letter, value := range map[string]string{"%P": prefix, "%I": instance, "%J": last} {
		// For these specifiers, systemd unescapes backslashes and dashes. This function does not, so it omits such values.
		if !strings.ContainsAny(value, `\-`) {
			known[letter] = value
		}
	}
	return known
}

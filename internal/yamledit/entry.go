package yamledit

import (
	"regexp"
	"strings"
)

// A Place is where a parser has found a key or a list item. Line and Column begin at 1, and Column counts characters.
type Place struct {
	Line, Column int
	InFlow       bool // the mapping or list is written in brackets
}

func (p Place) offset(text string) int {
	line, column := 1, 1
	for at, c := range text {
		switch {
		case at == 0 && c == '\ufeff': // parsers do not count the byte order mark
		case line == p.Line && column == p.Column:
			return at
		case c == '\n':
			line, column = line+1, 1
		default:
			column++
		}
	}
	return len(text)
}

func (p Place) indent() string { return strings.Repeat(" ", p.Column-1) }

// These patterns match a value on one line, or in quotes or brackets on several lines.
const (
	enclosed   = `"(?:\\.|[^"\\])*"|'(?:''|[^'])*'|\[[^\]]*\]`
	blockValue = `(?:` + enclosed + `|[^\s#]\S*(?:[ \t]+[^\s#]\S*)*)`
	flowValue  = `(?:` + enclosed + `|[^\s#,\]}][^\s,\]}]*(?:[ \t]+[^\s#,\]}][^\s,\]}]*)*)`
)

// skip returns the offset after the text that pattern matches at the offset at. If the pattern does not match, it returns at.
func skip(text string, at int, pattern string) int {
	return at + len(regexp.MustCompile(`^(?:`+pattern+`)`).FindString(text[at:]))
}

// value returns the byte range of the value of the key at p. The range begins directly after the colon.
func (p Place) value(text string) (start, end int) {
	start = skip(text, p.offset(text), `[^:]*:`)
	if p.InFlow {
		return start, skip(text, start, `\s*`+flowValue)
	}

	// The value continues on lines that are indented further, or are list items.
	continuation := lineBreak + p.indent() + `(?:[ \t]+[^\s#]|- )` + restOfLine
	return start, skip(text, start, `(?:[ \t]*`+blockValue+`)?(?:`+continuation+`)*`)
}

// SetValue replaces the value of a key. value is YAML, and may begin with "\n". Single quotes around the old value are kept if possible.
func SetValue(text string, key Place, value string) Edit {
	start, end := key.value(text)

	needsNoEscapes := strings.HasPrefix(value, `"`) && !strings.ContainsAny(value, `\'`)
	if needsNoEscapes && strings.HasSuffix(text[start:end], "'") {
		value = strings.ReplaceAll(value, `"`, "'")
	}
	return Edit{start, end, afterColon(text, value)}
}

// Remove deletes a key with its value. If they share no line with another entry, their line and its comment go too.
func Remove(text string, key Place) Edit {
	start := key.offset(text)
	_, end := key.value(text)
	end = skip(text, end, `\s*,`)

	lineStart := len(strings.TrimRight(text[:start], " \t"))
	lineEnd := skip(text, end, optionalComment+`(?:`+lineBreak+`|$)`)
	beginsLine := start-lineStart == key.Column-1
	if beginsLine && lineEnd > end {
		return Edit{Start: lineStart, End: lineEnd}
	}
	return Edit{Start: start, End: end}
}

// AddFirst adds an entry to a mapping, before its first key. In brackets, first may be any place between "{" and that key.
func AddFirst(text string, first Place, key, value string) Edit {
	separator := ", "
	if !first.InFlow {
		separator = lineEndOf(text) + first.indent()
	}

	at := first.offset(text)
	return Edit{at, at, key + ":" + afterColon(text, value) + separator}
}

// AddLast adds an entry at the end of the text. The text must be a mapping without indentation or brackets.
func AddLast(text, key, value string) Edit {
	entry := key + ":" + afterColon(text, value) + lineEndOf(text)
	if !strings.HasSuffix(text, "\n") {
		entry = lineEndOf(text) + entry
	}
	return Edit{len(text), len(text), entry}
}

// AddItem adds an item to a list, after its last item.
func AddItem(text string, last Place, item string) Edit {
	start := last.offset(text)
	if last.InFlow {
		end := skip(text, start, flowValue)
		return Edit{end, end, ", " + item}
	}

	dash := text[strings.LastIndexByte(text[:start], '\n')+1 : start]
	end := skip(text, start, restOfLine)
	return Edit{end, end, lineEndOf(text) + dash + item}
}

// afterColon formats a value to follow the colon of its key in text.
func afterColon(text, value string) string {
	if !strings.HasPrefix(value, "\n") {
		value = " " + value
	}
	return strings.ReplaceAll(value, "\n", lineEndOf(text))
}

func lineEndOf(text string) string {
	if strings.Contains(text, "\r\n") {
		return "\r\n"
	}
	return "\n"
}

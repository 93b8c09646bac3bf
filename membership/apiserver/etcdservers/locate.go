package etcdservers

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
)

// The readers decode a file but do not know which bytes the server list came from. To locate the list, each occurrence
// of its text is replaced in turn, and the file is decoded again. The occurrence is correct if the reader now sees the
// new list. This rules out the same text in a comment or in another flag.

// replacement is a text edit. The field old holds the text to replace, in its parsed form. The field new holds the text to
// write instead.
type replacement struct{ old, new string }

// candidate is a file that may contain the server list.
type candidate struct {
	source
	form Form

	// canonical converts the file's content to the form in which an edit is verified. It is canonicalText,
	// canonicalYAML or canonicalKubeadm.
	canonical func(content string) (string, error)
}

// probeServers is a dummy server list that occurs in no real file. It is used to locate the real list.
var probeServers = []string{"https://etcdha-probe-1.invalid:1", "https://etcdha-probe-2.invalid:1"}

// locate finds the file and line that hold the server list. If the list is not written in a single place, it can still
// be shown, but [File.With] refuses to change it.
func (f *File) locate(decode func(source) (*File, error)) {
	f.decode = decode
	f.offset = -1

	for _, h := range f.candidates {
		for at, after := range editedVersions(h.data, f.replacements(probeServers)) {
			changed, err := decode(source{h.path, after})
			if err == nil && slices.Equal(changed.Servers, probeServers) {
				f.setLocation(h, at, changed)
				return
			}
		}
	}

	f.setLocation(f.candidates[0], -1, f)
}

// setLocation records the file and byte offset of the server list.
//
// editedFile is f's configuration, parsed again after an edit of the server list. If an environment variable has different
// values in f and in editedFile, that variable holds the list.
func (f *File) setLocation(h candidate, at int, editedFile *File) {
	f.candidate = h
	f.offset = at
	f.Path = h.path
	f.Form = h.form

	for name, value := range f.variables {
		if editedFile.variables[name] == value {
			continue
		}
		f.Where = name
		if f.Form == SystemdUnit {
			f.Where = "Environment=" + name
		}
	}

	if at < 0 {
		return
	}
	first := at + max(0, strings.Index(h.data[at:], f.Servers[0]))
	f.Where = strings.TrimSuffix(fmt.Sprintf("line %d, %s", h.line(first), f.Where), ", ")
}

// maxOccurrences limits the search effort for a file that repeats the server list many times.
const maxOccurrences = 50

// editedVersions yields every version of data that results from applying one replacement at one position. Each version
// comes with the byte offset of the edit.
func editedVersions(data string, replacements []replacement) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for _, p := range replacements {
			for _, place := range findOccurrences(data, p.old) {
				from, to := place[0], place[1]
				text, ok := withLineEndings(p.new, data[from:min(to+2, len(data))])
				if !ok {
					continue
				}

				if !yield(from, data[:from]+text+data[to:]) {
					return
				}

				// Inside YAML brackets, the new list may need quotes, so yield a quoted version too.
				if start, end, ok := flowScalar(data, from, to); ok {
					quoted := `"` + data[start:from] + text + data[to:end] + `"`
					if !yield(from, data[:start]+quoted+data[end:]) {
						return
					}
				}
			}
		}
	}
}

// withLineEndings converts text to the line endings that sample uses. ok is false if text has several lines and sample
// has mixed line endings.
func withLineEndings(text, sample string) (changed string, ok bool) {
	switch strings.Count(sample, "\r\n") {
	case 0:
		return text, true
	case strings.Count(sample, "\n"):
		return strings.ReplaceAll(text, "\n", "\r\n"), true
	}
	return text, !strings.Contains(text, "\n")
}

// lineBreak matches an optional line continuation: a backslash, a newline and indentation. In double-quoted YAML,
// another backslash may follow, to escape a leading space.
const lineBreak = `(?:\\\r?\n[ \t]*\\?)?`

// findOccurrences returns the byte ranges at which text occurs in data, even if it is wrapped across lines.
func findOccurrences(data, text string) [][]int {
	var parts []string
	for i, c := range text {
		switch {
		case c == ' ' && i > 0 && text[i-1] > ' ':
			// A YAML line break and a unit's line continuation both decode to a space.
			parts = append(parts, `(?: |\\?\r?\n[ \t]*)`)
		case c == '\n':
			parts = append(parts, `\r?\n`)
		default:
			parts = append(parts, regexp.QuoteMeta(string(c)))
		}
	}

	pattern, err := regexp.Compile(strings.Join(parts, lineBreak))
	if err != nil || text == "" {
		return nil // the text is empty or too long for a pattern
	}
	return pattern.FindAllStringIndex(data, maxOccurrences)
}

// beforeScalar matches the optional key, tag and anchor that precede a scalar inside YAML brackets.
var beforeScalar = regexp.MustCompile(`(?s)^(?:.*:\s)?\s*(?:[&!]\S*\s+)*`)

// flowScalar returns the byte range of the unquoted scalar that contains data[from:to] inside YAML brackets. A comma
// would end such a scalar, so a list of several servers needs quotes there.
func flowScalar(data string, from, to int) (start, end int, ok bool) {
	start = strings.LastIndexAny(data[:from], "[{,\"'\\") + 1
	length := strings.IndexAny(data[to:], ",]}\"'\\\n")
	if start == 0 || length < 0 {
		return 0, 0, false
	}

	inBrackets := strings.IndexByte("[{,", data[start-1]) >= 0
	isQuoted := strings.IndexByte("\"'\\", data[to+length]) >= 0
	if !inBrackets || isQuoted {
		return 0, 0, false
	}

	start += len(beforeScalar.FindString(data[start:from]))
	return start, to + len(strings.TrimRight(data[to:to+length], " \t\r")), true
}

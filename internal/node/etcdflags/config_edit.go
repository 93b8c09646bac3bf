package etcdflags

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

var (
	listKey    = regexp.MustCompile(`^(cipher-suites|log-outputs)$|-allowed-(cn|hostname)$`)
	textKey    = regexp.MustCompile(`^(name|auto-compaction-retention|initial-cluster-token)$`) // also if it looks like a number
	booleanKey = regexp.MustCompile(`enable-|-auth$|auto-tls$|-check$|-advance$|^(pre-vote|force-new-cluster|unsafe-no-fsync)$`)
	// untyped matches the numbers and booleans that YAML reads as flags do.
	untyped = regexp.MustCompile(`^(true|false|-?\d+)$`)
)

// asRead returns a value as [inFile] would read it from a configuration file.
func asRead(name, value string) string {
	if d, err := time.ParseDuration(value); err == nil && durationKey.MatchString(name) {
		return strconv.FormatInt(d.Nanoseconds(), 10) + "ns"
	}
	if on, err := strconv.ParseBool(value); err == nil && booleanKey.MatchString(name) {
		return strconv.FormatBool(on)
	}
	return value
}

// asYAML returns a value in the type of its key. Strings are quoted, so that it is also JSON.
func asYAML(name, value string) string {
	switch {
	case durationKey.MatchString(name):
		return strings.TrimSuffix(value, "ns")
	case listKey.MatchString(name):
		return "[" + strings.ReplaceAll(strconv.Quote(value), ",", `", "`) + "]"
	case untyped.MatchString(value) && !textKey.MatchString(name):
		return value
	}
	return strconv.Quote(value)
}

// withKey returns the setup with a value for a key of its configuration file, or without the key. It returns nil if the file has
// a form in which that would change something else.
func (s *Setup) withKey(name, value string) *Setup {
	text, hasMark := strings.CutPrefix(s.texts[s.ConfigFile], byteOrderMark)
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil || len(document.Content) == 0 {
		return nil
	}
	f, typed := configText(text), ""
	if value != "" {
		typed = asYAML(name, value)
	}
	section, key := keyOf(name)
	root := document.Content[0]
	switch _, inner := entryOf(root, section); {
	case section == "":
		text = f.set(root, key, typed)
	case inner != nil && inner.Kind == yaml.MappingNode:
		text = f.set(inner, key, typed)
	case root.Style == yaml.FlowStyle:
		text = f.set(root, section, fmt.Sprintf("{%q: %s}", key, typed))
	default:
		text = f.set(root, section, f.lineEnd()+strings.Repeat(" ", root.Column+1)+key+": "+typed)
	}
	if hasMark {
		text = byteOrderMark + text
	}
	if after := s.withText(s.ConfigFile, text); after.differsIn(name, value, s) {
		return after
	}
	return nil
}

const byteOrderMark = "\ufeff"

// entryOf returns the key and the value of an entry in a mapping, or nil.
func entryOf(mapping *yaml.Node, name string) (key, value *yaml.Node) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == name {
			key, value = mapping.Content[i], mapping.Content[i+1]
		}
	}
	return key, value
}

// A configText is edited in place, because an encoder would lose its layout.
type configText string

func (f configText) lineEnd() string {
	if strings.Contains(string(f), "\r\n") {
		return "\r\n"
	}
	return "\n"
}

// offset returns the index of the first byte of a node.
func (f configText) offset(n *yaml.Node) int {
	lines := strings.SplitAfter(string(f), "\n")
	line := []rune(lines[min(n.Line, len(lines))-1])
	return len(strings.Join(lines[:min(n.Line, len(lines))-1], "")) + len(string(line[:min(n.Column-1, len(line))]))
}

// enclosed matches a quoted string, or a list in brackets.
const enclosed = `"(?:\\.|[^"\\])*"|'[^']*'|\[[^\]]*\]`

// set changes an entry of a mapping, or adds it on a line of its own. The value "" removes it.
func (f configText) set(mapping *yaml.Node, name, value string) string {
	text, indent := string(f), strings.Repeat(" ", mapping.Column-1)
	key, _ := entryOf(mapping, name)
	if !strings.HasPrefix(value, f.lineEnd()) && value != "" {
		value = " " + value
	}
	old := `[ \t]*(?:` + enclosed + `|[^\s#]\S*(?:[ \t]+[^\s#]\S*)*)?(?:\r?\n` + indent + `(?:[ \t]+[^\s#]|- )[^\r\n]*)*`
	switch isFlow := mapping.Style == yaml.FlowStyle; {
	case key == nil && isFlow:
		at := f.offset(mapping) + len("{")
		return text[:at] + strconv.Quote(name) + ":" + value + ", " + text[at:]
	case key == nil && indent == "":
		return strings.TrimSuffix(text, f.lineEnd()) + f.lineEnd() + name + ":" + value + f.lineEnd()
	case key == nil:
		at := f.offset(mapping)
		return text[:at] + name + ":" + value + f.lineEnd() + indent + text[at:]
	case isFlow:
		old = `\s*(?:` + enclosed + `|[^\s,}]*)`
	}
	at := f.offset(key)
	entry := regexp.MustCompile(`^([^:]*:)` + old).FindStringSubmatch(text[at:])
	if entry == nil {
		return text
	}
	rest := text[at+len(entry[0]):]
	if isSingle := strings.HasSuffix(entry[0], "'"); isSingle && strings.HasPrefix(value, ` "`) && !strings.ContainsAny(value, `\'`) {
		value = strings.ReplaceAll(value, `"`, "'")
	}
	if value != "" {
		return text[:at] + entry[1] + value + rest
	}
	_, next, _ := strings.Cut(rest, "\n")
	return strings.TrimRight(text[:at], " \t") + next
}

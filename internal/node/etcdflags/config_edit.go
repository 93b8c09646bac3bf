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
	// listKey matches the configuration keys whose values are lists.
	listKey = regexp.MustCompile(`^(cipher-suites|log-outputs)$|-allowed-(cn|hostname)$`)

	// stringKey matches the configuration keys whose values are strings, even if they look like numbers.
	stringKey = regexp.MustCompile(`^(name|auto-compaction-retention|initial-cluster-token)$`)

	// booleanKey matches the configuration keys whose values are booleans.
	booleanKey = regexp.MustCompile(`enable-|-auth$|auto-tls$|-check$|-advance$|^(pre-vote|force-new-cluster|unsafe-no-fsync)$`)

	// bareValue matches the numbers and booleans that are written the same way in YAML and in a flag.
	bareValue = regexp.MustCompile(`^(true|false|-?\d+)$`)
)

// normalizeValue converts the value of a flag to the form that [parseConfig] returns.
func normalizeValue(name, value string) string {
	if d, err := time.ParseDuration(value); err == nil && durationKey.MatchString(name) {
		return strconv.FormatInt(d.Nanoseconds(), 10) + "ns"
	}
	if on, err := strconv.ParseBool(value); err == nil && booleanKey.MatchString(name) {
		return strconv.FormatBool(on)
	}
	return value
}

// asYAML formats the value of a flag in the YAML type that its configuration key requires. Strings are quoted, so the
// result is also valid JSON.
func asYAML(name, value string) string {
	switch {
	case durationKey.MatchString(name):
		return strings.TrimSuffix(value, "ns")
	case listKey.MatchString(name):
		return "[" + strings.ReplaceAll(strconv.Quote(value), ",", `", "`) + "]"
	case bareValue.MatchString(value) && !stringKey.MatchString(name):
		return value
	}
	return strconv.Quote(value)
}

// withKey returns a copy of the setup with one setting changed in the configuration file. An empty value removes the
// setting. withKey returns nil if the file cannot be edited without affecting other settings.
func (s *Setup) withKey(name, value string) *Setup {
	text, hasBOM := strings.CutPrefix(s.texts[s.ConfigFile], byteOrderMark)
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil || len(document.Content) == 0 {
		return nil
	}

	f := configText(text)
	typed := ""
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
	if hasBOM {
		text = byteOrderMark + text
	}

	if after := s.withText(s.ConfigFile, text); after.differsOnlyIn(name, value, s) {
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

// configText is the text of a configuration file. It is edited in place, because a YAML encoder would lose the layout.
type configText string

func (f configText) lineEnd() string {
	if strings.Contains(string(f), "\r\n") {
		return "\r\n"
	}
	return "\n"
}

// offset returns the byte offset at which a YAML node starts in the text.
func (f configText) offset(n *yaml.Node) int {
	lines := strings.SplitAfter(string(f), "\n")
	row := min(n.Line, len(lines)) - 1
	lineStart := len(strings.Join(lines[:row], ""))

	line := []rune(lines[row])
	column := min(n.Column-1, len(line))
	return lineStart + len(string(line[:column]))
}

// enclosed matches a quoted string, or a list in brackets.
const enclosed = `"(?:\\.|[^"\\])*"|'[^']*'|\[[^\]]*\]`

// set returns the text with one entry of a mapping changed or added. An empty value removes the entry.
func (f configText) set(mapping *yaml.Node, name, value string) string {
	text := string(f)
	indent := strings.Repeat(" ", mapping.Column-1)
	key, _ := entryOf(mapping, name)
	if !strings.HasPrefix(value, f.lineEnd()) && value != "" {
		value = " " + value
	}

	// oldValue matches the current value of the entry, including continuation lines.
	oldValue := `[ \t]*(?:` + enclosed + `|[^\s#]\S*(?:[ \t]+[^\s#]\S*)*)?(?:\r?\n` + indent + `(?:[ \t]+[^\s#]|- )[^\r\n]*)*`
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
		oldValue = `\s*(?:` + enclosed + `|[^\s,}]*)`
	}

	at := f.offset(key)
	entry := regexp.MustCompile(`^([^:]*:)` + oldValue).FindStringSubmatch(text[at:])
	if entry == nil {
		return text
	}

	rest := text[at+len(entry[0]):]
	// Keep single quotes if the old value used them.
	if isSingle := strings.HasSuffix(entry[0], "'"); isSingle && strings.HasPrefix(value, ` "`) && !strings.ContainsAny(value, `\'`) {
		value = strings.ReplaceAll(value, `"`, "'")
	}

	if value != "" {
		return text[:at] + entry[1] + value + rest
	}

	// Remove the entry together with the rest of its line.
	_, next, _ := strings.Cut(rest, "\n")
	return strings.TrimRight(text[:at], " \t") + next
}

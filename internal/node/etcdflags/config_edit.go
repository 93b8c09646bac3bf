package etcdflags

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/yamledit"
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
	text := s.texts[s.ConfigFile]
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil || len(document.Content) == 0 {
		return nil
	}

	typed := ""
	if value != "" {
		typed = asYAML(name, value)
	}

	var edit yamledit.Edit
	section, key := keyOf(name)
	root := document.Content[0]
	switch _, inner := entryOf(root, section); {
	case section == "":
		edit = setEntry(text, root, key, typed)
	case inner != nil && inner.Kind == yaml.MappingNode:
		edit = setEntry(text, inner, key, typed)
	case root.Style == yaml.FlowStyle:
		edit = setEntry(text, root, section, fmt.Sprintf("{%q: %s}", key, typed))
	default:
		edit = setEntry(text, root, section, "\n"+strings.Repeat(" ", root.Column+1)+key+": "+typed)
	}

	if after := s.withText(s.ConfigFile, yamledit.Apply(text, edit)); after.differsOnlyIn(name, value, s) {
		return after
	}
	return nil
}

// entryOf returns the key and the value of an entry in a mapping, or nil.
func entryOf(mapping *yaml.Node, name string) (key, value *yaml.Node) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == name {
			key, value = mapping.Content[i], mapping.Content[i+1]
		}
	}
	return key, value
}

// setEntry returns the edit that changes or adds an entry of a mapping. An empty value removes the entry.
func setEntry(text string, mapping *yaml.Node, name, value string) yamledit.Edit {
	key, _ := entryOf(mapping, name)
	at := cmp.Or(key, mapping)
	place := yamledit.Place{Line: at.Line, Column: at.Column, InFlow: mapping.Style == yaml.FlowStyle}

	switch {
	case key != nil && value == "":
		return yamledit.Remove(text, place)
	case key != nil:
		return yamledit.SetValue(text, place, value)
	case place.InFlow:
		place.Column += len("{")
		return yamledit.AddFirst(text, place, strconv.Quote(name), value)
	case place.Column == 1:
		return yamledit.AddLast(text, name, value)
	}
	return yamledit.AddFirst(text, place, name, value)
}

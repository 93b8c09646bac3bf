package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/storage"
)

// mapping is a YAML mapping of the configuration, indexed by key.
type mapping struct {
	path    string
	line    int
	entries map[string]entry
	order   []string // keys in the order in which they appear in the file

	// misspelled lists the valid keys that the user seems to have misspelled. They are not also reported as missing.
	misspelled []string

	// unreadable is true if part of the mapping could not be read. It suppresses follow-up errors about missing keys.
	unreadable bool
}

// section is a list of mappings in which keys are looked up in order. For a cluster, its own mapping comes first,
// followed by the corresponding mapping under "defaults".
type section []*mapping

// fill reads each key of s into its Go field, and reports an error for each required key that is missing.
func (r *reader) fill(s *shape, from section) {
	for _, k := range s.keys {
		if k.read != nil && !k.read(r, from) && k.example != "" {
			r.reportMissing(from, k.name, k.example)
		}
	}
}

// reportMissing reports that a required key is missing or empty, unless an earlier error already explains why.
func (r *reader) reportMissing(from section, name, example string) {
	fix := "write for example " + name + ": " + example
	if e, ok := from.entry(name); ok {
		r.fail(e.line, e.path+": must not be empty", fix)
	} else if own := from[0]; !own.unreadable && !slices.Contains(own.misspelled, name) {
		r.fail(own.line, own.pathOf(name)+": missing", fix)
	}
}

// valueOf returns the YAML value that was read into a field, so that an error can point to its line. For a list, it
// returns the first item. The text of the result is empty if the key was missing or empty.
func (r *reader) valueOf(field any) value {
	if all := r.values[field]; len(all) > 0 {
		return all[0]
	}
	return value{}
}

// entry looks up a key in the section's own mapping first, and then in the defaults.
func (s section) entry(name string) (entry, bool) {
	for _, m := range s {
		if e, ok := m.entries[name]; ok {
			return e, true
		}
	}
	return entry{}, false
}

// below returns the section that is nested under the named key, including its defaults. The result is empty if the key
// is missing.
func (r *reader) below(from section, name string, s *shape) section {
	var all section
	for _, m := range from {
		if e, ok := m.entries[name]; ok {
			all = append(all, r.mapping(s, e.path, e))
		}
	}
	return all
}

// mapping reads e as a YAML mapping with the keys of s. If s is nil, any key is allowed. If e is not a mapping, an
// error is reported and the result is empty.
func (r *reader) mapping(s *shape, path string, e entry) *mapping {
	m := &mapping{path: path, line: e.line, entries: make(map[string]entry)}

	n := resolved(e.node)
	if !r.checkUntagged(n, cmp.Or(path, "the file")) {
		m.unreadable = true
		return m
	}
	if n.Kind != yaml.MappingNode {
		r.fail(n.Line, path+": must be a section with keys", s.mappingHint(n))
		m.unreadable = true
		return m
	}

	for i := 0; i+1 < len(n.Content); i += 2 {
		r.add(m, s, n.Content[i], n.Content[i+1])
	}
	return m
}

func (s *shape) mappingHint(n *yaml.Node) string {
	switch {
	case n.Tag == "!!null":
		return "indent the section's settings below it, or remove the empty section"
	case s == nil:
		return "add one NAME: VALUE pair per line below it"
	case s.isJob():
		return `write it as {schedule: "0 * * * *"}`
	}
	return "add the section's settings below it: " + strings.Join(s.names(), ", ")
}

// add validates a key and adds it to m. Keys outside the reader's scope are skipped.
func (r *reader) add(m *mapping, s *shape, key, node *yaml.Node) {
	key = resolved(key)
	where := m.pathOf(key.Value)

	switch {
	case key.Kind != yaml.ScalarNode:
		r.fail(key.Line, m.withPath("a key must be text, not a mapping or a list"), "quote a key that begins with { or [")
	case key.Tag == "!!merge":
		m.unreadable = true
		r.fail(key.Line, m.withPath("merge keys (<<) are not supported"), "move shared cluster settings to the defaults section")
	case m.entries[key.Value].node != nil:
		r.fail(key.Line, where+": duplicate key", fmt.Sprintf("remove one of them; the other is on line %d", m.entries[key.Value].line))
	case s != nil && !s.has(key.Value):
		m.misspelled = append(m.misspelled, s.nearest(key.Value))
		r.fail(key.Line, where+": unknown key", s.unknownKeyHint(key.Value))
	case r.scope.omits(m, s, key.Value):
	default:
		m.entries[key.Value] = entry{path: where, line: key.Line, node: node}
		m.order = append(m.order, key.Value)
	}
}

// withPath prefixes an error message with the path of the mapping.
func (m *mapping) withPath(what string) string {
	if m.path == "" {
		return what
	}
	return m.path + ": " + what
}

// pathOf returns the dotted path of a key in m, for use in error messages.
func (m *mapping) pathOf(name string) string {
	if storage.CheckElement(name) != nil {
		name = strconv.Quote(name)
	}
	if m.path == "" {
		return name
	}
	return m.path + "." + name
}

// sections reads e as a list of mappings, and reports an error if e is not a list. The bool is false only for an empty list.
func (r *reader) sections(e entry, s *shape) ([]*mapping, bool) {
	n := resolved(e.node)
	if n.Kind != yaml.SequenceNode {
		r.fail(n.Line, e.path+": must be a list", "begin each entry with - name: NAME")
		return nil, true
	}

	var all []*mapping
	for i, item := range n.Content {
		path := fmt.Sprintf("%s[%d]", e.path, i)
		if name := nameOf(resolved(item)); name != "" {
			path = e.path + "." + name
		}
		all = append(all, r.mapping(s, path, entry{line: item.Line, node: item}))
	}
	return all, len(all) > 0
}

// nameOf returns the value of the "name" key in n, or "" if the name is missing or invalid.
func nameOf(n *yaml.Node) string {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if name := n.Content[i+1].Value; n.Content[i].Value == "name" && storage.CheckElement(name) == nil {
			return name
		}
	}
	return ""
}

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

// mapping is a mapping of the file.
type mapping struct {
	path       string
	line       int
	entries    map[string]entry
	order      []string // keys in the order of the file
	misspelt   []string // keys that were probably meant by unknown ones; not reported as missing
	unreadable bool     // an error was reported for a part of it; missing keys are not reported
}

// section is a section of the file, followed by that of the defaults, which it overrides key by key.
type section []*mapping

// fill reads the keys of a section into the fields to which they are bound.
func (r *reader) fill(s *shape, from section) {
	for _, k := range s.keys {
		if k.read != nil && !k.read(r, from) && k.example != "" {
			r.missing(from, k.name, k.example)
		}
	}
}

// missing reports a required key without a value, unless another error explains it.
func (r *reader) missing(from section, name, example string) {
	fix := "write for example " + name + ": " + example
	if e, ok := from.entry(name); ok {
		r.fail(e.line, e.path+": must not be empty", fix)
	} else if own := from[0]; !own.unreadable && !slices.Contains(own.misspelt, name) {
		r.fail(own.line, own.below(name)+": missing", fix)
	}
}

// at returns the value from which a field was read, for the errors of checks. It is not given if the key is missing or "".
// For a list, it is the first one.
func (r *reader) at(field any) value {
	if all := r.values[field]; len(all) > 0 {
		return all[0]
	}
	return value{}
}

// entry returns the entry of the section itself, or else of the defaults.
func (s section) entry(name string) (entry, bool) {
	for _, m := range s {
		if e, ok := m.entries[name]; ok {
			return e, true
		}
	}
	return entry{}, false
}

// below returns the section below a key, with that of the defaults. It is empty if neither has the key.
func (r *reader) below(from section, name string, s *shape) section {
	var all section
	for _, m := range from {
		if e, ok := m.entries[name]; ok {
			all = append(all, r.mapping(s, e.path, e))
		}
	}
	return all
}

// mapping reads the mapping of an entry. An entry of another type is reported, and gives an empty mapping. Without a shape,
// it can have any keys.
func (r *reader) mapping(s *shape, path string, e entry) *mapping {
	m := &mapping{path: path, line: e.line, entries: make(map[string]entry)}
	n := resolved(e.node)
	if !r.untagged(n, cmp.Or(path, "the file")) {
		m.unreadable = true
		return m
	}
	if n.Kind != yaml.MappingNode {
		r.fail(n.Line, path+": must be a section with keys", s.mappingFix(n))
		m.unreadable = true
		return m
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		r.add(m, s, n.Content[i], n.Content[i+1])
	}
	return m
}

func (s *shape) mappingFix(n *yaml.Node) string {
	switch {
	case n.Tag == "!!null":
		return "indent the section's settings below it, or remove the empty section"
	case s == nil:
		return "add one NAME: VALUE pair per line below it"
	case s.name == jobShape:
		return `write it as {schedule: "0 * * * *"}`
	}
	return "add the section's settings below it: " + strings.Join(s.names(), ", ")
}

func (r *reader) add(m *mapping, s *shape, key, node *yaml.Node) {
	key = resolved(key)
	where := m.below(key.Value)
	switch {
	case key.Kind != yaml.ScalarNode:
		r.fail(key.Line, m.at("a key must be text, not a mapping or a list"), "quote a key that begins with { or [")
	case key.Tag == "!!merge":
		m.unreadable = true
		r.fail(key.Line, m.at("merge keys (<<) are not supported"), "move shared cluster settings to the defaults section")
	case m.entries[key.Value].node != nil:
		r.fail(key.Line, where+": duplicate key", fmt.Sprintf("remove one of them; the other is on line %d", m.entries[key.Value].line))
	case s != nil && !s.has(key.Value):
		m.misspelt = append(m.misspelt, s.nearest(key.Value))
		r.fail(key.Line, where+": unknown key", s.fix(key.Value))
	case r.scope.omits(m, s, key.Value):
	default:
		m.entries[key.Value] = entry{path: where, line: key.Line, node: node}
		m.order = append(m.order, key.Value)
	}
}

// at puts the path of the mapping in front of a message.
func (m *mapping) at(what string) string {
	if m.path == "" {
		return what
	}
	return m.path + ": " + what
}

func (m *mapping) below(name string) string {
	if storage.CheckElement(name) != nil {
		name = strconv.Quote(name)
	}
	if m.path == "" {
		return name
	}
	return m.path + "." + name
}

// sections returns the mappings of a list, and reports whether it has any. Another type is an error.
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

// nameOf returns the value of the key name, if it is a valid name.
func nameOf(n *yaml.Node) string {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if name := n.Content[i+1].Value; n.Content[i].Value == "name" && storage.CheckElement(name) == nil {
			return name
		}
	}
	return ""
}

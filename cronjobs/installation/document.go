package installation

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/textfile"
)

// The configuration is edited as a YAML node tree, so that its comments and key order are preserved.

func parse(content []byte) (*Installation, error) {
	documents, err := textfile.ParseYAML(content)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	if len(documents) == 0 {
		return nil, errors.New("the configuration is empty")
	}
	return &Installation{document: withoutAliases(documents[0])}, nil
}

// withoutAliases returns a deep copy of n with all YAML aliases expanded. The document must come from [textfile.ParseYAML].
func withoutAliases(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}

	copied := *n
	copied.Anchor = ""
	copied.Content = nil

	for _, child := range n.Content {
		copied.Content = append(copied.Content, withoutAliases(child))
	}
	return &copied
}

func walk(n *yaml.Node, visit func(*yaml.Node)) {
	visit(n)
	for _, child := range n.Content {
		walk(child, visit)
	}
}

func isMapping(n *yaml.Node) bool { return n != nil && n.Kind == yaml.MappingNode }

// keys returns the keys of a YAML mapping. Like get, set and remove, it tolerates a node that is nil or not a mapping.
func keys(n *yaml.Node) (all []string) {
	for i := 0; isMapping(n) && i < len(n.Content); i += 2 {
		all = append(all, n.Content[i].Value)
	}
	return all
}

// get follows a path of keys through nested mappings and returns the value, or nil if a key is missing.
func get(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		i := slices.Index(keys(n), key)
		if i < 0 {
			return nil
		}
		n = n.Content[2*i+1]
	}
	return n
}

// set adds or replaces a key in the mapping n. It does nothing if value is nil.
func set(n *yaml.Node, key string, value *yaml.Node) {
	switch i := slices.Index(keys(n), key); {
	case value == nil || !isMapping(n):
	case i >= 0:
		n.Content[2*i+1] = value
	default:
		n.Content = append(n.Content, scalar(key), value)
	}
}

func remove(n *yaml.Node, unwanted ...string) {
	for i, key := range slices.Backward(keys(n)) {
		if slices.Contains(unwanted, key) {
			n.Content = slices.Delete(n.Content, 2*i, 2*i+2)
		}
	}
}

// items returns the items of a YAML list. A scalar is treated as a list with one item.
func items(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil || isMapping(n):
		return nil
	case n.Kind == yaml.SequenceNode:
		return n.Content
	}
	return []*yaml.Node{n}
}

// removeItems removes the unwanted items from the list under key, and returns their text. If the list becomes empty,
// the key is removed too.
func removeItems(n *yaml.Node, key string, isUnwanted func(*yaml.Node) bool) (removed []string) {
	kept := list()
	for _, item := range items(get(n, key)) {
		if isUnwanted(item) {
			removed = append(removed, textOf(item))
		} else {
			kept.Content = append(kept.Content, item)
		}
	}

	switch {
	case len(removed) == 0:
	case len(kept.Content) == 0:
		remove(n, key)
	default:
		kept.Style = yaml.FlowStyle
		set(n, key, kept)
	}
	return removed
}

func list(all ...*yaml.Node) *yaml.Node { return &yaml.Node{Kind: yaml.SequenceNode, Content: all} }

func scalar(text string) *yaml.Node {
	n := new(yaml.Node)
	setText(n, text)
	return n
}

// setText sets n to a string. It escapes $ as $$, as the configuration syntax requires.
func setText(n *yaml.Node, text string) { n.SetString(config.Escape(text)) }

// textOf returns the string in n with $$ unescaped to $, or "" if n is nil.
func textOf(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	return strings.ReplaceAll(n.Value, "$$", "$")
}

func texts(n *yaml.Node) (all []string) {
	for _, item := range items(n) {
		all = append(all, textOf(item))
	}
	return all
}

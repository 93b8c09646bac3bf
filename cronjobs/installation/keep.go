package installation

import (
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/snapshot/retention"
)

// widestKeep returns a keep section that keeps whatever one of the named stores keeps. It returns nil if none of them has rules
// of its own, so that the cluster's apply.
func (in *Installation) widestKeep(names []*yaml.Node) *yaml.Node {
	var sections []*yaml.Node
	hasOwn := false
	for _, name := range names {
		section := get(in.root(), "stores", name.Value, "keep")
		hasOwn = hasOwn || section != nil
		if section == nil {
			section = get(in.cluster(), "keep")
		}
		sections = append(sections, section)
	}
	if !hasOwn {
		return nil
	}

	widest := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	for _, section := range sections {
		for _, rule := range keys(section) {
			value, known := get(section, rule), get(widest, rule)
			if known == nil || amountOf(value) > amountOf(known) {
				set(widest, rule, value)
			}
		}
	}

	// Without this rule, earlier lineages stay forever.
	if slices.ContainsFunc(sections, func(section *yaml.Node) bool { return amountOf(get(section, "lineages")) == 0 }) {
		remove(widest, "lineages")
	}
	return widest
}

// amountOf returns the number or the duration of a rule, and 0 for any other value.
func amountOf(value *yaml.Node) int64 {
	if n, err := strconv.ParseInt(textOf(value), 10, 64); err == nil {
		return n
	}
	d, _ := retention.ParseDuration(textOf(value))
	return int64(d)
}

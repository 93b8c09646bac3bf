package installation

import (
	"slices"
	"strconv"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/snapshot/retention"
)

// widestKeep returns a "keep" section that retains every backup that any of the named stores would retain. It returns
// nil if none of the stores has its own rules, in which case the cluster's rules apply.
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
			value := get(section, rule)
			known := get(widest, rule)
			if known == nil || amountOf(value) > amountOf(known) {
				set(widest, rule, value)
			}
		}
	}

	// A section without a "lineages" rule keeps earlier lineages forever, so omitting the rule is the widest setting.
	if slices.ContainsFunc(sections, func(section *yaml.Node) bool { return amountOf(get(section, "lineages")) == 0 }) {
		remove(widest, "lineages")
	}
	widenMoments(widest, sections)
	return widest
}

// widenMoments raises the "moments" rule of widest to the default, if one of the sections relies on that default.
func widenMoments(widest *yaml.Node, sections []*yaml.Node) {
	usesDefault := slices.ContainsFunc(sections, func(section *yaml.Node) bool { return textOf(get(section, "moments")) == "" })
	period := time.Duration(amountOf(get(widest, "moments")))

	switch {
	case !usesDefault, period >= retention.DefaultMoments:
	case period == 0:
		remove(widest, "moments")
	default: // the rule stays explicit, because the default keeps no backups without captured changes
		set(widest, "moments", scalar(duration.Format(retention.DefaultMoments)))
	}
}

// amountOf returns the count or duration of a retention rule as an integer, or 0 for any other value.
func amountOf(value *yaml.Node) int64 {
	if n, err := strconv.ParseInt(textOf(value), 10, 64); err == nil {
		return n
	}
	d, _ := retention.ParseDuration(textOf(value))
	return int64(d)
}

package installation

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
)

// AddStore returns the text of a configuration with a new store, which comes last among the stores of the named cluster.
// All other text stays as it is. An unusual layout can make the result invalid, so the caller must read it.
func AddStore(content, cluster, name string, settings map[string]string) (string, error) {
	in, err := parse([]byte(content))
	if err != nil {
		return "", err
	}

	stores := get(in.root(), "stores")
	names := get(in.root(), "defaults", "stores")
	for _, c := range items(get(in.root(), "clusters")) {
		if textOf(get(c, "name")) == cluster {
			names = cmp.Or(get(c, "stores"), names)
		}
	}
	if len(keys(stores)) == 0 || len(items(names)) == 0 {
		return "", errors.New("the configuration has no list of stores for the cluster")
	}

	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, key+": "+config.Quote(settings[key]))
	}

	lines := strings.SplitAfter(content, "\n")
	prependKey := func() { prepend(lines, stores, name+": {"+strings.Join(pairs, ", ")+"}") }
	appendName := func() { appendItem(lines, names, name) }

	// Both edits may be on one line. The right one goes first, so that the column of the other stays valid.
	if stores.Column > names.Column {
		prependKey()
		appendName()
	} else {
		appendName()
		prependKey()
	}
	return strings.Join(lines, ""), nil
}

// prepend inserts an entry before the first key of a mapping.
func prepend(lines []string, mapping *yaml.Node, entry string) {
	first := mapping.Content[0]
	before, after := cutAt(lines[first.Line-1], first.Column)

	separator := "\n" + before
	if mapping.Style&yaml.FlowStyle != 0 {
		separator = ", "
	}
	lines[first.Line-1] = before + entry + separator + after
}

// appendItem inserts a name after the last item of a list of names.
func appendItem(lines []string, list *yaml.Node, name string) {
	all := items(list)
	last := all[len(all)-1]
	line := &lines[last.Line-1]

	before, rest := cutAt(*line, last.Column)
	length := len(last.Value)
	if last.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 {
		length += len(`""`)
	}
	item, after := cutAt(rest, length+1)

	switch {
	case list.Kind != yaml.SequenceNode:
		*line = before + "[" + item + ", " + name + "]" + after
	case list.Style&yaml.FlowStyle != 0:
		*line = before + item + ", " + name + after
	default:
		*line = strings.TrimSuffix(*line, "\n") + "\n" + before + name + "\n"
	}
}

// cutAt splits a line before a column. Columns count characters, and begin at 1.
func cutAt(line string, column int) (before, after string) {
	runes := []rune(line)
	i := min(column-1, len(runes))
	return string(runes[:i]), string(runes[i:])
}

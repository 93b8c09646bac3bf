package installation

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/yamledit"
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
	if len(keys(stores)) == 0 || names == nil || len(names.Content) == 0 {
		return "", errors.New("the configuration has no list of stores for the cluster")
	}

	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, key+": "+config.Quote(settings[key]))
	}

	firstStore := placeOf(stores.Content[0], stores)
	lastName := placeOf(names.Content[len(names.Content)-1], names)
	return yamledit.Apply(content,
		yamledit.AddFirst(content, firstStore, name, "{"+strings.Join(pairs, ", ")+"}"),
		yamledit.AddItem(content, lastName, name),
	), nil
}

func placeOf(n, parent *yaml.Node) yamledit.Place {
	return yamledit.Place{Line: n.Line, Column: n.Column, InFlow: parent.Style&yaml.FlowStyle != 0}
}

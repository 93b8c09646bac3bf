package config

import (
	"slices"
	"strings"

	"github.com/xrash/smetrics"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// key is a key of the file, bound to the Go field that it sets.
type key struct {
	name string
	kind kind
	// read sets the field, and reports whether the key has a value. It is nil if another key reads this one as well.
	read    func(r *reader, from section) bool
	example string // of a required key, for its error
	below   *shape // the keys below this one
}

// kind is the kind of a key's value, for the JSON schema.
type kind string

const (
	aText          kind = "text"
	aNumber        kind = "number"
	aBoolean       kind = "boolean"
	aList          kind = "list" // of texts or sections
	aTextOrList    kind = "text or list"
	aBooleanOrList kind = "boolean or list"
	aSection       kind = "section"
	byName         kind = "by name" // texts or sections below names that the user chooses
)

// shape is a kind of section with its keys, in the order of the documentation.
type shape struct {
	name string // as in "this key belongs to NAME"
	keys []key
}

// shapes returns all shapes in the order of the documentation.
func shapes() []*shape {
	all := []*shape{new(File).shape()}
	for i := 0; i < len(all); i++ {
		for _, k := range all[i].keys {
			if k.below != nil && !slices.ContainsFunc(all, func(s *shape) bool { return s.name == k.below.name }) {
				all = append(all, k.below)
			}
		}
	}
	return all
}

func (s *shape) has(name string) bool {
	return slices.ContainsFunc(s.keys, func(k key) bool { return k.name == name })
}

func (s *shape) names() []string {
	var all []string
	for _, k := range s.keys {
		all = append(all, k.name)
	}
	return all
}

// fix returns what to write instead of an unknown key.
func (s *shape) fix(name string) string {
	if near := s.nearest(name); near != "" {
		return "did you mean " + near + "?"
	}
	for _, kind := range kinds.All {
		if s.name == storeShape && slices.ContainsFunc(kind.Params, func(p storage.Param) bool { return normalized(p.Name) == normalized(name) }) {
			return "set it as a parameter of the store's URL, as in url: " + kind.Example
		}
	}
	if s.name == defaultsShape && new(Cluster).shape().has(name) {
		return "this key is set per cluster; move it into the cluster's entry"
	}
	var elsewhere []string
	for _, other := range shapes() {
		if other.has(name) && other.name != s.name {
			elsewhere = append(elsewhere, other.name)
		}
	}
	if len(elsewhere) > 0 {
		return "this key belongs to " + strings.Join(elsewhere, ", ") + "; check the indentation"
	}
	return "known keys: " + strings.Join(s.names(), ", ")
}

// keysOfOtherTools maps the names that other tools use to our keys.
var keysOfOtherTools = map[string]string{
	"cacert": "caFile", "cert": "certFile", "key": "keyFile", "username": "user", "cron": "schedule", "interval": "schedule", "retention": "keep",
}

// nearest returns the key that is most similar to an unknown one, or "".
func (s *shape) nearest(name string) string {
	if other := keysOfOtherTools[normalized(name)]; s.has(other) {
		return other
	}
	return nearest(name, s.names())
}

// nearest returns the name that is most similar to the given one, or "".
func nearest(given string, names []string) string {
	// Up to 40 % of the letters may differ, and always one.
	best, found := max(1, len(given)*2/5), ""
	for _, name := range names {
		if d := smetrics.WagnerFischer(normalized(given), normalized(name), 1, 1, 1); d <= best && (found == "" || d < best) {
			best, found = d, name
		}
	}
	return found
}

// normalized removes the differences between camelCase, snake_case and kebab-case.
func normalized(name string) string {
	return strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(name))
}

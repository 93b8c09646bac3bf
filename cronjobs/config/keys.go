package config

import (
	"slices"
	"strings"

	"github.com/xrash/smetrics"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// key describes a YAML key of the configuration, and binds it to a Go field.
type key struct {
	name string
	kind kind

	// read stores the key's value in the Go field, and reports whether a value was given. It is nil for a key that is
	// read together with another key, as "passwordFile" is with "password".
	read func(r *reader, from section) bool

	// example is a sample value for the error about a missing key. A key is required if example is set.
	example string

	// below describes the nested keys, if there are any.
	below *shape
}

// kind is the type of a key's value. It is used to generate the JSON schema.
type kind string

const (
	aText          kind = "text"
	aNumber        kind = "number"
	aBoolean       kind = "boolean"
	aList          kind = "list" // a list of strings or sections
	aTextOrList    kind = "text or list"
	aBooleanOrList kind = "boolean or list"
	aSection       kind = "section"
	byName         kind = "by name" // a map from user-chosen names to strings or sections
)

// shape lists the keys that a section of the configuration accepts, in the same order as the documentation.
type shape struct {
	name string // used in messages such as "this key belongs to NAME"
	keys []key
}

// shapes returns the definitions of all configuration sections, in the same order as the documentation.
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

// unknownKeyHint returns the hint for an "unknown key" error.
func (s *shape) unknownKeyHint(name string) string {
	if near := s.nearest(name); near != "" {
		return "did you mean " + near + "?"
	}

	for _, kind := range kinds.All {
		hasName := func(p storage.Param) bool { return normalized(p.Name) == normalized(name) }
		if s.name == storeShape && slices.ContainsFunc(kind.Params, hasName) {
			return "set it as a parameter of the store's URL, as in url: " + kind.Example
		}
	}

	if s.name == defaultsShape && new(Cluster).shape().has(name) {
		return "this key is set per cluster; move it into the cluster's entry"
	}

	var elsewhere []string
	for _, other := range shapes() {
		isSharedByJobs := other.name == defragShape && slices.Contains(elsewhere, jobShape)
		if other.has(name) && other.name != s.name && !isSharedByJobs {
			elsewhere = append(elsewhere, other.name)
		}
	}
	if len(elsewhere) > 0 {
		return "this key belongs to " + strings.Join(elsewhere, ", ") + "; check the indentation"
	}

	return "known keys: " + strings.Join(s.names(), ", ")
}

// keysOfOtherTools maps setting names that other tools use to the equivalent etcdha keys.
var keysOfOtherTools = map[string]string{
	"cacert":    "caFile",
	"cert":      "certFile",
	"key":       "keyFile",
	"username":  "user",
	"cron":      "schedule",
	"interval":  "schedule",
	"retention": "keep",
}

// nearest returns the valid key that is most similar to name, or "" if no key is similar enough.
func (s *shape) nearest(name string) string {
	if other := keysOfOtherTools[normalized(name)]; s.has(other) {
		return other
	}
	return nearest(name, s.names())
}

// nearest returns the element of names that is most similar to given, or "" if none is similar enough.
func nearest(given string, names []string) string {
	// Allow an edit distance of 40% of the length, but at least 1.
	best := max(1, len(given)*2/5)
	found := ""

	for _, name := range names {
		if d := smetrics.WagnerFischer(normalized(given), normalized(name), 1, 1, 1); d <= best && (found == "" || d < best) {
			best = d
			found = name
		}
	}
	return found
}

// normalized removes the differences between camelCase, snake_case and kebab-case.
func normalized(name string) string {
	return strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(name))
}

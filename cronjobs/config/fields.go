package config

import (
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/fail"
)

// single defines a YAML key that takes one value. If the value is empty, set is not called and the field keeps its default.
func single(name string, k kind, field any, set func(r *reader, v value)) key {
	return key{name: name, kind: k, read: func(r *reader, from section) bool {
		e, ok := from.entry(name)
		if !ok {
			return false
		}

		v := r.value(e)
		r.values[field] = []value{v}
		if v.given() {
			set(r, v)
		}
		return v.given()
	}}
}

// text defines a YAML key that takes a string. The read function validates or converts the value. It is also called for
// values that contain [Placeholder].
func text(name string, field *string, read func(r *reader, v value) string) key {
	return single(name, aText, field, func(r *reader, v value) { *field = read(r, v) })
}

func asWritten(_ *reader, v value) string { return v.text }

// dir defines a YAML key that takes a path. The path is not recorded as a [Reference].
func dir(name string, field *string) key {
	return text(name, field, func(r *reader, v value) string {
		if v.unknown() {
			return v.text
		}
		return r.inDir(v.text)
	})
}

// file defines a YAML key that takes the path of a file. The path is recorded as a [Reference], but the file is not opened.
func file(name string, field *string) key { return text(name, field, (*reader).plainFile) }

// scalar defines a YAML key whose value is converted by parse. The field keeps its default if parse fails or the value
// contains [Placeholder].
func scalar[T any](name string, k kind, field *T, parse func(r *reader, v value) (T, bool)) key {
	return single(name, k, field, func(r *reader, v value) {
		if v.unknown() {
			return
		}
		if content, ok := parse(r, v); ok {
			*field = content
		}
	})
}

// number defines a YAML key that takes a non-negative integer.
func number(name string, field *int) key {
	return scalar(name, aNumber, field, func(r *reader, v value) (int, bool) {
		n, err := strconv.Atoi(v.text)
		switch {
		case err != nil:
			r.reject(v, "must be a whole number", "write for example "+name+": "+strconv.Itoa(max(*field, 1)))
		case n < 0:
			r.reject(v, "must not be negative", "use 0 or more")
		}
		return n, err == nil && n >= 0
	})
}

func boolean(name string, field *bool) key {
	return scalar(name, aBoolean, field, func(r *reader, v value) (bool, bool) {
		if !strings.EqualFold(v.text, "true") && !strings.EqualFold(v.text, "false") {
			r.reject(v, "must be true or false", "write "+name+": true or "+name+": false")
		}
		return strings.EqualFold(v.text, "true"), true
	})
}

func durationKey(name string, field *time.Duration) key {
	return scalar(name, aText, field, func(r *reader, v value) (time.Duration, bool) {
		d, err := schedule.ParseDuration(v.text)
		if err != nil {
			r.reject(v, v.describe(err), fail.Hint(err).Text)
		}
		return d, err == nil
	})
}

// zones caches the loaded time zones by name, so that schedules compare as equal after the file is read again. Loading
// a zone twice can give unequal values, because a time.Location caches the UTC offset that is in effect when it is
// loaded.
var zones sync.Map

func zone(name string, field **time.Location) key {
	return scalar(name, aText, field, func(r *reader, v value) (*time.Location, bool) {
		if known, ok := zones.Load(v.text); ok {
			return known.(*time.Location), true
		}

		loc, err := time.LoadLocation(v.text)
		switch {
		case v.text == "Local":
			// Compare with the literal "Local", not with time.Local.String(), which returns "UTC" in a container.
			r.reject(v, "the Local time zone can differ from host to host", "specify the time zone by name, as in Europe/Berlin")
			return nil, false
		case err != nil:
			r.reject(v, "unknown time zone", "use a name such as UTC or Europe/Berlin (names are case-sensitive)")
			return nil, false
		}

		known, _ := zones.LoadOrStore(v.text, loc)
		return known.(*time.Location), true
	})
}

// list defines a YAML key that takes a list of non-empty strings. The read function validates or converts each item.
func list(name string, field *[]string, read func(r *reader, v value) string) key {
	return key{name: name, kind: aList, read: func(r *reader, from section) bool {
		e, ok := from.entry(name)
		if !ok {
			return false
		}

		all := r.list(e)
		r.values[field] = all
		for _, v := range all {
			*field = append(*field, read(r, v))
		}
		return len(all) > 0
	}}
}

func files(name string, field *[]string) key { return list(name, field, (*reader).plainFile) }

// list returns the items of a YAML list. An empty item is reported as an error and replaced with [Placeholder].
func (r *reader) list(e entry) []value {
	n := resolved(e.node)
	if n.Kind != yaml.SequenceNode {
		r.fail(n.Line, e.path+": must be a list", "write each item on its own line after a dash, or write the list as [a, b]")
		return []value{{path: e.path, line: n.Line, text: Placeholder}}
	}

	var all []value
	for _, item := range n.Content {
		v := r.value(entry{path: e.path, line: item.Line, node: item})
		if !v.given() {
			r.reject(v, "an entry is empty", "remove it, or write [] for an empty list")
			v.text = Placeholder
		}
		all = append(all, v)
	}
	return all
}

// textsByName defines a YAML key that takes a map from user-chosen names to strings. A cluster's map replaces the map
// in the "defaults" section; the two are not merged.
func textsByName[T ~string](name string, field *map[string]T, check func(r *reader, name string, v value)) key {
	return key{name: name, kind: byName, read: func(r *reader, from section) bool {
		e, ok := from.entry(name)
		if !ok {
			return false
		}

		m := r.mapping(nil, e.path, e)
		for _, name := range m.order {
			v := r.value(m.entries[name])
			check(r, name, v)

			if *field == nil {
				*field = make(map[string]T)
			}
			(*field)[name] = T(v.text)
		}
		return len(m.order) > 0
	}}
}

// subsection defines a YAML key that holds a nested section with the keys of s.
func subsection(name string, s *shape) key {
	return key{name: name, kind: aSection, below: s, read: func(r *reader, from section) bool {
		r.fill(s, r.below(from, name, s))
		return true
	}}
}

// secret defines the two YAML keys of a secret, such as "password" for the value and "passwordFile" for a file that
// contains it. Setting either key in a cluster overrides both keys in the "defaults" section.
//
// The full name of the key, sectionName + "." + name, is matched against secretKeys.
func secret[T ~string](sectionName, name string, field *T) []key {
	return []key{{name: name, kind: aText, read: func(r *reader, from section) bool {
		// Record every secret that is written in plain text, even a default that is overridden.
		for _, m := range from {
			if e, ok := m.entries[name]; ok {
				n := resolved(e.node)
				r.recordLiteral(sectionName+"."+name, value{path: e.path, line: n.Line, text: n.Value, raw: n.Value})
			}
		}

		content, v := r.secret(from, name)
		*field = T(content)
		r.values[field] = []value{v}
		return v.given()
	}}, {name: name + "File", kind: aText}}
}

// secret reads a secret that is given either inline, as in "password", or in a file, as in "passwordFile".
func (r *reader) secret(from section, name string) (Secret, value) {
	for _, m := range from {
		plain, isPlain := m.entries[name]
		named, inFile := m.entries[name+"File"]
		switch {
		case isPlain && inFile:
			r.fail(named.line, named.path+": cannot be used together with "+name, "remove one of them")
			return Placeholder, r.value(plain)
		case isPlain:
			v := r.value(plain)
			return Secret(v.text), v
		case inFile:
			v := r.value(named)
			if !v.given() {
				return "", v
			}
			return r.secretFile(v), v
		}
	}
	return "", value{}
}

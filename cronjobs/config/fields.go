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

// single returns a key with a single value. An empty value leaves the default in the field.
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

// text returns a key with a text, which read checks or changes. An unknown text reaches the field as well.
func text(name string, field *string, read func(r *reader, v value) string) key {
	return single(name, aText, field, func(r *reader, v value) { *field = read(r, v) })
}

func asWritten(_ *reader, v value) string { return v.text }

// dir returns a key with a path that is not recorded as a reference.
func dir(name string, field *string) key {
	return text(name, field, func(r *reader, v value) string {
		if v.unknown() {
			return v.text
		}
		return r.inDir(v.text)
	})
}

// file returns a key with the path of a file that is opened later.
func file(name string, field *string) key { return text(name, field, (*reader).plainFile) }

// scalar returns a key whose text is parsed. If the text is unknown, or parse reports it as wrong, the field keeps its default.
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

// number returns a key with a whole number from 0 on.
func number(name string, field *int) key {
	return scalar(name, aNumber, field, func(r *reader, v value) (int, bool) {
		n, err := strconv.Atoi(v.text)
		switch {
		case err != nil:
			r.wrong(v, "must be a whole number", "write for example "+name+": "+strconv.Itoa(max(*field, 1)))
		case n < 0:
			r.wrong(v, "must not be negative", "use 0 or more")
		}
		return n, err == nil && n >= 0
	})
}

func boolean(name string, field *bool) key {
	return scalar(name, aBoolean, field, func(r *reader, v value) (bool, bool) {
		if !strings.EqualFold(v.text, "true") && !strings.EqualFold(v.text, "false") {
			r.wrong(v, "must be true or false", "write "+name+": true or "+name+": false")
		}
		return strings.EqualFold(v.text, "true"), true
	})
}

func duration(name string, field *time.Duration) key {
	return scalar(name, aText, field, func(r *reader, v value) (time.Duration, bool) {
		d, err := schedule.ParseDuration(v.text)
		if err != nil {
			r.wrong(v, v.describe(err), fail.Hint(err))
		}
		return d, err == nil
	})
}

// zones caches the loaded time zones by name. A zone keeps its pointer for the life of the
// process, so that a file that is read again has equal schedules: the cache inside a
// time.Location depends on the season in which it was loaded.
var zones sync.Map

func zone(name string, field **time.Location) key {
	return scalar(name, aText, field, func(r *reader, v value) (*time.Location, bool) {
		if known, ok := zones.Load(v.text); ok {
			return known.(*time.Location), true
		}
		loc, err := time.LoadLocation(v.text)
		switch {
		case v.text == "Local": // not time.Local.String, which is "UTC" in a container
			r.wrong(v, "the Local time zone can differ from host to host", "specify the time zone by name, as in Europe/Berlin")
			return nil, false
		case err != nil:
			r.wrong(v, "unknown time zone", "use a name such as UTC or Europe/Berlin (names are case-sensitive)")
			return nil, false
		}
		known, _ := zones.LoadOrStore(v.text, loc)
		return known.(*time.Location), true
	})
}

// list returns a key with a list of texts, none of which is empty. Each of them is checked or changed by read.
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

// list returns the values of a list. None of them is empty.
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
			r.wrong(v, "an entry is empty", "remove it, or write [] for an empty list")
			v.text = Placeholder
		}
		all = append(all, v)
	}
	return all
}

// textsByName returns a key with texts below names that the user chooses. A cluster overrides it as a whole.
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

// part returns a key with a section.
func part(name string, s *shape) key {
	return key{name: name, kind: aSection, below: s, read: func(r *reader, from section) bool {
		r.fill(s, r.below(from, name, s))
		return true
	}}
}

// secret returns a key with a secret, and the key for the file that contains it. Either of them in a section overrides both in
// the defaults. The section of the keys is named as in secretKeys.
func secret[T ~string](of, name string, field *T) []key {
	return []key{{name: name, kind: aText, read: func(r *reader, from section) bool {
		for _, m := range from { // a secret in the file is recorded even if it is overridden
			if e, ok := m.entries[name]; ok {
				n := resolved(e.node)
				r.literal(of+"."+name, value{path: e.path, line: n.Line, text: n.Value, raw: n.Value})
			}
		}
		content, v := r.secret(from, name)
		*field = T(content)
		r.values[field] = []value{v}
		return v.given()
	}}, {name: name + "File", kind: aText}}
}

// secret returns the value of a key, or the content of the file that the key with File behind its name names.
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

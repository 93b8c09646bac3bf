// Package setting reads and writes the settings in the query of a store's URL. Its errors are [fail.ErrUsage], and never
// contain a value: it may be a secret that was put there by mistake.
package setting

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage"
)

// Setting is a parameter of a URL, bound to the field that it sets.
type Setting struct {
	Name     string
	Usage    string
	Bool     bool
	Protects bool   // see [storage.Param]
	Want     string // describes valid values
	Value    Value
}

// Query has all settings of a kind of store.
type Query struct {
	Kind        string // as in "the S3 URL"
	Credentials string // a hint that says where they belong
	Settings    []Setting
}

// Params describes the settings for [storage.Kind].
func (q Query) Params() []storage.Param {
	var all []storage.Param
	for _, s := range q.Settings {
		all = append(all, storage.Param{Name: s.Name, Usage: s.Usage, Bool: s.Bool, Protects: s.Protects})
	}
	return all
}

// Parse sets the fields that a query names.
func (q Query) Parse(raw string) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return fail.Usagef("the query string in the %s URL is malformed", q.Kind)
	}
	for name, values := range query {
		if err := q.set(name, values); err != nil {
			return err
		}
	}
	return nil
}

func (q Query) set(name string, values []string) error {
	i := slices.IndexFunc(q.Settings, func(s Setting) bool { return s.Name == name })
	switch {
	case i < 0:
		return q.unknown(name)
	case len(values) != 1:
		return fail.Usagef("%s setting %s is given %d times", q.Kind, name, len(values))
	}
	s, given := q.Settings[i], textfile.TrimLineBreak(values[0])
	if s.Bool {
		given = cmp.Or(given, "true") // ?path-style means path-style=true
	}
	if given == "" || !s.Value.Set(given) { // an empty value probably comes from an unset variable
		return fail.Usagef("%s setting %s: want %s", q.Kind, name, s.Want)
	}
	return nil
}

var settingName = regexp.MustCompile(`^[a-z]+(-[a-z]+){0,3}$`)

func (q Query) unknown(name string) error {
	err := fail.Usagef("the %s URL has an unknown setting", q.Kind)
	if settingName.MatchString(name) { // otherwise it may be a secret
		err = fail.Usagef("unknown %s setting %s", q.Kind, name)
	}
	var names []string
	for _, s := range q.Settings {
		names = append(names, s.Name)
	}
	return fail.WithHint(err, "known are: %s; %s", strings.Join(names, ", "), q.Credentials)
}

// URL returns the URL of a store with these settings. It omits defaults.
func (q Query) URL(scheme, bucket, prefix string) *url.URL {
	query := url.Values{}
	for _, s := range q.Settings {
		if v := s.Value.Get(); v != "" {
			query.Set(s.Name, v)
		}
	}
	u := &url.URL{Scheme: scheme, Host: bucket, RawQuery: legible.Replace(query.Encode())}
	if prefix != "" {
		u.Path = "/" + prefix
	}
	return u
}

// legible undoes escapes that a query does not need.
var legible = strings.NewReplacer("%3A", ":", "%2F", "/")

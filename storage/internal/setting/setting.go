// Package setting parses and formats the settings in the query of a store's URL. All errors wrap [fail.ErrUsage]. They
// never quote a value, because the user may have put a secret into the URL by mistake.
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

// Query describes all URL settings of one kind of store.
type Query struct {
	Kind        string // name of the kind of store in error messages, such as "S3"
	Credentials string // hint on where to put credentials instead of the URL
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

// Parse parses a raw query string and stores each value in its setting's field.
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
		return q.unknownError(name)
	case len(values) != 1:
		return fail.Usagef("%s setting %s is given %d times", q.Kind, name, len(values))
	}

	s := q.Settings[i]
	given := textfile.TrimLineBreak(values[0])
	if s.Bool {
		given = cmp.Or(given, "true") // ?path-style means path-style=true
	}
	if given == "" || !s.Value.Set(given) { // an empty value probably comes from an unset variable
		return fail.Usagef("%s setting %s: want %s", q.Kind, name, s.Want)
	}
	return nil
}

var settingName = regexp.MustCompile(`^[a-z]+(-[a-z]+){0,3}$`)

func (q Query) unknownError(name string) error {
	err := fail.Usagef("the %s URL has an unknown setting", q.Kind)
	if settingName.MatchString(name) { // do not print an unusual name, which may be a secret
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

	u := &url.URL{Scheme: scheme, Host: bucket, RawQuery: unescaper.Replace(query.Encode())}
	if prefix != "" {
		u.Path = "/" + prefix
	}
	return u
}

// unescaper restores colons and slashes, which need no escaping in a query.
var unescaper = strings.NewReplacer("%3A", ":", "%2F", "/")

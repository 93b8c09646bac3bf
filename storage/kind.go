package storage

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"
)

// Kind describes a kind of store, such as S3: its URLs, its credentials and how to open it. Each store package exports
// a Kind, and package kinds lists them all.
type Kind struct {
	Scheme  string // URL scheme; "file" for a local directory
	Name    string // name for messages, such as "S3"; empty for a directory
	Example string // example URL for help texts and hints
	Params  []Param

	Credentials Credentials
	Help        Help

	// Parse validates a URL without opening the store, and returns two forms of the URL. shortURL omits the settings that
	// have their default value. placeURL has only the settings that determine where objects are stored. Two URLs with the same
	// placeURL refer to the same objects.
	Parse func(u *url.URL) (shortURL, placeURL string, err error)

	// Opener returns the function that opens stores of this kind.
	Opener func(OpenOptions) Opener
}

// Param is a query parameter of a store's URL. Each parameter also has a flag --SCHEME-NAME and an environment variable
// ETCDHA_SCHEME_NAME.
type Param struct {
	Name  string
	Usage string
	Bool  bool

	// Protects marks a parameter that protects backups, such as a lock. Setting its environment variable to an empty
	// value is an error, because the protection would be turned off.
	Protects bool
}

// Credentials describes where a kind of store finds its credentials.
type Credentials struct {
	// Secrets lists the credentials that [OpenOptions] accepts. The daemon's configuration has a key for each secret.
	Secrets []Secret

	// Alternatives is true if at most one of the secrets may be given.
	Alternatives bool

	// Rule is a hint for the user that explains which secrets can be combined.
	Rule string

	// Variables lists the environment variables that are read if no secret is given. A * matches any text, as in
	// [path.Match]. Files lists the environment variables that hold file paths. A command that works on other hosts
	// copies the variables and the files to those hosts.
	Variables, Files []string

	// Usual names the most commonly used environment variables, for use in hints.
	Usual string

	// From maps the name of a secret or parameter to its environment variables, in order of precedence.
	From map[string][]string

	// Locate returns the URL with the settings that opening it would take from variables and from the configuration files of other
	// tools, such as the endpoint. It makes no connection. Locate may be nil if the variables in From are the only source.
	Locate func(*url.URL) (rawURL string, _ error)

	// Resolve reads the user's credentials from the configuration files of other tools. It returns a URL and secrets
	// that also work on a host without those files. The secrets may be empty. Resolve may be nil.
	Resolve func(context.Context, *url.URL) (rawURL string, secrets map[string]string, _ error)
}

// Getenv returns the value of a secret or parameter from the environment, or "" if it is not set. Trailing line breaks
// are removed.
func (c Credentials) Getenv(name string) (value string) {
	for _, variable := range c.From[name] {
		value = cmp.Or(value, strings.TrimRight(os.Getenv(variable), "\r\n"))
	}
	return value
}

// Secret describes a credential that a program can pass to a store. Its name is unique across all kinds of store.
type Secret struct {
	Name  string // in camel case
	Needs string // name of another secret that must also be set

	// Public is true if the value only identifies the user, and may therefore be written in plain text.
	Public bool

	// File is true if the value is a file path. The name of such a secret ends in "File".
	File bool
}

// Help holds the help texts for a kind of store that has URL parameters.
type Help struct {
	// Summary, Examples and Text are the sections of the page "etcdha help SCHEME".
	Summary, Examples, Text string

	// Lock is advice for a user who wants to lock objects against deletion. It names the URL parameters to set, and the
	// prerequisites.
	Lock string
}

// OpenOptions holds everything besides the URL that is needed to open a store.
type OpenOptions struct {
	Now    func() time.Time
	Random io.Reader
	Log    *slog.Logger // for warnings; may be nil

	// Secrets holds credentials, keyed by the names in [Credentials]. If it is empty, the store takes its credentials
	// from the environment.
	Secrets map[string]string
}

// colonHost matches a URL with a colon in its host. Ceph names buckets TENANT:BUCKET, and [url.Parse] would mistake
// BUCKET for a port.
var colonHost = regexp.MustCompile(`^([^:/]+://)([^/?#@]*:[^/?#@]*)([/?#].*)?$`)

// ParseURL parses the URL of a store. A directory gets the scheme "file".
func ParseURL(rawURL string) (*url.URL, error) {
	if !strings.Contains(rawURL, "://") {
		return &url.URL{Scheme: "file", Path: rawURL}, nil
	}

	// A URL from a Kubernetes Secret often ends in a line break.
	rawURL = strings.TrimRight(rawURL, "\r\n")

	host := ""
	if parts := colonHost.FindStringSubmatch(rawURL); parts != nil {
		rawURL = parts[1] + parts[3]
		host = parts[2]
	}

	u, err := url.Parse(rawURL)
	if err != nil {
		// The parser's own error repeats the URL, which may hold a secret.
		return nil, errors.New("store URL is malformed")
	}

	if host != "" {
		u.Host = host
	}
	return u, nil
}

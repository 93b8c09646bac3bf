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

// Kind is what a program needs to offer a kind of store. The package of each
// store exports one; package kinds lists them.
type Kind struct {
	Scheme  string // of its URLs; "file" is a directory of this host
	Name    string // as in "a store on S3"; "" for a directory
	Example string // a URL, for help and hints
	Params  []Param

	Credentials Credentials
	Help        Help

	// Parse checks a URL without opening the store. It returns the URL without
	// what is default, and the URL of the place alone: two stores with the same
	// place hold the same objects.
	Parse func(u *url.URL) (short, place string, err error)

	// Opener returns the function that opens stores of this kind.
	Opener func(OpenOptions) Opener
}

// Param is a parameter in the query of a store's URL. The command line has a
// flag --SCHEME-NAME and a variable ETCDHA_SCHEME_NAME for each.
type Param struct {
	Name     string
	Usage    string
	Bool     bool
	Protects bool // an empty variable is an error: it would switch off a protection
}

// Credentials says where the stores of a kind find their credentials.
type Credentials struct {
	// Secrets can be given in [OpenOptions]. The daemon's configuration has a key for each.
	Secrets      []Secret
	Alternatives bool   // at most one of them may be given
	Rule         string // a hint that says which of them go together

	// Variables are read if no secret is given; * stands for any text, as in [path.Match]. A command that works on
	// other hosts takes them along, and also the files that the variables in Files name.
	Variables, Files []string
	Usual            string // the variables that most people set, for hints

	// From maps the name of a secret or parameter to its environment variables, in order of precedence.
	From map[string][]string

	// Resolve reads the files in which other tools keep a user's credentials. It returns a URL and secrets that work on a host
	// without those files, or no secrets. It may be nil.
	Resolve func(context.Context, *url.URL) (rawURL string, secrets map[string]string, _ error)
}

// Getenv returns what the environment has for a secret or a parameter, without a line break at its end, or "".
func (c Credentials) Getenv(name string) (value string) {
	for _, variable := range c.From[name] {
		value = cmp.Or(value, strings.TrimRight(os.Getenv(variable), "\r\n"))
	}
	return value
}

// Secret is a credential that a program can give to a store. No two kinds have one with the same name.
type Secret struct {
	Name   string // in camel case
	Needs  string // name of another secret that this one requires
	Public bool   // it only names the user, and may stand in plain text
	File   bool   // it is the name of a file; Name ends in File
}

// Help is what a program says about a kind of store with parameters.
type Help struct {
	Summary, Examples, Text string // of the page "etcdha help SCHEME"
	Lock                    string // the parameters that lock objects, and what else that needs
}

// OpenOptions are what a store gets beside its URL.
type OpenOptions struct {
	Now    func() time.Time
	Random io.Reader
	Log    *slog.Logger // for warnings; may be nil

	// Secrets are credentials by the names in [Credentials]. Without any, the store uses those of the environment.
	Secrets map[string]string

	// The secrets accessKey, secretKey and sessionToken of S3 can also be given here.
	AccessKey, SecretKey, SessionToken string
}

// colonHost matches a URL with a colon in its host. That may be the bucket of a tenant of Ceph, and a parser
// would take the name of the bucket for a port.
var colonHost = regexp.MustCompile(`^([^:/]+://)([^/?#@]*:[^/?#@]*)([/?#].*)?$`)

// ParseURL parses the URL of a store. A directory gets the scheme "file".
func ParseURL(rawURL string) (*url.URL, error) {
	if !strings.Contains(rawURL, "://") {
		return &url.URL{Scheme: "file", Path: rawURL}, nil
	}
	rawURL = strings.TrimRight(rawURL, "\r\n") // as in the value of a Secret
	host := ""
	if parts := colonHost.FindStringSubmatch(rawURL); parts != nil {
		rawURL, host = parts[1]+parts[3], parts[2]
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

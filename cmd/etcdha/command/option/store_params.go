package option

import (
	"cmp"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// A StoreParam is a flag for a parameter in the URLs of one kind of store, such as --s3-region.
type StoreParam struct {
	Kind  *storage.Kind
	Param storage.Param
	text  string
	on    bool // the value of a switch
}

// StoreParams returns the parameters of all kinds of store.
func StoreParams() []*StoreParam {
	var all []*StoreParam
	for i, kind := range kinds.All {
		for _, param := range kind.Params {
			all = append(all, &StoreParam{Kind: &kinds.All[i], Param: param})
		}
	}
	return all
}

// Name returns the name of the flag.
func (p *StoreParam) Name() string { return p.Kind.Scheme + "-" + p.Param.Name }

func (p *StoreParam) names() []string {
	if p.Name() == "s3-rate-limit" {
		return []string{p.Name(), p.Param.Name}
	}
	return []string{p.Name()}
}

// Flag returns the flag that sets the parameter.
func (p *StoreParam) Flag() cli.Flag {
	aliases := p.names()[1:]
	var variables []string
	for _, name := range p.names() {
		variables = append(variables, cmdline.Env(name)[0])
	}

	if p.Param.Bool {
		return &cli.BoolFlag{
			Name:        p.Name(),
			Aliases:     aliases,
			Destination: &p.on,
			Usage:       p.Param.Usage,
			EnvVars:     variables,
			Category:    p.Kind.Scheme,
		}
	}
	return &cli.StringFlag{
		Name:        p.Name(),
		Aliases:     aliases,
		Destination: &p.text,
		Action:      cmdline.NotEmpty(p.Name()),
		Usage:       p.Param.Usage,
		EnvVars:     variables,
		Category:    p.Kind.Scheme,
	}
}

func (p *StoreParam) value() string {
	if p.on {
		return "true"
	}
	return p.text
}

// WithParams returns a store URL with its missing parameters filled in, first from the flags and then from the
// configuration file.
func (o *Store) WithParams(rawURL string) string {
	return addParams(cmp.Or(o.completed[rawURL], rawURL), func(kind storage.Kind, name string) string {
		for _, p := range o.params {
			if p.Kind.Scheme == kind.Scheme && p.Param.Name == name {
				return p.value()
			}
		}
		return ""
	})
}

// addParams adds the non-empty parameters that a URL lacks. A malformed URL is returned unchanged, and fails when it is opened.
func addParams(rawURL string, valueOf func(kind storage.Kind, name string) string) string {
	kind, u, ok := kinds.Find(rawURL)
	if !ok || len(kind.Params) == 0 {
		return rawURL
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return rawURL
	}

	for _, p := range kind.Params {
		if value := valueOf(kind, p.Name); value != "" && !query.Has(p.Name) {
			query.Set(p.Name, value)
		}
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// urlToType returns the URL of a store for a command to run next. It includes the parameters
// on this command line: without them, the next command would open another store.
func (o *Store) urlToType(c *cmdline.Call, rawURL string) string {
	return o.urlIf(rawURL, func(p *StoreParam) bool { return c.IsTyped(p.Name()) })
}

// URLElsewhere returns a store's URL for use on another host. It includes the parameters from this host's environment
// and configuration.
func (o *Store) URLElsewhere(rawURL string) string {
	return o.urlIf(rawURL, func(p *StoreParam) bool { return p.value() != "" || o.completed[rawURL] != "" })
}

// URLForPods returns the URL of a store as [locateForPods] completes it. It omits the profile, because a pod lacks this user's files.
// It also omits the CA file in the variables of other tools, such as AWS_CA_BUNDLE: a pod does not start on a node that lacks the file.
func (o *Store) URLForPods(rawURL string) (string, error) {
	given := o.WithParams(rawURL)
	located, err := locateForPods(given)
	if err != nil {
		return "", err
	}

	kind, u, ok := kinds.Find(located)
	if !ok || len(kind.Params) == 0 {
		return located, nil
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return located, nil //nolint:nilerr // the configuration refuses a malformed URL
	}

	query.Del("profile")
	if paramOf(given, "ca-file") == "" {
		query.Del("ca-file")
	}
	u.RawQuery = query.Encode()
	return u.String(), nil
}

// locateForPods is like [Locate], but needs no profile if the endpoint is known. A typed endpoint does not even get the profile's
// region, because that would override the region in the pods' Secret.
func locateForPods(given string) (string, error) {
	withoutProfile := withVariables(given)
	if paramOf(given, "endpoint") != "" {
		return withoutProfile, nil
	}

	located, err := Locate(given)
	if err != nil && paramOf(withoutProfile, "endpoint") != "" {
		return withoutProfile, nil
	}
	return located, err
}

// EndpointOfProfile returns the endpoint that [Store.URLForPods] takes from an AWS profile, or "".
func (o *Store) EndpointOfProfile(rawURL string) string {
	given := o.WithParams(rawURL)
	if paramOf(withVariables(given), "endpoint") != "" {
		return ""
	}

	located, _ := Locate(given) // URLForPods reports the error
	return paramOf(located, "endpoint")
}

// paramOf returns a parameter of a store's URL, or "".
func paramOf(rawURL, name string) string {
	_, u, ok := kinds.Find(rawURL)
	if !ok {
		return ""
	}
	return u.Query().Get(name)
}

// CAIgnoredByPods returns the name of an environment variable that sets a CA file but is ignored by [Store.URLForPods]. It also
// returns the flag to use instead.
func (o *Store) CAIgnoredByPods() (variable, flag string) {
	for _, rawURL := range o.URLs.Value() {
		kind, _, _ := kinds.Find(rawURL)
		for _, name := range kind.Credentials.From["ca-file"] {
			if os.Getenv(name) != "" && paramOf(o.WithParams(rawURL), "ca-file") == "" {
				return name, kind.Scheme + "-ca-file"
			}
		}
	}
	return "", ""
}

// urlIf returns a store's URL with all its parameters if the callback returns true for any parameter. Otherwise, it returns
// rawURL.
func (o *Store) urlIf(rawURL string, needed func(*StoreParam) bool) string {
	kind, u, ok := kinds.Find(o.WithParams(rawURL))
	if !ok || !slices.ContainsFunc(o.params, func(p *StoreParam) bool { return p.Kind.Scheme == kind.Scheme && needed(p) }) {
		return rawURL
	}

	short, _, err := kind.Parse(u)
	if err != nil {
		return rawURL
	}
	return short
}

// CheckStoreParams refuses a parameter on the command line, such as --s3-region, if no argument and no flag
// names a store of that kind: it would have no effect.
func CheckStoreParams(c *cli.Context) error {
	for _, p := range StoreParams() {
		for _, name := range p.names() {
			if len(cmdline.Given(c, name)) > 0 && !slices.ContainsFunc(stringValues(c), func(text string) bool {
				kind, _, _ := kinds.Find(text)
				// Also compare the prefix, because an object's key can keep the argument from parsing as a URL.
				return kind.Scheme == p.Kind.Scheme || strings.HasPrefix(text, p.Kind.Scheme+"://")
			}) {
				return fail.WithHint(fail.Usagef("--%s needs a store on %s, but no such store was given", name, p.Kind.Name),
					"omit the flag, or give a store such as %s", p.Kind.Example)
			}
		}
	}
	return nil
}

// AddCredentials copies a store's credential variables, and the files that they name, into the environment for other hosts.
func AddCredentials(s remote.Environment, rawURL string) (err error) {
	kind, _, _ := kinds.Find(rawURL)
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if value != "" && slices.Contains(kind.Credentials.Files, name) {
			s.Files[name], err = textfile.Read(value)
			if err != nil {
				return fail.Usagef("%s: %w", name, err)
			}
		} else if IsCredential(kind, name) {
			s.Variables[name] = value
		}
	}
	return nil
}

// IsCredential reports whether a kind of store reads a variable to find its credentials.
func IsCredential(kind storage.Kind, variable string) bool {
	return slices.ContainsFunc(kind.Credentials.Variables, func(pattern string) bool { ok, _ := path.Match(pattern, variable); return ok })
}

// CheckFiles refuses a URL where a command expects a local file. It allows an existing file of that name, and an S3
// object if the command can read objects.
func CheckFiles(c *cli.Context) error {
	if isURL(c.String("out")) {
		return refuseURL(c, c.String("out"))
	}
	if !strings.Contains(c.Command.ArgsUsage, "FILE") {
		return nil
	}

	forms := strings.Fields(c.Command.ArgsUsage)
	for i, arg := range c.Args().Slice() {
		form := forms[min(i, len(forms)-1)]
		takesObject := strings.Contains(form, FileOrID) || strings.Contains(form, ObjectURL)
		if takesObject && IsObject(arg) {
			continue
		}
		if isURL(arg) {
			return refuseURL(c, arg)
		}
	}
	return nil
}

// isURL reports whether an argument looks like a URL, and is not the name of a file.
func isURL(arg string) bool {
	scheme, rest, _ := strings.Cut(arg, ":")
	if _, err := os.Lstat(arg); err == nil || strings.Contains(scheme, "/") {
		return false
	}

	isOfStore := slices.ContainsFunc(kinds.All, func(k storage.Kind) bool { return k.Scheme == strings.ToLower(scheme) })
	return strings.HasPrefix(rest, "//") || isOfStore && rest != ""
}

func refuseURL(c *cli.Context, url string) error {
	scheme, _, _ := strings.Cut(url, ":")
	err := fail.Usagef("the argument that begins with \"%s:\" is a URL, but %s needs a FILE on this host", scheme, c.Command.HelpName)
	return fail.WithHint(err, "for a backup in a store, use --store URL and the backup id or \"latest\"\n"+
		"to copy another tool's object from S3 to this host: %s", advice.Commandf("etcdha snapshot get %s FILE", ObjectURL))
}

// stringValues returns the positional arguments and the values of all string flags.
func stringValues(c *cli.Context) []string {
	all := c.Args().Slice()
	for _, flag := range c.Command.Flags {
		switch flag := flag.(type) {
		case *cli.StringFlag:
			all = append(all, c.String(flag.Name))
		case *cli.StringSliceFlag:
			all = append(all, c.StringSlice(flag.Name)...)
		}
	}
	return all
}

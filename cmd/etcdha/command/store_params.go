package command

import (
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/recovery/remote"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// A storeParam is a flag for a parameter in the URLs of one kind of store, such as --s3-region.
type storeParam struct {
	kind  *storage.Kind
	param storage.Param
	text  string
	on    bool // the value of a switch
}

// storeParams returns the parameters of all kinds of store.
func storeParams() []*storeParam {
	var all []*storeParam
	for i, kind := range kinds.All {
		for _, param := range kind.Params {
			all = append(all, &storeParam{kind: &kinds.All[i], param: param})
		}
	}
	return all
}

func (p *storeParam) name() string { return p.kind.Scheme + "-" + p.param.Name }

func (p *storeParam) names() []string {
	if p.name() == "s3-rate-limit" {
		return []string{p.name(), p.param.Name}
	}
	return []string{p.name()}
}

func (p *storeParam) flag() cli.Flag {
	aliases := p.names()[1:]
	var variables []string
	for _, name := range p.names() {
		variables = append(variables, cmdline.Env(name)[0])
	}
	if p.param.Bool {
		return &cli.BoolFlag{Name: p.name(), Aliases: aliases, Destination: &p.on, Usage: p.param.Usage, EnvVars: variables, Category: p.kind.Scheme}
	}
	return &cli.StringFlag{Name: p.name(), Aliases: aliases, Destination: &p.text, Action: cmdline.NotEmpty(p.name()), Usage: p.param.Usage, EnvVars: variables, Category: p.kind.Scheme}
}

func (p *storeParam) value() string {
	if p.on {
		return "true"
	}
	return p.text
}

// withParams adds the parameters for the store's kind to its URL. A parameter of
// the URL itself wins. A malformed URL is returned as it is: opening it fails.
func (o *storeOptions) withParams(rawURL string) string {
	kind, u, ok := kinds.Find(rawURL)
	if !ok || len(kind.Params) == 0 {
		return rawURL
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return rawURL
	}
	for _, p := range o.params {
		if p.kind.Scheme == kind.Scheme && p.value() != "" && !query.Has(p.param.Name) {
			query.Set(p.param.Name, p.value())
		}
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// urlToType returns the URL of a store for a command to type next. It includes the parameters
// on this command line: without them, the next command would open another store.
func (o *storeOptions) urlToType(c *cmdline.Call, rawURL string) string {
	return o.urlIf(rawURL, func(p *storeParam) bool { return c.IsTyped(p.name()) })
}

// urlElsewhere is [storeOptions.urlToType] for another host, which may not have the variables of this one.
func (o *storeOptions) urlElsewhere(rawURL string) string {
	return o.urlIf(rawURL, func(p *storeParam) bool { return p.value() != "" })
}

// urlIf returns the URL of a store with all parameters if one of them is needed, and otherwise as it is.
func (o *storeOptions) urlIf(rawURL string, needed func(*storeParam) bool) string {
	kind, u, ok := kinds.Find(o.withParams(rawURL))
	if !ok || !slices.ContainsFunc(o.params, func(p *storeParam) bool { return p.kind.Scheme == kind.Scheme && needed(p) }) {
		return rawURL
	}
	short, _, err := kind.Parse(u)
	if err != nil {
		return rawURL
	}
	return short
}

// checkStoreParams refuses a parameter on the command line, such as --s3-region, if no argument and no flag
// names a store of that kind: it would have no effect.
func checkStoreParams(c *cli.Context) error {
	for _, p := range storeParams() {
		for _, name := range p.names() {
			if len(cmdline.Given(c, name)) > 0 && !slices.ContainsFunc(texts(c), func(text string) bool {
				kind, _, _ := kinds.Find(text)
				return kind.Scheme == p.kind.Scheme
			}) {
				return fail.WithHint(fail.Usagef("--%s needs a store on %s", name, p.kind.Name), "such as %s", p.kind.Example)
			}
		}
	}
	return nil
}

// addCredentials gives the lines on other hosts the variables with the credentials for a store, and the files that they name.
func addCredentials(s remote.Script, rawURL string) (err error) {
	kind, _, _ := kinds.Find(rawURL)
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		matches := func(pattern string) bool { ok, _ := path.Match(pattern, name); return ok }
		if value != "" && slices.Contains(kind.Credentials.Files, name) {
			if s.Files[name], err = os.ReadFile(value); err != nil {
				return fail.Usagef("%s: %w", name, err)
			}
		} else if slices.ContainsFunc(kind.Credentials.Variables, matches) {
			s.Env[name] = value
		}
	}
	return nil
}

// checkFiles refuses a URL in place of a FILE, unless a file has that name.
func checkFiles(c *cli.Context) error {
	files := []string{c.String("out")}
	if strings.Contains(c.Command.ArgsUsage, "FILE") {
		files = append(files, c.Args().Slice()...)
	}
	for _, file := range files {
		scheme, rest, _ := strings.Cut(file, ":")
		isURL := strings.HasPrefix(rest, "//") || slices.ContainsFunc(kinds.All, func(k storage.Kind) bool { return k.Scheme == strings.ToLower(scheme) && rest != "" })
		if _, err := os.Lstat(file); !isURL || strings.Contains(scheme, "/") || err == nil {
			continue
		}
		return fail.WithHint(fail.Usagef("%s:... is a URL, and %s needs a FILE on this host", scheme, c.Command.HelpName),
			"a store is given with --store URL, and a backup in it by its id or as latest; download other files first")
	}
	return nil
}

// texts returns the arguments and the values of all flags that are text.
func texts(c *cli.Context) []string {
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

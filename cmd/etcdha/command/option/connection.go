package option

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// CategoryConnection is the help topic that lists the flags of a [Connection].
const CategoryConnection = "connection"

// Connection has etcdctl's flags for how to reach etcd.
type Connection struct {
	Client                     etcdclient.Config // the settings that flags set directly
	endpoints                  cli.StringSlice
	domain, service            string // for discovery by DNS SRV records
	insecureDiscovery          bool
	passwordFile, passwordText string
	isUnattended               bool // never ask for a password
	Hex                        bool // etcdctl's --hex: print ids as hexadecimal strings
	isOfAPIServer              bool

	// AsksLearner is set by a command that is about the endpoints themselves. A learner is then not replaced by the voters.
	AsksLearner bool

	// The fields below come from the configuration file.
	zones           map[string]string
	cluster         *config.Cluster // nil if the user has given endpoints
	isConfigured    bool            // the configuration file describes this cluster
	isOfHost        bool            // the configured cluster is this host's cluster
	hasFileIdentity bool            // Client has certificates or a user from the file
	undecided       error           // set if the file has several clusters, and no flag selects one
	notApplied      func()          // if set, logs that the file describes another cluster
}

// A ConnectionFlag describes one flag for the connection to etcd. It is a row of [ConnectionTable].
type ConnectionFlag struct {
	Name, alias string
	usage       string
	value       any // the default, if it is not the zero value

	// field returns a pointer to the flag's destination. The pointer's type determines the flag's type.
	field func(*Connection) any

	// Secret returns the part of a value that must never be shown. It is nil if the flag holds no secret.
	Secret func(value string) string

	address bool // selects the members to connect to

	// nonEmpty is true if an empty value is an error. With an empty value, the command would connect to other members than
	// the user intended.
	nonEmpty bool

	// identity is true if the flag selects a certificate or a CA. Setting such a flag keeps etcdha from using kubeadm's
	// certificates.
	identity bool

	// anyCluster is true if the flag's environment variables are used even to connect to an apiserver's etcd. The variables
	// of other flags are ignored there, because they may be meant for a different cluster.
	anyCluster bool
}

// ConnectionTable lists the connection flags, with the same names, defaults and variables as in etcdctl.
var ConnectionTable = []ConnectionFlag{
	{Name: "endpoints", field: func(o *Connection) any { return &o.endpoints }, address: true,
		usage: "`URL`s of members, comma separated (default: the endpoints that this host uses, or 127.0.0.1:2379)"},
	{
		Name:     "discovery-srv",
		alias:    "d",
		field:    func(o *Connection) any { return &o.domain },
		address:  true,
		nonEmpty: true,
		usage:    "`DOMAIN` whose SRV records name the members, instead of --endpoints",
	},
	{
		Name:    "discovery-srv-name",
		field:   func(o *Connection) any { return &o.service },
		address: true,
		usage:   "`NAME` of the service in the SRV records",
	},
	{Name: "insecure-discovery", value: true, field: func(o *Connection) any { return &o.insecureDiscovery }, address: true,
		usage: "also use the http:// servers listed in the SRV records"},

	{
		Name:     "cacert",
		field:    func(o *Connection) any { return &o.Client.CACert },
		identity: true,
		usage:    "CA `FILE` of the servers' certificates",
	},
	{Name: "cert", field: func(o *Connection) any { return &o.Client.Cert }, identity: true, usage: "client certificate `FILE`"},
	{Name: "key", field: func(o *Connection) any { return &o.Client.Key }, identity: true, usage: "client key `FILE`"},
	{
		Name:     "insecure-skip-tls-verify",
		field:    func(o *Connection) any { return &o.Client.InsecureSkipVerify },
		identity: true,
		usage:    "do not verify the servers' certificates",
	},
	{
		Name:  "insecure-transport",
		value: true,
		field: func(o *Connection) any { return &o.Client.InsecureTransport },
		usage: "connect without TLS if no certificate is given",
	},

	{
		Name:       "password-file",
		field:      func(o *Connection) any { return &o.passwordFile },
		anyCluster: true,
		usage:      "`FILE` whose first line is the password",
	},
	{Name: "user", field: func(o *Connection) any { return &o.Client.User }, Secret: afterColon, anyCluster: true,
		usage: "`NAME[:PASSWORD]`; prompts for the password if it is omitted"},
	{
		Name:       "password",
		field:      func(o *Connection) any { return &o.passwordText },
		Secret:     func(value string) string { return value },
		anyCluster: true,
		usage:      "`PASSWORD`; --password-file is safer",
	},

	{
		Name:       "dial-timeout",
		value:      2 * time.Second,
		field:      func(o *Connection) any { return &o.Client.DialTimeout },
		anyCluster: true,
		usage:      "`TIME` limit for logging in",
	},
	{
		Name:       "command-timeout",
		value:      5 * time.Second,
		field:      func(o *Connection) any { return &o.Client.CommandTimeout },
		anyCluster: true,
		usage:      "`TIME` limit for one short request",
	},
	{Name: "keepalive-time", value: 2 * time.Second, field: func(o *Connection) any { return &o.Client.KeepAliveTime },
		anyCluster: true, usage: "`TIME` between keepalive pings"},
	{
		Name:       "keepalive-timeout",
		value:      6 * time.Second,
		field:      func(o *Connection) any { return &o.Client.KeepAliveTimeout },
		anyCluster: true,
		usage:      "`TIME` after which an unanswered ping closes the connection",
	},
}

func afterColon(value string) string {
	_, password, _ := strings.Cut(value, ":")
	return password
}

// Flags returns etcdctl's flags for the connection.
func (o *Connection) Flags() []cli.Flag {
	// These flags are accepted for compatibility with etcdctl. Only --hex has an effect.
	flags := []cli.Flag{
		&cli.BoolFlag{Name: "debug", Hidden: true}, &cli.BoolFlag{Name: "hex", Destination: &o.Hex, Hidden: true},
		&cli.IntFlag{Name: "max-request-bytes", Hidden: true}, &cli.IntFlag{Name: "max-recv-bytes", Hidden: true},
	}

	for _, row := range ConnectionTable {
		flags = append(flags, row.flag(o))
	}
	return append(flags, markerOf(options{etcd: o}))
}

func (f ConnectionFlag) flag(o *Connection) cli.Flag {
	aliases := strings.Fields(f.alias) // empty if there is no alias
	switch field := f.field(o).(type) {
	case *bool:
		value, _ := f.value.(bool)
		return &cli.BoolFlag{
			Name:        f.Name,
			Aliases:     aliases,
			Value:       value,
			Destination: field,
			Usage:       f.usage,
			EnvVars:     cmdline.Env(f.Name),
			Category:    CategoryConnection,
		}
	case *time.Duration:
		value, _ := f.value.(time.Duration)
		return &cli.DurationFlag{
			Name:        f.Name,
			Aliases:     aliases,
			Value:       value,
			Destination: field,
			Usage:       f.usage,
			EnvVars:     cmdline.Env(f.Name),
			Category:    CategoryConnection,
		}
	case *cli.StringSlice:
		return &cli.StringSliceFlag{
			Name:        f.Name,
			Aliases:     aliases,
			Destination: field,
			Usage:       f.usage,
			EnvVars:     cmdline.Env(f.Name),
			Category:    CategoryConnection,
		}
	case *string:
		flag := &cli.StringFlag{
			Name:        f.Name,
			Aliases:     aliases,
			Destination: field,
			Usage:       f.usage,
			EnvVars:     cmdline.Env(f.Name),
			Category:    CategoryConnection,
		}
		if f.nonEmpty {
			flag.Action = cmdline.NotEmpty(f.Name)
		}
		return flag
	default:
		panic(fmt.Sprintf("--%s: unsupported flag type %T", f.Name, field))
	}
}

// UnsetMalformedConnection unsets the connection variables that have invalid values. Call it before parsing the flags
// of a command that also works without a connection.
func UnsetMalformedConnection() {
	for _, row := range ConnectionTable {
		for _, name := range cmdline.Env(row.Name) { // in order of precedence
			value := os.Getenv(name)
			isParsed := row.flag(new(Connection)).Apply(new(flag.FlagSet)) == nil
			isRefused := textfile.HasPrivateKey(value) || row.nonEmpty && cmdline.IsBlank(value)
			if !isParsed || isRefused {
				_ = os.Unsetenv(name) // fails only for an invalid name
			}
		}
	}
}

// reset sets the field of the flag to the default.
func (f ConnectionFlag) reset(o *Connection) {
	switch field := f.field(o).(type) {
	case *bool:
		*field, _ = f.value.(bool)
	case *time.Duration:
		*field, _ = f.value.(time.Duration)
	case *cli.StringSlice:
		*field = cli.StringSlice{}
	case *string:
		*field = ""
	}
}

// HasTimeout reports whether the user has set a limit for requests.
func (o *Connection) HasTimeout(c *cmdline.Call) bool { return c.IsSet("command-timeout") }

// RepeatConnection returns the connection flags on the command line, for a command to run next. It omits
// passwords.
func RepeatConnection(c *cmdline.Call) string {
	return c.Repeat("config") + repeatRows(c, func(ConnectionFlag) bool { return true })
}

func repeatRows(c *cmdline.Call, repeats func(ConnectionFlag) bool) string {
	s := ""
	for _, f := range ConnectionTable {
		if !repeats(f) {
			continue
		}
		if f.Name == "endpoints" && len(c.Configured.Endpoints) > 0 {
			s += " --endpoints " + text.Quote(strings.Join(c.Configured.Endpoints, ","))
		}

		for _, value := range c.Typed[f.Name] {
			if f.Secret != nil { // also drop the colon, because "NAME:" means an empty password
				value = strings.TrimSuffix(strings.TrimSuffix(value, f.Secret(value)), ":")
			}
			if _, ok := f.field(new(Connection)).(*bool); ok {
				s += " --" + f.Name + "=" + value
			} else if value != "" {
				s += " --" + f.Name + " " + text.Quote(value)
			}
		}
	}
	return s
}

// Config returns the settings for connecting to etcd.
//
// If neither the flags nor the configuration file give endpoints or a CA, Config uses the connection settings that it finds
// on this host; see [host.FindEtcd]. If they give https:// endpoints but no credentials, Config adds certificates. It
// prefers kubeadm's certificates, and falls back to the certificates of this host's etcd or apiserver.
//
// If the only endpoint is a learner on this host, the voters come before it.
func (o *Connection) Config(ctx context.Context, c *cmdline.Call) (etcdclient.Config, error) {
	if o.notApplied != nil {
		o.notApplied()
	}

	config := o.Client
	if err := o.findEndpoints(ctx, c, &config); err != nil {
		return config, err
	}

	identified := o.hasFileIdentity || replacesHost(ctx, c, config)
	switch {
	case o.undecided != nil:
		return config, o.undecided
	case o.isOfHost && o.hasFileIdentity:
		config.Endpoints = hostEndpoints(ctx, c.Log)
	case len(config.Endpoints) == 0:
		if err := checkVariables(); err != nil {
			return config, err
		}
		config.Endpoints = []string{host.DefaultEndpoint}
		if !identified {
			if err := host.CheckHasEtcd(); err != nil && config.Answers(ctx, host.DefaultEndpoint) != nil {
				return config, err
			}
			host.Connection(ctx, c.Log, &config)
			if !slices.Equal(config.Endpoints, []string{host.DefaultEndpoint}) {
				o.announce(c, "Using etcd at "+strings.Join(config.Endpoints, ","))
			}
		}
	case !identified && !slices.ContainsFunc(config.Endpoints, host.IsNotHTTPS):
		found, isKubeadm := etcdclient.Kubeadm(host.CertificatesDir())
		if !isKubeadm {
			found = hostConnection()
		}
		if found.Cert != "" {
			o.announce(c, "Using the certificate "+found.Cert)
			config.CACert = found.CACert
			config.Cert = found.Cert
			config.Key = found.Key
		}
	}

	if !o.AsksLearner {
		host.UseVoters(ctx, c.Log, &config)
	}

	err := o.readPassword(ctx, c, &config)
	if err == nil && o.cluster != nil {
		config.Endpoints = withOtherMembers(ctx, c.Log, o.cluster, config)
	}

	explainOutages(ctx, c, config)
	return config, err
}

// announce logs which connection was detected on this host. It uses the debug level if the configuration file describes the
// cluster, because the use of that file has already been logged.
func (o *Connection) announce(c *cmdline.Call, line string) {
	if o.isConfigured {
		c.Log.Debug(line)
		return
	}
	c.Log.Info(line)
}

// isIdentified reports whether the user has selected a user or a CA.
func isIdentified(c *cmdline.Call) bool { return c.IsSet("user") || hasOwnTLS(c) }

func hasOwnTLS(c *cmdline.Call) bool {
	return slices.ContainsFunc(ConnectionTable, func(f ConnectionFlag) bool { return f.identity && c.IsSet(f.Name) })
}

// replacesHost reports whether the user's flags should be used instead of the connection settings found on this host. That
// is always so if a TLS flag is set. If only --user is set, it is so only if etcd can be reached without the host's
// settings.
func replacesHost(ctx context.Context, c *cmdline.Call, config etcdclient.Config) bool {
	if hasOwnTLS(c) || !c.IsSet("user") {
		return hasOwnTLS(c)
	}

	config.User = ""
	if len(config.Endpoints) == 0 {
		config.Endpoints = []string{host.DefaultEndpoint}
	}

	own, _ := host.OwnConnection()
	return len(own.Endpoints) == 0 || slices.ContainsFunc(config.Endpoints, func(url string) bool { return config.Answers(ctx, url) == nil })
}

// Endpoints returns the endpoints from the flags or the configuration file. It is empty if this host's own endpoints
// should be used.
func (o *Connection) Endpoints() []string { return cmdline.SplitLists(o.endpoints.Value()...) }

// findEndpoints fills in the endpoints from --endpoints, or finds the members through --discovery-srv. As in etcdctl,
// --discovery-srv takes precedence. However, --endpoints on the command line overrides the environment variable for
// --discovery-srv.
func (o *Connection) findEndpoints(ctx context.Context, c *cmdline.Call, config *etcdclient.Config) (err error) {
	config.Endpoints = o.Endpoints()
	for _, endpoint := range config.Endpoints {
		if err := checkEndpoint(endpoint); err != nil {
			return err
		}
	}

	if o.domain == "" || c.IsTyped("endpoints") && !c.IsTyped("discovery-srv") {
		return nil
	}
	if !o.insecureDiscovery {
		// As in etcdctl, require the members' certificates to be valid for the discovery domain. A forged DNS answer then
		// cannot direct the client to a server that impersonates a member.
		config.ServerName = o.domain
	}
	config.Endpoints, err = etcdclient.Discover(ctx, o.domain, o.service, o.insecureDiscovery)
	return err
}

func checkEndpoint(endpoint string) error {
	_, err := etcdclient.ParseEndpoint(endpoint)
	if err == nil {
		return nil
	}

	hint := etcdclient.EndpointHint
	if errors.Is(err, etcdclient.ErrEndpointPassword) {
		hint = "give --user, and --password-file or ETCDHA_PASSWORD"
	}
	return fail.WithHint(fail.Usagef("--endpoints: %w", err), "%s", hint)
}

// likeAddress matches etcdctl's variables that select members, and names that resemble them.
var likeAddress = regexp.MustCompile(`^ETCDCTL_.*(ENDPOINT|PEERS|DISCOVERY)`)

// checkVariables refuses variables that look as if they select members, but are ignored, such as etcdctl 2's
// ETCDCTL_ENDPOINT. The command might otherwise act on the wrong etcd.
func checkVariables() error {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		readsIt := func(f ConnectionFlag) bool { return slices.Contains(cmdline.Env(f.Name), name) }
		if likeAddress.MatchString(name) && !slices.ContainsFunc(ConnectionTable, readsIt) {
			return fail.WithHint(fail.Usagef("%s is not an etcdctl v3 variable, and no endpoint was specified", name),
				"set ETCDCTL_ENDPOINTS to the client URLs of the members, or ETCDCTL_DISCOVERY_SRV to the domain of their SRV records")
		}
	}
	return nil
}

func (o *Connection) readPassword(ctx context.Context, c *cmdline.Call, config *etcdclient.Config) error {
	if config.User == "" {
		return nil
	}

	if o.passwordFile != "" {
		data, err := textfile.Read(o.passwordFile)
		if err != nil {
			return fail.As(fail.ErrUsage, fmt.Errorf("read --password-file: %w", err))
		}
		config.Password = textfile.FirstLine(data)
		return nil
	}

	// A password in the flag --user has priority over the environment.
	var hasPassword bool
	config.User, config.Password, hasPassword = strings.Cut(config.User, ":")
	if hasPassword {
		return nil
	}
	config.Password = o.passwordText
	if config.Password != "" || c.IsSet("password") {
		return nil
	}

	if o.isUnattended || !term.IsTerminal(int(os.Stdin.Fd())) {
		return fail.WithHint(fail.Usagef("no password for user %q", config.User), "pass --password-file, or set ETCDHA_PASSWORD")
	}
	password, err := console.AskSecret(ctx, "Password: ")
	config.Password = string(password)
	return fail.WithHint(err, "pass --password-file, or set ETCDHA_PASSWORD")
}

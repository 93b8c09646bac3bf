package option

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// addMembers records in r which members the command would connect to if there were no configuration file. connFlags holds
// the command's connection flags. It is nil for a command that works on the local host.
func (r *request) addMembers(ctx context.Context, c *cmdline.Call, connFlags *Connection) {
	connFlags = cmp.Or(connFlags, new(Connection))
	r.givesMembers = connFlags.givesMembers()

	endpoints := sync.OnceValue(func() []string { return connFlags.ownEndpoints(ctx, c) })
	r.hasMembers = func() bool { return len(endpoints()) > 0 || checkVariables() != nil }
	r.isLive = func(cluster *config.Cluster) bool {
		return belongToCluster(ctx, endpoints(), cluster) && !lacksTLS(ctx, endpoints(), cluster, r.givesMembers)
	}
}

// lacksTLS reports whether the cluster is configured with TLS, but the etcd at the endpoints answers without TLS. This
// mismatch happens with the default configuration file from the etcdha package. That file assumes that every host runs
// kubeadm's etcd at the usual address.
//
// Unless the user has given the endpoints, only a configured address counts. etcd may listen at a second address without TLS.
func lacksTLS(ctx context.Context, endpoints []string, cluster *config.Cluster, areGiven bool) bool {
	if !areGiven {
		isConfigured := func(url string) bool { return overlap(ctx, []string{url}, cluster.Endpoints) }
		endpoints = filter(withAliases(ctx, endpoints), isConfigured)
	}
	if len(endpoints) == 0 || slices.ContainsFunc(cluster.Endpoints, host.IsNotHTTPS) || !host.IsNotHTTPS(endpoints[0]) {
		return false
	}
	return strings.HasPrefix(endpoints[0], "http://") || etcdclient.Config{InsecureTransport: true}.Answers(ctx, endpoints[0]) == nil
}

func (o *Connection) givesMembers() bool { return len(o.Endpoints()) > 0 || o.domain != "" }

// ownEndpoints returns the endpoints that [Connection.Config] would use without a configuration file. It returns nil if
// that is the default endpoint, and nothing listens there. If something does, the result stands for that port at every address.
func (o *Connection) ownEndpoints(ctx context.Context, c *cmdline.Call) []string {
	if o.givesMembers() {
		var given etcdclient.Config
		_ = o.findEndpoints(ctx, c, &given) // the command reports this error later
		return given.Endpoints
	}
	if checkVariables() != nil {
		return nil
	}

	if own := hostConnection().Endpoints; len(own) > 0 && !isIdentified(c) {
		return own
	}

	conn, err := (&net.Dialer{Timeout: LiveTimeout}).DialContext(ctx, "tcp", host.DefaultEndpoint)
	if err != nil {
		return nil
	}
	defer conn.Close()
	return []string{host.DefaultEndpoint, strings.Replace(host.DefaultEndpoint, "127.0.0.1", "0.0.0.0", 1)}
}

// belongToCluster reports whether any of the endpoints is known to be a member of the configured cluster. It compares
// addresses instead of cluster IDs, because two clusters can have the same ID. It never sends the configured cluster's
// credentials to an endpoint that is not among that cluster's endpoints.
func belongToCluster(ctx context.Context, endpoints []string, cluster *config.Cluster) bool {
	if len(endpoints) == 0 {
		return false
	}

	known := withAliases(ctx, append([]string{cluster.Local}, cluster.Endpoints...))
	if overlap(ctx, endpoints, known) {
		return true
	}

	client := clientOf(cluster)
	if overlap(ctx, known, hostConnection().Endpoints) {
		client.Endpoints = hostEndpoints(ctx, slog.New(slog.DiscardHandler))
	}
	client.Endpoints = withOtherMembers(ctx, slog.New(slog.DiscardHandler), cluster, client)
	return overlap(ctx, endpoints, withAliases(ctx, slices.Concat(client.Endpoints, client.Advertised(ctx))))
}

// withAliases returns the URLs of a cluster, followed by the other URLs that this host has for the same cluster.
func withAliases(ctx context.Context, urls []string) []string {
	flags := host.AsListening(etcdflags.OfHost("/")).Flags
	ofMember := slices.Concat(etcdflags.Values(flags, "listen-client-urls"), etcdflags.Values(flags, "advertise-client-urls"))

	for _, ofOneCluster := range [][]string{ofMember, hostConnection().Endpoints} {
		if overlap(ctx, urls, ofOneCluster) {
			urls = slices.Concat(urls, ofOneCluster)
		}
	}
	return urls
}

// overlap reports whether two lists of endpoints have an address and a port in common.
func overlap(ctx context.Context, a, b []string) bool {
	if len(a) == 0 || len(b) == 0 {
		return false
	}

	common := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
	}
	return common(a, b) || common(addresses(ctx, a), addresses(ctx, b))
}

// addresses returns each endpoint as HOST:PORT, once with its host name and once with each IP address of that name. An
// unspecified address, such as 0.0.0.0, stands for all addresses of this host.
func addresses(ctx context.Context, endpoints []string) (all []string) {
	ctx, cancel := context.WithTimeout(ctx, LiveTimeout)
	defer cancel()

	for _, endpoint := range endpoints {
		e, _ := etcdclient.ParseEndpoint(endpoint) // an invalid endpoint has no address
		if e.IsSocket() {
			all = append(all, e.Address)
			continue
		}

		name, port, err := net.SplitHostPort(e.Address)
		if err != nil {
			continue
		}

		resolved, _ := host.LookupHost(ctx, name) // if DNS fails, only the name is compared
		if net.ParseIP(name).IsUnspecified() {
			resolved, _ = host.Addresses() // after an error, only the name is compared
		}

		for _, address := range append(resolved, strings.ToLower(name)) {
			all = append(all, net.JoinHostPort(address, port))
		}
	}
	return all
}

func clientOf(c *config.Cluster) etcdclient.Config {
	return etcdclient.Config{
		Endpoints: c.Endpoints, CACert: c.CACert, Cert: c.Cert, Key: c.Key, User: c.User, Password: c.Password.Reveal(),
		InsecureTransport: c.InsecureTransport, InsecureSkipVerify: c.InsecureSkipVerify,
	}
}

// hostEndpoints returns the endpoints that this host uses. The other members are included if the local member does not answer.
func hostEndpoints(ctx context.Context, log *slog.Logger) []string {
	own := etcdclient.Config{InsecureTransport: true}
	host.Connection(ctx, log, &own)
	return own.Endpoints
}

// noteOtherCluster prepares a log line for a command that connects without the settings in the default configuration file. There is no
// such line if the file is the package's example, or if the user has named a cluster that is not in the file.
func (o *Connection) noteOtherCluster(c *cmdline.Call, r *request, s Settings) {
	if o == nil || s.Live != nil || o.undecided != nil {
		return
	}

	isMeant := slices.ContainsFunc(s.content.Clusters, func(cluster config.Cluster) bool { return r.name == "" || r.name == cluster.Name })
	isOwn, _ := HasOwnConfig(s.File) // the file was just read
	if !s.IsDefault || !isOwn || !isMeant {
		return
	}

	o.notApplied = sync.OnceFunc(func() {
		line := "not using the connection in " + s.File + ", because its cluster does not seem to include "
		if r.givesMembers {
			c.Log.Info(line + "the given endpoints")
			return
		}
		c.Log.Warn(line+"this host's etcd", "hint", "to use it, pass --config "+s.File)
	})
}

// use fills in the connection from the configuration file.
func (o *Connection) use(ctx context.Context, c *cmdline.Call, s Settings) error {
	if o == nil || s.Live == nil {
		return nil
	}

	o.isConfigured = true
	o.zones = s.Live.Zones
	file := clientOf(s.Live)
	own := hostConnection()
	endpoints := o.Endpoints()
	if !o.givesMembers() {
		// If the configuration file names the same endpoints that this host uses, prefer the connection settings found on
		// the host. The host's settings fall back to the other members, which the settings in the file do not.
		o.isOfHost = overlap(ctx, file.Endpoints, own.Endpoints) && !isIdentified(c)
		if !o.isOfHost {
			if err := checkKnown("endpoints", file.Endpoints...); err != nil {
				return s.tolerate(c, err)
			}
			o.endpoints = *cli.NewStringSlice(file.Endpoints...)
		}
		o.cluster = s.Live
	}

	if o.isOfHost {
		endpoints = []string{own.Endpoints[max(0, slices.IndexFunc(own.Endpoints, host.IsLocal))]}
	}

	// If the command can work without the configuration file, test the file's credentials first. An outdated password or
	// certificate in the file must not lock out the operator.
	if !s.isRequired {
		if err := o.checkLogin(ctx, endpoints, file, own); err != nil {
			return s.tolerate(c, err)
		}
	}
	return s.tolerate(c, o.useIdentity(c, s, file))
}

// checkLogin returns an error if a member rejects the credentials from the configuration file, but accepts this host's own.
func (o *Connection) checkLogin(ctx context.Context, endpoints []string, file, own etcdclient.Config) error {
	isOther := file.User != "" || file.Cert != own.Cert
	if givesLogin := o.Client.User != "" || o.Client.Cert != ""; givesLogin || !isOther {
		return nil
	}

	own.CACert = cmp.Or(o.Client.CACert, own.CACert)
	own.InsecureTransport = o.Client.InsecureTransport
	for _, endpoint := range endpoints {
		if err := file.Answers(ctx, endpoint); err == nil || own.Answers(ctx, endpoint) == nil {
			return err
		}
	}
	return nil
}

// useIdentity takes the certificates and the user from the configuration file, unless flags set them.
func (o *Connection) useIdentity(c *cmdline.Call, s Settings, file etcdclient.Config) error {
	named := filter([]string{file.CACert, file.Cert, file.Key}, func(name string) bool { return name != "" })
	hasOther := o.isOfHost || !s.isRequired
	// If the configured certificate files cannot be read, and other settings are available, do without these files. They
	// may exist only in a pod, or on a host that was lost.
	if len(readable(named)) < len(named) && hasOther {
		return nil
	}

	// When connecting to an apiserver's etcd, a certificate counts only if it is on the command line; see
	// [Connection.ConfigOfAPIServer].
	givesCertificate := o.Client.Cert != "" && (c.IsTyped("cert") || !o.isOfAPIServer)
	o.Client.CACert = cmp.Or(o.Client.CACert, file.CACert)
	o.Client.Cert = cmp.Or(o.Client.Cert, file.Cert)
	o.Client.Key = cmp.Or(o.Client.Key, file.Key)
	if !c.IsSet("insecure-skip-tls-verify") && !c.IsSet("cacert") {
		o.Client.InsecureSkipVerify = file.InsecureSkipVerify
	}
	o.hasFileIdentity = len(named) > 0 || file.InsecureSkipVerify

	// A client certificate also counts as a user, because etcd takes the user name from the certificate.
	hasUser := o.Client.User != "" || givesCertificate && !s.isRequired
	if file.User == "" || hasUser {
		return nil
	}

	givesPassword := c.IsSet("password") || o.passwordFile != ""
	if err := checkKnown("user", file.User); err != nil {
		return err
	}
	if err := checkKnown("password", file.Password); err == nil && !givesPassword {
		o.passwordText = file.Password
	} else if !givesPassword && !s.isRequired {
		return err
	}

	o.Client.User = file.User
	o.hasFileIdentity = true
	return nil
}

package option

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// FlagsOfAPIServer is [Connection.Flags] for a command that uses [Connection.ConfigOfAPIServer].
func (o *Connection) FlagsOfAPIServer() []cli.Flag {
	o.isOfAPIServer = true
	return o.Flags()
}

// ConfigOfAPIServer returns the connection to the etcd behind servers. It uses the apiserver's own
// certificates, unless flags override them. It ignores environment variables for the connection,
// because they may be for another etcd, and lock and marks must be in that of the apiserver. Only
// user and password may come from variables, so that the password is not on the command line.
func (o *Connection) ConfigOfAPIServer(ctx context.Context, c *cmdline.Call, f *etcdservers.File, servers []string) (etcdclient.Config, error) {
	typed := *o
	for _, flag := range ConnectionTable {
		if !flag.anyCluster && !c.IsTyped(flag.Name) {
			flag.reset(&typed)
		}
	}
	config := typed.Client
	ca, cert, key := apiserver.Certificates(f)
	if !c.IsTyped("cacert") {
		config.CACert = ca
	}
	if c.IsTyped("cert", "key") { // they belong together, even if one is in a variable
		cert, key = o.Client.Cert, o.Client.Key
	}
	config.Cert, config.Key = cert, key
	if config.Endpoints = servers; c.IsTyped("endpoints", "discovery-srv") {
		if err := o.findEndpoints(ctx, c, &config); err != nil {
			return config, err
		}
	}
	return config, o.readPassword(ctx, c, &config)
}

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

// ConfigOfAPIServer returns the connection to an apiserver's etcd servers. It uses the apiserver's own certificates,
// unless flags override them.
//
// Environment variables for endpoints and certificates are ignored. They may point to another etcd, but the restart lock and the
// marks of withdrawn members must be stored in the apiserver's etcd. The user and the password may come from variables, to keep
// the password off the command line.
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
	if c.IsTyped("cert", "key") { // take both from the user's settings, even if one of the two comes from a variable
		cert = o.Client.Cert
		key = o.Client.Key
	}
	config.Cert = cert
	config.Key = key

	config.Endpoints = servers
	if c.IsTyped("endpoints", "discovery-srv") {
		if err := o.findEndpoints(ctx, c, &config); err != nil {
			return config, err
		}
	}
	return config, o.readPassword(ctx, c, &config)
}

package option

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// FlagsOfAPIServer is [Connection.Flags] for a command that uses [Connection.ConfigOfAPIServer].
func (o *Connection) FlagsOfAPIServer() []cli.Flag {
	o.isOfAPIServer = true
	return o.Flags()
}

// ConfigOfAPIServer returns the settings for connecting to an apiserver's etcd servers. It uses the apiserver's own
// certificates, unless flags override them.
//
// It ignores the environment variables for endpoints and certificates, because they may point to a different etcd cluster.
// etcdha must use the apiserver's own cluster. There it stores the lock for apiserver restarts, and the records that mark
// members for removal. The user name and the password may still come from environment variables, so that the password need
// not appear on the command line.
func (o *Connection) ConfigOfAPIServer(
	ctx context.Context, c *cmdline.Call, f *etcdservers.File, servers []string,
) (etcdclient.Config, error) {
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

	// If --cert or --key is on the command line, use the user's values for both. The other value may come from an
	// environment variable.
	if c.IsTyped("cert", "key") {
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

	host.UseVoters(ctx, c.Log, &config)

	err := o.readPassword(ctx, c, &config)
	explainOutages(ctx, c, config)
	return config, err
}

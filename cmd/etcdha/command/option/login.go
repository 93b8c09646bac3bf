package option

import (
	"context"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
)

// Login has only the user and password flags. It is for commands that connect to etcd from each member's own host.
type Login struct{ flags Connection }

// Flags returns --user and the flags of its password.
func (o *Login) Flags() (flags []cli.Flag) {
	for _, row := range ConnectionTable {
		if row.isLogin() {
			flags = append(flags, row.flag(&o.flags))
		}
	}
	return append(flags, markerOf(options{login: o}))
}

func (f ConnectionFlag) isLogin() bool {
	return slices.Contains([]string{"user", "password", "password-file"}, f.Name)
}

// Read returns the user, which may be "", and the password. It also removes the password from c, so that suggested
// commands do not show it.
func (o *Login) Read(ctx context.Context, c *cmdline.Call) (user, password string, err error) {
	config := etcdclient.Config{User: o.flags.Client.User}
	hasPassword := strings.Contains(config.User, ":") || o.flags.passwordFile != "" || o.flags.passwordText != ""
	if !hasPassword && !c.IsTyped("user") { // never prompt for a user that comes only from the environment
		return "", "", nil
	}

	err = o.flags.readPassword(ctx, c, &config)
	delete(c.Typed, "password")
	if c.IsTyped("user") {
		name, _, _ := strings.Cut(config.User, ":")
		c.Typed["user"] = []string{name}
	} else if err != nil {
		// The user name came from an environment variable, which may be meant only for etcdctl. Continue without that user.
		c.Log.Warn("going on without the user of the environment", "error", err)
		return "", "", nil
	}
	return config.User, config.Password, err
}

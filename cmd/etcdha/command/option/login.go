package option

import (
	"context"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
)

// Login has the flags of a user alone, for a command whose steps find the members on their hosts.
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

// Read returns the user, which may be "", and the password. It removes the password from the lines that repeat the command.
func (o *Login) Read(ctx context.Context, c *cmdline.Call) (user, password string, err error) {
	config := etcdclient.Config{User: o.flags.Client.User}
	hasPassword := strings.Contains(config.User, ":") || o.flags.passwordFile != "" || o.flags.passwordText != ""
	if !hasPassword && !c.IsTyped("user") { // a variable alone causes no prompt
		return "", "", nil
	}
	err = o.flags.readPassword(ctx, c, &config)
	delete(c.Typed, "password")
	if c.IsTyped("user") {
		name, _, _ := strings.Cut(config.User, ":")
		c.Typed["user"] = []string{name}
	} else if err != nil { // the variable may be meant for etcdctl alone
		c.Log.Warn("going on without the user of the environment", "error", err)
		return "", "", nil
	}
	return config.User, config.Password, err
}

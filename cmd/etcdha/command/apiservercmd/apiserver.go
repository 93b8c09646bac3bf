// Package apiservercmd implements the commands that show and change the --etcd-servers flag of this host's kube-apiserver.
package apiservercmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
)

// Command returns the "etcdha apiserver" command.
func Command() *cli.Command {
	return &cli.Command{
		Name:   "apiserver",
		Usage:  "keep each kube-apiserver's --etcd-servers in sync with the etcd members",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			apiserverShowCommand(), rewireCommand(), rollbackCommand(), kubeadmCommand(), followCommand(), installCommand(),
		},
	}
}

func fileFlag(file *string) cli.Flag {
	return &cli.StringFlag{
		Name:        "file",
		Destination: file,
		Usage:       "manifest, unit, environment file or kubeadm configuration `FILE` (default: found on this host)",
	}
}

// repeatApiserver returns the flags that make a suggested command use the same apiserver and etcd as the current command.
func repeatApiserver(c *cmdline.Call) string { return c.Repeat("file") + option.RepeatConnection(c) }

// findFile returns the absolute path of the file that configures the apiserver. Without --file, it searches this host.
func findFile(c *cmdline.Call, file string) (string, error) {
	if file != "" {
		return filepath.Abs(file)
	}

	names, err := etcdservers.Find(host.Root)
	switch {
	case err != nil:
		return "", fmt.Errorf("cannot find the apiserver's manifest or systemd unit: %w", err)
	case len(names) == 0:
		return "", fail.WithHint(fail.Usagef("no kube-apiserver was found on this host"), "%s", advice.Command(c.Name+" --file FILE"))
	case len(names) > 1:
		return "", fail.WithHint(fail.Usagef("found more than one file that configures kube-apiserver: %s", strings.Join(names, ", ")),
			"%s", advice.Command(c.Name+" --file FILE"))
	}
	return filepath.Abs(names[0])
}

// readFileWithArgs finds and reads the file that configures the apiserver. The file must contain the apiserver's command
// line, because the agent ("apiserver follow") needs that line to identify the apiserver's process.
func readFileWithArgs(c *cmdline.Call, file string) (name string, f *etcdservers.File, err error) {
	if name, err = findFile(c, file); err != nil {
		return "", nil, err
	}

	f, err = host.ReadServers(name)
	if err == nil && len(f.Args) == 0 {
		err = fail.WithHint(fail.Usagef("%s does not contain the kube-apiserver command line", name),
			"pass the apiserver's manifest or unit with --file")
	}
	return name, f, err
}

// openEtcd returns a client for the etcd cluster that an apiserver uses. The caller must close the client.
func openEtcd(config etcdclient.Config, f *etcdservers.File) *controlplane.Etcd {
	prefix, _ := f.Value("--etcd-prefix") // "" selects the default prefix
	return controlplane.Open(config, prefix, membership.ObserveOptions{Now: cmdline.Now, Sleep: cmdline.Sleep, LookupHost: host.LookupHost})
}

// siteOptions are the flags of commands that change an apiserver's configuration file.
type siteOptions struct {
	file           string
	timeout        time.Duration
	restartCommand string
	copies         string // the directory for copies of the old file
	kubeconfig     option.Kubeconfig
	etcd           option.Connection

	canBeOffline bool // hints may suggest --offline
}

// flags returns the command's own flags, followed by the flags for restarting the apiserver and connecting to etcd.
func (o *siteOptions) flags(own ...cli.Flag) []cli.Flag {
	return slices.Concat(own, o.restartFlags(), o.etcd.FlagsOfAPIServer())
}

func (o *siteOptions) restartFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{
			Name:        "wait",
			Aliases:     []string{"timeout"}, // installed units and pods have this name
			Destination: &o.timeout,
			Value:       apiserver.DefaultTimeout,
			Action:      cmdline.Positive("wait"),
			Usage:       "`TIME` to wait for the apiserver to become ready; after that, the old file is restored",
		},
		&cli.StringFlag{Name: "restart-command", Destination: &o.restartCommand, Action: cmdline.NotEmpty("restart-command"),
			Usage: "shell `COMMAND` that restarts the apiserver (default: systemctl for a unit; kubelet restarts a static pod by itself)"},
		&cli.StringFlag{Name: "copies", Destination: &o.copies, Value: apiserver.DefaultCopies, Action: cmdline.NotEmpty("copies"),
			Usage: "`DIR` in which to save a copy of each file before changing it"},
		o.kubeconfig.Flag("used to update the kubeadm-config ConfigMap"),
	}
}

// newSite returns the [apiserver.Site] that changes and restarts this host's apiserver.
func (o *siteOptions) newSite(ctx context.Context, c *cmdline.Call, f *etcdservers.File, etcd *controlplane.Etcd) (*apiserver.Site, error) {
	restart, err := o.restartFunc(c, f)
	if err != nil {
		return nil, err
	}
	copies, err := filepath.Abs(o.copies)
	if err != nil {
		return nil, err
	}

	s := &apiserver.Site{
		Host: apiserver.NewHost(), Prober: apiserver.NewProber(f),
		Dialer: apiserver.NewDialer(f, o.etcd.Client.CommandTimeout), Cluster: etcd,
		Own: apiserver.OwnAddress(f), Restart: restart,
		Copies: copies, Timeout: o.timeout,
		Who: cmdline.Operator(), Now: cmdline.Now, Sleep: cmdline.Sleep,
	}
	s.Others, err = controlplane.Others(ctx, f, s.Own, etcd.Registry)
	return s, err
}

// restartFunc returns the function that restarts the apiserver, or nil if no explicit restart is needed.
func (o *siteOptions) restartFunc(c *cmdline.Call, f *etcdservers.File) (func(context.Context) error, error) {
	command := string(f.Restart)
	switch {
	case len(f.Args) == 0 && f.Form != etcdservers.KubeadmConfig:
		return nil, fail.WithHint(fail.Usagef("%s does not contain the kube-apiserver command line", f.Path), "%s",
			o.orOffline("use --file to name the systemd unit that reads "+f.Path))
	case o.restartCommand != "":
		command = o.restartCommand
	case f.Form == etcdservers.StaticPod, f.Form == etcdservers.KubeadmConfig:
		return nil, nil
	case command == "":
		return nil, fail.WithHint(fail.Usagef("cannot determine from %s how to restart the apiserver", f.Path),
			"%s", o.orOffline("use --file to name the systemd unit that reads this file, or pass --restart-command"))
	}

	return func(ctx context.Context) error {
		if err := cmdline.RunShell(ctx, command, nil, c.Stderr); err != nil {
			return fmt.Errorf("restart by %q: %w", command, err)
		}
		return nil
	}, nil
}

// orOffline extends a hint with a suggestion to pass --offline, if the command has that flag.
func (o *siteOptions) orOffline(hint string) string {
	if o.canBeOffline {
		return hint + ". To change only the file, pass --offline"
	}
	return hint
}

package apiservercmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
)

// followOptions are the flags of the "apiserver follow" command.
type followOptions struct {
	listen         string
	period, settle time.Duration
	site           siteOptions
}

func followCommand() *cli.Command {
	o := new(followOptions)
	return &cli.Command{
		Name:      "follow",
		Usage:     "run an agent that keeps this host's apiserver in sync with the etcd members",
		UsageText: "etcdha apiserver follow",
		Description: `Run one agent on each control-plane node. When the members change, the agent waits for the
--settle time, then updates --etcd-servers. One apiserver restarts at a time. If a member
is about to be removed, the agent drops it from --etcd-servers at once, and records the new
list in etcd. Without quorum, the agent changes nothing. SIGTERM stops the agent.`,
		Flags:  o.site.flags(append(o.agentFlags(), fileFlag(&o.site.file))...),
		Action: cmdline.Action(follow, o),
	}
}

// agentFlags returns the flags that are specific to the agent.
func (o *followOptions) agentFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "listen", Destination: &o.listen, Value: apiserver.DefaultListen,
			Usage: "serve /healthz, /readyz and /metrics at `HOST:PORT` (HTTPS, with the apiserver's certificate) or unix:///PATH; " +
				"an empty value disables this"},
		&cli.DurationFlag{
			Name:        "interval",
			Aliases:     []string{"period"}, // installed units and pods have this name
			Destination: &o.period,
			Value:       apiserver.DefaultPeriod,
			Action:      cmdline.Positive("interval"),
			Usage:       "`TIME` between two checks",
		},
		&cli.DurationFlag{
			Name:        "settle",
			Destination: &o.settle,
			Value:       apiserver.DefaultSettle,
			Action:      cmdline.Positive("settle"),
			Usage:       "`TIME` for which a new server list must be stable before it is applied",
		},
	}
}

func follow(ctx context.Context, c *cmdline.Call, o *followOptions) error {
	agent, err := o.newAgent(c)
	if err != nil {
		return err
	}

	run, running := errgroup.WithContext(ctx)
	if o.listen != "" {
		l, err := agent.Listen(o.listen)
		if err != nil {
			return fmt.Errorf("--listen %s: %w", o.listen, err)
		}
		run.Go(func() error { return agent.Serve(running, l) })
	}
	run.Go(func() error { return agent.Run(running) })

	err = run.Wait()
	agent.Retire(ctx)
	return err
}

// newAgent returns the agent for this host's apiserver. It fails early if the agent could never work with the apiserver's file.
func (o *followOptions) newAgent(c *cmdline.Call) (*apiserver.Follower, error) {
	name, f, err := readFileWithArgs(c, o.site.file)
	if err != nil {
		return nil, err
	}
	if _, err := o.site.restartFunc(c, f); err != nil {
		return nil, err
	}

	hostname, err := os.Hostname()
	if err != nil {
		return nil, err
	}

	return apiserver.NewFollower(apiserver.FollowOptions{
		FS: host.Root, File: name, Host: hostname,
		Open: func(ctx context.Context, f *etcdservers.File) (*apiserver.Local, error) {
			return o.site.openLocal(ctx, c, f)
		},
		UpdateConfig: o.site.configUpdate(c, f),
		Period:       o.period, Settle: o.settle,
		Now: cmdline.Now, Sleep: cmdline.Sleep, Log: c.Log,
	}), nil
}

// openLocal connects to the etcd servers that are listed in the apiserver's file.
func (o *siteOptions) openLocal(ctx context.Context, c *cmdline.Call, f *etcdservers.File) (*apiserver.Local, error) {
	own, announced, err := controlplane.Addresses(f)
	if err != nil {
		return nil, err
	}
	copies, err := filepath.Abs(o.copies)
	if err != nil {
		return nil, err
	}

	config, err := o.etcd.ConfigOfAPIServer(ctx, c, f, controlplane.Servers(f, copies))
	if err != nil {
		return nil, err
	}
	etcd := openEtcd(config, f)

	return &apiserver.Local{
		Cluster: etcd, Registry: etcd.Registry, Dialer: apiserver.NewDialer(f, o.etcd.Client.CommandTimeout),
		Addresses: own, Announced: announced, Secure: apiserver.Secure(f),
		Left: func() (bool, error) {
			_, left, err := (&apiserver.Site{Copies: copies}).Interrupted(f)
			return left, err
		},
		Site:  func(ctx context.Context) (*apiserver.Site, error) { return o.newSite(ctx, c, f, etcd) },
		Close: etcd.Close,
	}, nil
}

// configUpdate returns a function that writes a server list to kubeadm's configuration in the cluster. The function
// logs each distinct warning only once.
func (o *siteOptions) configUpdate(c *cmdline.Call, f *etcdservers.File) func(context.Context, []string) error {
	logged := make(map[string]bool)
	report := func(what string, hint advice.Hint) {
		if hint.IsZero() {
			c.Log.Info(what)
		} else if !logged[what] {
			c.Log.Warn(what, "hint", hint)
		}
		logged[what] = true
	}

	return func(ctx context.Context, servers []string) error { return o.updateKubeadm(ctx, f, servers, report) }
}

// installOptions are the flags of the "apiserver install" command.
type installOptions struct {
	render, image string
	follow        followOptions
}

// Values of --render.
const (
	renderPod  = "static-pod"
	renderUnit = "systemd"
)

func installCommand() *cli.Command {
	o := new(installOptions)
	return &cli.Command{
		Name:      "install",
		Usage:     "print a static pod or a systemd unit that runs the agent on this host",
		UsageText: "etcdha apiserver install --render systemd > etcdha-follow.service",
		Description: `The output is based on the flags and files of the apiserver on this host. The command only
prints to stdout and installs nothing.`,
		// This command has no connection flags, because the agent uses the apiserver's etcd settings.
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{
				Name:        "render",
				Destination: &o.render,
				Action:      cmdline.OneOf("render", renderPod, renderUnit),
				Usage:       "`FORM` in which the agent runs: static-pod or systemd",
			},
			&cli.StringFlag{Name: "image", Destination: &o.image, Usage: "etcdha container `IMAGE` for the static pod"},
			fileFlag(&o.follow.site.file),
		}, o.follow.agentFlags(), o.follow.site.restartFlags()),
		Action: cmdline.Action(install, o),
	}
}

func install(_ context.Context, c *cmdline.Call, o *installOptions) error {
	if o.render == "" {
		return fail.WithHint(fail.Usagef("--render is missing: static-pod or systemd"),
			"use static-pod if kubelet runs the apiserver, and systemd otherwise")
	}

	agent, err := o.agent(c)
	if err != nil {
		return err
	}

	render := agent.Unit
	if o.render == renderPod {
		render = agent.StaticPod
	}
	rendered, err := render()
	if err == nil {
		_, err = console.DataWriter(c.Stdout).Write(rendered)
	}
	return err
}

// agent returns the description of the agent for this host. The flags of "apiserver install" are passed on to the agent.
func (o *installOptions) agent(c *cmdline.Call) (*apiserver.Agent, error) {
	site := &o.follow.site
	name, f, err := readFileWithArgs(c, site.file)
	if err != nil {
		return nil, err
	}

	a := &apiserver.Agent{FS: host.Root, File: f, Follow: name, Image: o.image, Listen: o.follow.listen}
	a.Copies, err = filepath.Abs(site.copies)
	if err != nil {
		return nil, err
	}

	if kubeconfig := site.kubeconfig.Find(); kubeconfig != "" && (site.kubeconfig != "" || o.render == renderPod) {
		// Name the kubeconfig explicitly if the user gave one, or if the agent runs in a pod. A pod needs the file mounted
		// as a volume, even if it is the default kubeconfig. An agent that runs under systemd finds the default kubeconfig
		// by itself.
		a.Kubeconfig, err = filepath.Abs(kubeconfig)
		if err != nil {
			return nil, err
		}
	}

	if c.IsSet("wait") {
		a.Timeout = site.timeout
	}
	if c.IsSet("interval") {
		a.Args = append(a.Args, "--interval="+o.follow.period.String())
	}
	if c.IsSet("settle") {
		a.Args = append(a.Args, "--settle="+o.follow.settle.String())
	}
	if site.restartCommand != "" {
		a.Args = append(a.Args, "--restart-command="+site.restartCommand)
	} else if _, err := site.restartFunc(c, f); err != nil {
		return nil, err
	}

	a.Binary, err = os.Executable()
	return a, err
}

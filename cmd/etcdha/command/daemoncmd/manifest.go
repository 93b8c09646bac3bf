package daemoncmd

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// manifestOptions are the flags of the commands that print Kubernetes objects.
type manifestOptions struct {
	config  string
	dbSize  string
	kind    string
	format  option.Format
	objects manifest.Options
}

func daemonManifestCommand() *cli.Command {
	o := new(manifestOptions)
	return &cli.Command{
		Name:      "manifest",
		Usage:     "print Kubernetes objects that run the daemon of a configuration",
		UsageText: "etcdha daemon manifest --config etcdha.yaml --image IMAGE | kubectl apply -f -",
		Description: `Nothing is installed, and nothing secret is printed: the file becomes a ConfigMap
as it is, and what it refers to is mounted from Secrets or from the node. The
commands that make the Secrets come first, on stderr and as a comment.
docs/kubernetes.md explains where files have to be, and the reasons for the settings.`,
		Flags: append(o.flags(),
			&cli.StringFlag{Name: "kind", Destination: &o.kind, Usage: "`DaemonSet` on the nodes of the control plane, or Deployment (default: DaemonSet if the file names something of the node)"},
			&cli.BoolFlag{Name: "service-monitor", Destination: &o.objects.ServiceMonitor, Usage: "also a Service, and a ServiceMonitor for the Prometheus operator"},
		),
		Action: cmdline.Action(printDaemon, o),
	}
}

// CronJobCommand returns etcdha cronjob.
func CronJobCommand() *cli.Command {
	return &cli.Command{
		Name:        "cronjob",
		Usage:       "run the jobs of a configuration as Kubernetes CronJobs",
		Action:      cmdline.Group,
		Subcommands: []*cli.Command{cronjobManifestCommand()},
	}
}

func cronjobManifestCommand() *cli.Command {
	o := new(manifestOptions)
	return &cli.Command{
		Name:      "manifest",
		Usage:     "print a CronJob for each job of each cluster",
		UsageText: "etcdha cronjob manifest --config etcdha.yaml --image IMAGE | kubectl apply -f -",
		Description: `Each CronJob runs "etcdha daemon --once JOB --cluster NAME" at the times of its schedule.
The jobs defrag and health need a daemon, and so do jitter and emergency backups when
quorum is lost. The command installs nothing and prints no secrets: the pods mount
the files of the configuration from Secrets or from the node.
docs/kubernetes.md explains where files have to be, and the reasons for the settings.`,
		Flags:  o.flags(),
		Action: cmdline.Action(printCronJobs, o),
	}
}

func (o *manifestOptions) flags() []cli.Flag {
	format := o.format.FlagOf("`FORM` of the output: yaml, json", option.YAML, option.JSON)
	format.EnvVars = nil // for people, ETCDHA_WRITE_OUT may select a table
	return []cli.Flag{
		configFlag(&o.config),
		&cli.StringFlag{Name: "image", Destination: &o.objects.Image, Usage: "container `IMAGE` with etcdha as its entry point; deploy/Dockerfile builds one"},
		&cli.StringFlag{Name: "namespace", Aliases: []string{"n"}, Destination: &o.objects.Namespace, Value: manifest.DefaultNamespace, Usage: "`NAMESPACE` of the objects"},
		&cli.StringFlag{Name: "name", Destination: &o.objects.Name, Value: manifest.DefaultName, Usage: "`NAME` of the objects"},
		&cli.StringFlag{Name: "db-size", Destination: &o.dbSize, Value: humanize.IBytes(manifest.DefaultDBSize), Usage: "`SIZE` of the largest db to expect, usually its quota; it determines the memory limit"},
		format,
	}
}

func printDaemon(_ context.Context, c *cmdline.Call, o *manifestOptions) error {
	return printObjects(c, o, manifest.Daemon)
}

func printCronJobs(_ context.Context, c *cmdline.Call, o *manifestOptions) error {
	return printObjects(c, o, manifest.CronJobs)
}

// printObjects renders the objects for the configuration. It does not read the values of secrets.
func printObjects(c *cmdline.Call, o *manifestOptions, render func(*config.File, []byte, manifest.Options) (*manifest.Manifest, error)) error {
	var err error
	o.objects.Kind = manifest.Kind(o.kind)
	if o.objects.DBSize, err = parseSize("db-size", o.dbSize); err != nil {
		return err
	}
	file, text, err := readWithoutSecrets(o.config)
	if err != nil {
		return err
	}
	daemon.WarnOfSchedules(c.Log, file)
	m, err := render(file, text, o.objects)
	if err != nil {
		return err
	}
	data, err := m.YAML()
	if o.format == option.JSON {
		data, err = m.JSON()
	}
	if err != nil {
		return err
	}
	for _, command := range m.Prepare() {
		fmt.Fprintln(c.Stderr, command)
	}
	_, err = console.DataWriter(c.Stdout).Write(data)
	return err
}

// parseSize returns the bytes of a size such as 8GiB, or 0 for "".
func parseSize(flag, size string) (int64, error) {
	if size == "" {
		return 0, nil
	}
	n, err := humanize.ParseBytes(size)
	if err != nil || n == 0 || n > 1<<50 {
		return 0, fail.WithHint(fail.Usagef("--%s %q is not a size", flag, size), "for example 8GiB")
	}
	return int64(n), nil
}

func readWithoutSecrets(path string) (*config.File, []byte, error) {
	path, err := findConfig(path)
	if err != nil {
		return nil, nil, err
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, nil, fail.As(fail.ErrUsage, err)
	}
	file, err := config.Read(path, config.WithoutSecrets())
	return file, text, fail.As(fail.ErrUsage, daemon.Titled(err))
}

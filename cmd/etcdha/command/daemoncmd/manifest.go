package daemoncmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// manifestOptions are the flags of the commands that print Kubernetes objects.
type manifestOptions struct {
	config  string
	dbSize  string
	kind    string
	format  option.Format
	objects manifest.Options
	kubeadm kubeadmOptions

	tolerations cli.StringSlice
}

func daemonManifestCommand() *cli.Command {
	o := new(manifestOptions)
	return &cli.Command{
		Name:      "manifest",
		Usage:     "print Kubernetes manifests that run the daemon",
		UsageText: "etcdha daemon manifest --config etcdha.yaml --image IMAGE | kubectl apply -f -",
		Description: `The command installs nothing and prints no secrets. The configuration becomes a ConfigMap.
The files that it refers to are mounted from Secrets or from the node. The commands that
create the Secrets are printed first, on stderr and as a comment. docs/kubernetes.md
explains where files have to be.`,
		Flags: append(o.flags(),
			&cli.StringFlag{
				Name:        "kind",
				Destination: &o.kind,
				Usage: "`KIND` of workload: DaemonSet (on the control-plane nodes) or Deployment " +
					"(default: DaemonSet if the configuration uses the node's files or its local etcd member)",
			},
			&cli.BoolFlag{
				Name:        "service-monitor",
				Destination: &o.objects.ServiceMonitor,
				Usage:       "also print a Service and a ServiceMonitor for the Prometheus operator",
			},
		),
		Action: cmdline.Action(printDaemon, o),
	}
}

// CronJobCommand returns etcdha cronjob.
func CronJobCommand() *cli.Command {
	return &cli.Command{
		Name:        "cronjob",
		Usage:       "run the configured jobs as Kubernetes CronJobs",
		Action:      cmdline.Group,
		Subcommands: []*cli.Command{cronjobManifestCommand()},
	}
}

func cronjobManifestCommand() *cli.Command {
	o := new(manifestOptions)
	return &cli.Command{
		Name:  "manifest",
		Usage: "print a CronJob for each job of each cluster",
		UsageText: `etcdha cronjob manifest --store s3://backups/etcd --schedule '0 * * * *' \
  --recipients-file etcdha-key.pub --image IMAGE | kubectl apply -f -
etcdha cronjob manifest --pvc etcd-backups --schedule @daily --image IMAGE
etcdha cronjob manifest --config etcdha.yaml --image IMAGE`,
		Description: `With --schedule, the CronJob backs up the etcd that this control-plane node uses.
On any other host, the command assumes the stacked etcd of a kubeadm cluster.
--encrypt-to and --recipients-file encrypt the backups, which a bucket requires.
They then include the cluster's CAs and keys. The --keep flags add a daily
CronJob that removes old backups. --time-zone applies both to the schedules and
to the --keep flags.

The pods read AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and similar
variables from the Secret etcdha-store, if it exists.

With --config, the jobs of the file become CronJobs. The command lists the jobs
and settings in the file that work only with a daemon.

The command installs nothing and prints no secrets. See docs/kubernetes.md.`,
		Flags:  slices.Concat(o.flags(), o.finishedJobFlags(), o.kubeadm.flags()),
		Action: cmdline.Action(printCronJobs, o),
	}
}

func (o *manifestOptions) flags() []cli.Flag {
	format := o.format.FlagOf("`FORM` of the output: yaml, json", option.YAML, option.JSON)
	// Ignore ETCDHA_WRITE_OUT, which may select a table for other commands.
	format.EnvVars = nil
	return []cli.Flag{
		configFlag(&o.config),
		&cli.StringFlag{
			Name:        "image",
			Destination: &o.objects.Image,
			Usage:       "container `IMAGE` with etcdha as its entry point; deploy/Dockerfile builds one",
		},
		&cli.StringFlag{
			Name:        "namespace",
			Aliases:     []string{"n"},
			Destination: &o.objects.Namespace,
			Value:       manifest.DefaultNamespace,
			Usage:       "`NAMESPACE` of the objects",
		},
		&cli.StringFlag{Name: "name", Destination: &o.objects.Name, Value: manifest.DefaultName, Usage: "`NAME` of the objects"},
		&cli.StringFlag{
			Name:        "db-size",
			Destination: &o.dbSize,
			Value:       humanize.IBytes(manifest.DefaultDBSize),
			Usage:       "`SIZE` of the largest db to expect, usually its quota; it determines the memory limit",
		},
		&cli.StringFlag{
			Name:        "credentials-secret",
			Destination: &o.objects.CredentialsSecret,
			Action:      cmdline.NotEmpty("credentials-secret"),
			Usage:       "`NAME` of a Secret with the store's environment variables, such as AWS_ACCESS_KEY_ID",
		},
		&cli.StringFlag{
			Name:        "pvc",
			Destination: &o.objects.Claim,
			Action:      cmdline.NotEmpty("pvc"),
			Usage:       "`NAME` of a PersistentVolumeClaim that holds the backups",
		},
		&cli.StringFlag{
			Name:        "nfs",
			Destination: &o.objects.NFS,
			Action:      cmdline.NotEmpty("nfs"),
			Usage:       "NFS export that holds the backups, as `SERVER:/PATH`",
		},
		&cli.StringSliceFlag{
			Name:        "toleration",
			Destination: &o.tolerations,
			Usage:       "`TAINT` that the pods also tolerate, as KEY[=VALUE][:EFFECT]; may be repeated",
		},
		&cli.BoolFlag{
			Name:        "openshift",
			Destination: &o.objects.OpenShift,
			Usage:       "let OpenShift choose the user and the groups of the pods",
		},
		format,
	}
}

// finishedJobFlags returns the flags for cleaning up finished Jobs. An option stays nil unless its flag is given, so
// that the chart's default applies.
func (o *manifestOptions) finishedJobFlags() []cli.Flag {
	setting := func(option **int) func(*cli.Context, int) error {
		return func(_ *cli.Context, n int) error {
			*option = &n
			return nil
		}
	}

	return []cli.Flag{
		&cli.IntFlag{
			Name:        "ttl-seconds-after-finished",
			Action:      setting(&o.objects.TTLSecondsAfterFinished),
			DefaultText: "86400",
			Usage:       "`SECONDS` after which Kubernetes deletes a finished Job and its log",
		},
		&cli.IntFlag{
			Name:        "failed-jobs-history-limit",
			Action:      setting(&o.objects.FailedJobsHistoryLimit),
			DefaultText: "3",
			Usage:       "`NUMBER` of failed Jobs that each CronJob keeps until then",
		},
	}
}

func printDaemon(_ context.Context, c *cmdline.Call, o *manifestOptions) error {
	return printObjects(c, o, o.readFile, manifest.Daemon)
}

func printCronJobs(ctx context.Context, c *cmdline.Call, o *manifestOptions) error {
	// Ignore the configuration file only if a flag that replaces it is on the command line. An environment variable such
	// as ETCDHA_STORE does not count, because it may be set for other commands.
	typed := slices.IndexFunc(o.kubeadm.names, func(flag string) bool { return c.IsTyped(flag) })
	switch hasFile := o.config != "" || option.HasDefaultConfig(); {
	case typed < 0 && hasFile:
		return printObjects(c, o, o.readFile, manifest.CronJobs)
	case typed < 0:
		return fail.WithHint(fail.Usagef("no configuration given"),
			"pass --config FILE; on a kubeadm cluster, you can instead pass --store URL --schedule '0 * * * *'")
	case c.IsTyped("config"):
		return fail.WithHint(fail.Usagef("--%s cannot be used with --config", o.kubeadm.names[typed]),
			"move the setting to the configuration file, or remove --config")
	}

	readFlags := func(c *cmdline.Call) (input, error) { return o.readFlags(ctx, c) }
	return printObjects(c, o, readFlags, manifest.CronJobs)
}

// input is a configuration to render.
type input struct {
	file     *config.File
	text     []byte
	warnings []string
}

func (o *manifestOptions) readFile(*cmdline.Call) (input, error) {
	file, text, err := readWithoutSecrets(o.config)
	if err == nil {
		err = checkPlain(file)
	}
	in := input{file: file, text: text}
	if err == nil && file.Path == option.DefaultConfig {
		in.warnings = []string{"# These objects replace the systemd service that uses " + file.Path + ". Once they work, run on each node:",
			"#   systemctl disable --now etcdha"}
		if content, _ := textfile.Read(systemd.EnvironmentFile); len(textfile.Entries(content)) > 0 {
			in.warnings = append(in.warnings, "# The pods do not get the variables in "+systemd.EnvironmentFile+".",
				"# If they need them, put them into a Secret, and add --credentials-secret NAME.")
		}
	}
	return in, err
}

// readFlags builds the configuration from flags. For a bucket, it also selects the default credentials Secret. That
// Secret is optional, because the nodes may have a cloud IAM role.
func (o *manifestOptions) readFlags(ctx context.Context, c *cmdline.Call) (input, error) {
	etcd, err := findNodeEtcd(ctx, c)
	if err != nil {
		return input{}, err
	}

	hasVolume := o.objects.Claim != "" || o.objects.NFS != ""
	file, text, err := o.kubeadm.config(c, etcd, hasVolume)
	if err == nil {
		err = o.kubeadm.checkNotConfigured(o.config, hasVolume)
	}
	if err == nil {
		err = option.AdviseEncryption(c, checkPlain(file))
	}
	if err != nil {
		return input{}, err
	}

	hasBucket := slices.ContainsFunc(file.Stores, func(s config.Store) bool { return !s.IsDirectory() })
	if hasBucket && o.objects.CredentialsSecret == "" {
		o.objects.CredentialsSecret = cmp.Or(o.objects.Name, manifest.DefaultName) + "-store"
		o.objects.CredentialsOptional = true
	}
	return input{file, text, slices.Concat(etcd.notes, o.kubeadm.warnings(file))}, nil
}

// checkPlain refuses a configuration whose pods could not save to one of their buckets.
func checkPlain(f *config.File) error {
	for _, cluster := range f.Clusters {
		if refused := daemon.PlainBuckets(cluster); len(refused) > 0 {
			return fmt.Errorf("cluster %s: %w", cluster.Name, refused[0])
		}
	}
	return nil
}

type renderer func(*config.File, []byte, manifest.Options) (*manifest.Manifest, error)

// printObjects renders the objects for a configuration. It does not read the values of secrets.
func printObjects(c *cmdline.Call, o *manifestOptions, read func(*cmdline.Call) (input, error), render renderer) error {
	var err error
	o.objects.Kind = manifest.Kind(o.kind)
	o.objects.Tolerations = o.tolerations.Value()
	o.objects.FoundFiles = foundFiles()
	o.objects.DBSize, err = parseSize("db-size", o.dbSize)
	if err != nil {
		return err
	}

	in, err := read(c)
	if err != nil {
		return err
	}
	daemon.WarnOfSchedules(c.Log, in.file)

	m, err := render(in.file, in.text, o.objects)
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

	hasCommands := slices.ContainsFunc(m.Prepare(), func(line string) bool { return !strings.HasPrefix(line, "#") })
	if dir := filepath.Dir(in.file.Path); hasCommands && dir != "." {
		fmt.Fprintf(c.Stderr, "# To create the Secrets, run these commands in the directory %s:\n", dir)
	}
	for _, line := range slices.Concat(m.Prepare(), in.warnings, m.Recovery()) {
		fmt.Fprintln(c.Stderr, line)
	}

	_, err = console.DataWriter(c.Stdout).Write(data)
	return err
}

// foundFiles returns the paths for which each preset stands on this host, with the targets of symlinks. On a control-plane node,
// they show the files outside the usual directories, such as the configuration for encryption at rest.
func foundFiles() map[string][]string {
	found := make(map[string][]string)
	for _, preset := range append(installer.Words(), kubeadm.Word) {
		names, _, _ := host.KeptFiles([]string{preset}) // this host need not be a node
		for _, name := range names {
			if target, err := filepath.EvalSymlinks(name); err == nil {
				found[preset] = append(found[preset], name, target)
			}
		}
	}
	return found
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

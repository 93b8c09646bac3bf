package daemoncmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// kubeadmOptions are the flags that replace the configuration file for the etcd of a control plane.
type kubeadmOptions struct {
	schedule string
	store    option.Store
	seal     option.Seal
	keep     option.Keep
	files    cli.StringSlice

	names []string // names of the flags above
}

func (o *kubeadmOptions) flags() []cli.Flag {
	flags := slices.Concat(
		[]cli.Flag{&cli.StringFlag{
			Name:        "schedule",
			Destination: &o.schedule,
			Usage:       "cron `SCHEDULE` for the backups, such as '0 * * * *'",
		}},
		o.store.PlaceFlags("`URL` or directory for the backups; may be repeated"),
		option.WithoutSettings(o.seal.KeyFlags()),
		[]cli.Flag{option.WithFilesFlag(&o.files)},
		o.keep.Flags(),
	)

	// Omit the flags that cannot work with these CronJobs. --sign-key would put a signing key into a ConfigMap.
	// --keep-moments needs a change log, and --keep-lineages needs backups that were verified again after they were saved.
	// The CronJobs neither write a change log nor verify old backups.
	unusable := []string{"sign-key", "keep-moments", "keep-lineages"}
	flags = slices.DeleteFunc(flags, func(f cli.Flag) bool { return slices.Contains(unusable, f.Names()[0]) })

	for _, f := range flags {
		o.names = append(o.names, f.Names()[0])
	}
	return flags
}

// volumePath is where pods mount a volume unless --store names a directory.
const volumePath = "/var/backups/etcd"

// config returns the configuration that the flags describe, and its text.
func (o *kubeadmOptions) config(c *cmdline.Call, etcd nodeEtcd, hasVolume bool) (*config.File, []byte, error) {
	if hasVolume && !c.IsTyped("store") {
		o.store.URLs = *cli.NewStringSlice(volumePath)
	}
	if err := o.store.CheckGiven(); err != nil {
		return nil, nil, err
	}
	if slices.Contains([]string{"", "off", "false"}, o.schedule) {
		return nil, nil, fail.WithHint(fail.Usagef("a backup schedule is required"), "for hourly backups, give --schedule '0 * * * *'")
	}
	if variable := cmdline.Env("sign-key")[0]; os.Getenv(variable) != "" {
		return nil, nil, fail.WithHint(fail.Usagef(
			"%s is set, but the CronJob would not use that key: a CronJob gets its signing key only from a configuration file", variable),
			"use --config with a file that sets signKeyFile, or unset %s for unsigned backups", variable)
	}

	d := new(draft)
	d.add(origin{}, "stores:")
	var names []string
	for i, url := range o.store.URLs.Value() {
		name := "main"
		if i > 0 {
			name = fmt.Sprint("copy-", i)
		}
		names = append(names, name)

		forPods, err := o.store.URLForPods(url)
		if err != nil {
			return nil, nil, fmt.Errorf("--store: %w", err)
		}
		d.add(origin{flag: "--store"}, "  "+name+": {url: "+config.Quote(forPods)+"}")
	}

	d.add(origin{flag: "--cluster"}, "clusters:\n- name: "+config.Quote(o.store.Cluster))
	d.add(origin{"the etcd settings of this node", "write a configuration file, and pass it with --config"}, etcd.yaml())
	d.add(origin{flag: "--store"}, "  stores: ["+strings.Join(names, ", ")+"]")
	if err := o.addEncryption(d, etcd); err != nil {
		return nil, nil, err
	}

	o.addJobs(c, d)
	return d.read()
}

// addEncryption adds the files to back up and the recipients to the configuration. Recipient files are inlined, because
// public keys need no Secret.
func (o *kubeadmOptions) addEncryption(d *draft, etcd nodeEtcd) error {
	const hint = "give a public key: the output of age-keygen -y, or an ssh public key"

	named := o.files.Value()
	hasChosen := slices.Contains(named, kubeadm.Word) || slices.Contains(named, installer.NoPreset)
	if etcd.namesKubeadm && o.seal.Encrypts() && !hasChosen {
		named = append([]string{kubeadm.Word}, named...)
	}

	var files []string
	for _, name := range named {
		files = append(files, config.Quote(name))
	}
	if len(files) > 0 {
		d.add(origin{"--with-files", "add --encrypt-to RECIPIENT"}, "  files: ["+strings.Join(files, ", ")+"]")
	} else if o.seal.Encrypts() {
		d.add(origin{}, "  files: []  # beside the node's CAs and keys, which [none] would leave out")
	}

	switch {
	case o.seal.Encrypts():
		d.add(origin{}, "  encryption:\n    recipients:")
	case o.seal.AllowsPlain():
		d.add(origin{}, "  encryption:\n    recipients: ["+seal.NoRecipients+"]")
	}
	for _, recipient := range o.seal.PublicKeys() {
		d.add(origin{"--encrypt-to", hint}, "    - "+config.Quote(recipient))
	}
	for _, name := range o.seal.RecipientFiles.Value() {
		recipients, err := readRecipients(name)
		if err != nil {
			return fail.WithHint(fail.Usagef("--recipients-file: %w", err), "give a file with one public key on each line")
		}
		for _, recipient := range recipients {
			d.add(origin{"--recipients-file", hint}, "    - "+config.Quote(recipient))
		}
	}
	return nil
}

// checkNotConfigured refuses a store that this host's configuration file also uses. The CronJob would write to it
// without that file's encryption, signatures and locks. The file is optional, so a failure to read it is ignored.
func (o *kubeadmOptions) checkNotConfigured(configPath string, hasVolume bool) error {
	var stores []config.Store
	file, _, err := readWithoutSecrets(configPath)
	if err == nil {
		stores = file.Stores
	}

	for _, store := range stores {
		isReplacedByVolume := hasVolume && store.IsDirectory()
		if !isReplacedByVolume && o.store.MayName(store) {
			return fail.WithHint(fail.Usagef(
				"%s configures this store. A CronJob made from flags would write to the same store without the settings in that file", file.Path),
				"to use the settings in that file, such as encryption and locks, run: %s\n"+
					"to make the CronJob from flags anyway, give it a different store: another bucket, prefix or directory",
				advice.Command("etcdha cronjob manifest --image IMAGE"))
		}
	}
	return nil
}

func readRecipients(name string) ([]string, error) {
	content, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}

	recipients := textfile.Entries(content)
	if len(recipients) == 0 {
		return nil, fmt.Errorf("%s has no recipients", name)
	}
	return recipients, nil
}

// addJobs adds the snapshot job. If a --keep flag is given, it also adds a daily prune job.
func (o *kubeadmOptions) addJobs(c *cmdline.Call, d *draft) {
	zone := "    timeZone: " + config.Quote(o.keep.Zone)
	d.add(origin{flag: "--time-zone"}, "  jobs:\n"+zone)
	d.add(origin{flag: "--schedule"}, "    snapshot: {schedule: "+config.Quote(o.schedule)+"}")

	p := o.keep.Policy
	rules := map[string]any{
		"last": p.Last, "hourly": p.Hourly, "daily": p.Daily, "weekly": p.Weekly, "monthly": p.Monthly, "yearly": p.Yearly,
		"within": config.Quote(o.keep.Within),
	}
	typed := slices.DeleteFunc(slices.Clone(o.names), func(flag string) bool { return !strings.HasPrefix(flag, "keep-") || !c.IsTyped(flag) })
	if len(typed) == 0 {
		return
	}

	d.add(origin{"--" + typed[0], "for example --keep-last 3 --keep-daily 14"}, `    prune: {schedule: "30 5 * * *"}`)
	d.add(origin{flag: "--time-zone"}, "  keep:\n"+zone)
	for _, flag := range typed {
		key := strings.TrimPrefix(flag, "keep-")
		d.add(origin{flag: "--" + flag}, fmt.Sprintf("    %s: %v", key, rules[key]))
	}
}

// warnings returns shell comments about what the user still has to set up, such as encryption or retention.
func (o *kubeadmOptions) warnings(f *config.File) (lines []string) {
	for _, url := range o.store.URLs.Value() {
		if endpoint := o.store.EndpointOfProfile(url); endpoint != "" {
			lines = append(lines, "# The pods send the backups to "+endpoint+", the endpoint in your AWS profile.",
				"# For another server, pass --s3-endpoint, or select another profile.")
		}
	}
	for _, store := range f.Stores {
		if filepath.IsAbs(store.CAFile()) {
			lines = append(lines, "# Each control-plane node needs the CA file "+store.CAFile()+".")
		}
	}
	if variable, flag := o.store.CAIgnoredByPods(); variable != "" {
		lines = append(lines, "# The pods do not use "+variable+" from this shell.",
			"# If the store needs that CA, copy the file to each control-plane node, and add --"+flag+" FILE.")
	}

	if !o.seal.IsChosen() { // the stores are directories
		lines = append(lines, "# The backups are not encrypted. Add --encrypt-to RECIPIENT.")
	}
	if f.Clusters[0].Keep.Check() != nil {
		lines = append(lines, "# Old backups will never be removed. Add a rule such as --keep-daily 14.")
	} else if option.HasDefaultConfig() {
		lines = append(lines, "# The prune CronJob fails while an etcdha daemon is active in this cluster.")
	}
	return lines
}

// A draft is a configuration generated from flags. It records which flag produced each line, so that a validation error
// can name the flag.
type draft struct {
	text    []byte
	origins []origin // one entry per line of text
}

type origin struct {
	flag string
	hint string // replaces the parser's hint, which refers to YAML keys
}

func (d *draft) add(from origin, lines string) {
	for line := range strings.Lines(lines + "\n") {
		d.text = append(d.text, line...)
		d.origins = append(d.origins, from)
	}
}

func (d *draft) read() (*config.File, []byte, error) {
	options := config.WithoutSecrets()
	options.ReadConfig = func(string) ([]byte, error) { return d.text, nil }
	file, err := config.Read("config.yaml", options)

	all, isInvalid := errors.AsType[config.Errors](err)
	if !isInvalid || all[0].Line == 0 {
		return file, d.text, err
	}

	// Report the last of the errors. An invalid retention rule causes two errors. The first is about the prune job, which
	// comes earlier in the generated file, and is less useful.
	last := all[len(all)-1]
	from := d.origins[last.Line-1]
	_, problem, _ := strings.Cut(last.What, ": ") // strip the YAML key
	return nil, nil, fail.WithHint(fail.Usagef("%s: %s", from.flag, cmp.Or(problem, last.What)), "%s", cmp.Or(from.hint, last.Fix))
}

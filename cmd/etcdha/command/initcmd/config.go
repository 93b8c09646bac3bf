package initcmd

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

//go:embed config.yaml.tmpl
var configTemplate string

// settings is the data for the configuration template. File paths are relative to the configuration file.
type settings struct {
	live snapshot.EtcdConfig // how this command connects to etcd

	Name, Local string
	DataDir     string // the local member's data directory, or "" for the default
	Etcd        etcdclient.Config
	Plain       bool // without TLS
	Password    string
	Kubernetes  bool   // this host belongs to a control plane
	Files       string // comma-separated entries for the setting "files"
	Audit       bool

	URL            string
	Remote, Locked bool
	Secrets        map[string]string // paths of the store's credential files, by setting name
	secretPrefix   string            // keeps the names of these files apart from those of other stores

	NodeKey, NodeRecipient, RecoveryRecipient string
	SignKey, VerifyKey                        string
	Webhook, Template, Ping                   string
	ForChart                                  bool

	KeepAllBefore string // the time for keepAllBefore, or "" if the store has no earlier backups

	contents map[string]string // contents of the secret files, by path

	hasChanges bool // the store has captured changes of the cluster

	hadKeys  bool // the cluster has encrypted backups
	isSigned bool // the signatures of these backups were verified

	catalogs []*snapshot.Catalog // the stores whose existing backups init signs

	// kept is the daemon's configuration and secrets as found in a backup, or nil if no backup contains them.
	kept *kept
}

const secretsDir = installation.SecretsDir

// addSecret records a secret to be written later, and returns the path of its file.
func (set *settings) addSecret(name, value string) string {
	file := filepath.Join(secretsDir, name)
	set.contents[file] = value + "\n"
	return file
}

// createConfig creates the configuration and its keys. It writes nothing until etcd and the store have answered.
func (s *setup) createConfig(ctx context.Context) error {
	set := &settings{
		Name:      s.store.Cluster,
		Template:  s.template,
		ForChart:  s.print == printValues,
		NodeKey:   filepath.Join(secretsDir, "node-key"),
		SignKey:   filepath.Join(secretsDir, "sign-key"),
		VerifyKey: filepath.Join(secretsDir, "verify-key"),
		Secrets:   map[string]string{},
		contents:  map[string]string{},
	}
	for _, step := range []func(context.Context, *settings) error{s.askStore, s.findEtcd, s.checkStore, s.askAlerts} {
		if err := step(ctx, set); err != nil {
			return err
		}
	}

	recovery, recoveryErr := loadKey(s.recoveryKey)
	node, nodeErr := loadNodeKey(filepath.Join(filepath.Dir(s.config), set.NodeKey), recovery)
	ownerErr := s.checkKeyOwner()
	if err := cmp.Or(nodeErr, recoveryErr, ownerErr); err != nil {
		return err
	}

	set.NodeRecipient = node.recipient
	set.RecoveryRecipient = recovery.recipient
	content, err := set.render(s.config)
	if err != nil {
		return err
	}

	if set.kept != nil {
		return s.restoreConfig(set, content)
	}
	return s.writeNew(ctx, set, content, node, recovery)
}

func (s *setup) writeNew(ctx context.Context, set *settings, content string, node, recovery key) error {
	if set.hadKeys {
		s.printNotKept(set)
	}
	if set.KeepAllBefore != "" {
		s.ok("retention", "prune keeps all earlier backups and changes until you delete keepAllBefore from %s", s.config)
	}
	if set.hasChanges {
		s.warn("retention", "changes can be deleted only from the oldest one onward, so the store grows until you delete keepAllBefore")
	}
	if s.DryRun {
		_, err := fmt.Fprintf(console.Verbatim(s.out), "\n%s\n", content)
		return err
	}

	earlier, err := s.store.Signers(recovery.verifyKeys)
	if err != nil {
		return err
	}

	dir := filepath.Dir(s.config)
	verifyKeys, err := s.beginSigning(ctx, signing{filepath.Join(dir, set.SignKey), filepath.Join(dir, set.VerifyKey), earlier, set.catalogs})
	if errors.Is(err, fs.ErrPermission) {
		return fail.WithHint(err, "run this command as root, or pass --config FILE")
	}
	if err != nil {
		return err
	}
	if !s.hasKeyFile() { // completeRecoveryKey adds the keys to an existing file
		recovery.content += seal.VerifyKeyLines(verifyKeys)
	}

	files := []file{recovery.file, node.file}
	for name, secret := range set.contents {
		files = append(files, file{filepath.Join(dir, name), secret})
	}
	if err := s.write(files, content); err != nil {
		return fail.WithHint(err, "run this command as root, or pass --config FILE")
	}

	s.ok("keys", "the node key %s stays here for rehearsals; the recovery key %s must be moved off this host", node.name, recovery.name)
	s.ok("configuration", "%s", s.config)
	return nil
}

// write creates the secret files and the configuration. The configuration comes last, so that it never refers to a missing file.
func (s *setup) write(files []file, content string) error {
	for _, f := range files {
		if err := f.create(secretMode); err != nil {
			return err
		}
	}

	if own, _ := option.HasOwnConfig(s.config); !own {
		if err := os.Rename(s.config, s.config+".packaged"); err == nil {
			s.ok("package", "the unedited default configuration was renamed to %s.packaged", s.config)
		}
	}
	return file{s.config, content}.create(secretMode)
}

// askStore prompts for the store if no flag names one and a terminal is available.
func (s *setup) askStore(ctx context.Context, _ *settings) error {
	if len(s.store.URLs.Value()) == 0 && console.CanAsk() {
		url, err := console.Ask(ctx, "Store for the backups, such as s3://bucket/etcd or /var/backups/etcd: ")
		if err != nil {
			return err
		}
		if err := cmdline.RefuseEmpty("store", url); err != nil {
			return err
		}
		if err := s.store.URLs.Set(strings.TrimSpace(url)); err != nil {
			return err
		}
	}

	_, err := s.store.KeepOne(s.Call)
	return err
}

// askAlerts prompts for the webhook URL and the ping URL, unless a flag or a backup provides them.
func (s *setup) askAlerts(ctx context.Context, set *settings) error {
	// Do not prompt if --webhook is given, because init must then be able to run unattended.
	mayAsk := s.webhook == "" && set.kept == nil && console.CanAsk()
	for _, q := range []struct {
		url, file      *string
		name, question string
	}{
		{&s.webhook, &set.Webhook, "webhook", "Webhook URL for failure notifications (optional): "},
		{&s.pingURL, &set.Ping, "ping", "URL of a dead man's switch that expects an hourly ping (optional): "},
	} {
		if *q.url == "" && mayAsk {
			url, err := console.Ask(ctx, q.question)
			if err != nil {
				return err
			}
			*q.url = strings.TrimSpace(url)
		}
		if *q.url != "" {
			*q.file = set.addSecret(q.name, *q.url)
		}
	}
	return nil
}

func (s *setup) findEtcd(ctx context.Context, set *settings) error {
	etcd, err := s.etcd.Config(ctx, s.Call)
	if err != nil {
		return err
	}
	cluster, err := snapshot.Connect(ctx, etcd, s.Log)
	if err != nil {
		return err
	}
	defer cluster.Close()

	silent := cluster.Discover(ctx)
	members := len(cluster.Members) + len(silent)

	set.live = etcd
	set.setConnection(etcd)
	s.chooseLocal(ctx, set, cluster)

	own := etcdflags.OfHost("/")
	isMoved := own.DataDir() != datadir.Default && !own.IsManaged()
	if isMoved && s.wantsService() && own.Owner().Cluster == cluster.ID {
		set.DataDir = own.DataDir()
	}

	set.Kubernetes = host.FindAPIServer() != nil || own.Installer != nil
	presets, paths := findFiles(ctx, cluster)
	set.Files = strings.Join(append(presets, paths...), ", ")
	set.Audit = len(presets) > 0 && members >= provision.AuditedNodes

	s.ok("etcd", "%s, through %s", english.Plural(members, "member", ""), strings.Join(set.Etcd.Endpoints, ", "))
	s.warnOfV2Keys(cluster)
	return nil
}

// warnOfV2Keys warns if a member on this host has keys of the v2 API. Only etcd 3.5 is checked, because 3.6 does not
// start with such keys.
func (s *setup) warnOfV2Keys(cluster *snapshot.Cluster) {
	if !slices.ContainsFunc(cluster.Members, func(m *snapshot.Member) bool { return strings.HasPrefix(m.Status.Version, "3.5.") }) {
		return
	}
	if found, _ := datadir.RunningHasV2Keys(cluster.ID); found {
		console.PrintCheck(s.out, snapshot.Check{Name: "v2 keys", Verdict: snapshot.NotComparable,
			Detail: "etcd contains v2 API keys, which backups do not include; migrate the programs that use them to the v3 API"})
	}
}

// setConnection stores etcd's connection settings as the configuration needs them: with URL schemes and absolute paths.
func (set *settings) setConnection(etcd etcdclient.Config) {
	for i, endpoint := range etcd.Endpoints {
		etcd.Endpoints[i] = etcd.URL(endpoint)
	}
	for _, name := range []*string{&etcd.CACert, &etcd.Cert, &etcd.Key} {
		if abs, err := filepath.Abs(*name); err == nil && *name != "" {
			*name = abs
		}
	}

	if etcd.User != "" {
		set.Password = set.addSecret("password", etcd.Password)
	}
	set.Etcd = etcd
	set.Plain = slices.ContainsFunc(etcd.Endpoints, host.IsNotHTTPS)
}

// render returns the text of the configuration, after validating it with the daemon's parser.
func (set *settings) render(path string) (string, error) {
	functions := template.FuncMap{"quote": config.Quote, "auditLine": hostservice.AuditLine}
	var content bytes.Buffer
	if err := template.Must(template.New("").Funcs(functions).Parse(configTemplate)).Execute(&content, set); err != nil {
		return "", err
	}

	_, err := config.Read(path, config.Options{
		ReadConfig: func(string) ([]byte, error) { return content.Bytes(), nil },
		ReadFile: func(name string) ([]byte, error) {
			return []byte(set.contents[filepath.Join(secretsDir, filepath.Base(name))]), nil
		},
	})
	if err != nil {
		return "", fail.WithHint(fail.As(fail.ErrUsage, fmt.Errorf("the flags would produce an invalid configuration: %w", err)),
			"no file was written: correct --store, --cluster, --webhook or --ping-url")
	}
	return content.String(), nil
}

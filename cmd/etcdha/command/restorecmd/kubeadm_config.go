package restorecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// kubeadmConfigOptions are the flags of restore kubeadm-config.
type kubeadmConfigOptions struct {
	member, peerURLs, patches string
	servers                   string
	port                      uint
	nodeOnly                  bool
	acceptMissingKeys         bool
	encryption                option.Encryption
	state                     option.State
	db                        option.DB
}

func kubeadmConfigCommand() *cli.Command {
	o := new(kubeadmConfigOptions)
	return &cli.Command{
		Name:  "kubeadm-config",
		Usage: "print a kubeadm configuration for running a restored cluster on this host",
		UsageText: `etcdha restore kubeadm-config /var/lib/etcd > kubeadm.yaml
etcdha restore kubeadm-config latest --store /var/backups/etcd > kubeadm.yaml`,
		ArgsUsage: "[FILE|ID|DIR]",
		Description: `The output contains the cluster's kubeadm and kubelet settings, and the name, address and
port of this host. With this configuration, kubeadm init keeps the etcd data and does not
change restored objects. DIR is the data directory of a stopped member.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "name", Destination: &o.member, Action: cmdline.NotEmpty("name"),
				Usage: "`NAME` of the etcd member (default: the name stored in DIR, or the node name)"},
			&cli.StringFlag{Name: "peer-urls", Destination: &o.peerURLs, Action: cmdline.NotEmpty("peer-urls"),
				Usage: "`URL`s of the member, comma separated; the first URL sets the node's address (default: read from DIR)"},
			&cli.StringFlag{
				Name:        "etcd-servers",
				Destination: &o.servers,
				Action:      cmdline.NotEmpty("etcd-servers"),
				Usage:       "client `URL`s of an external etcd, comma separated (default: the cluster's previous setting)",
			},
			&cli.UintFlag{Name: "bind-port", Destination: &o.port,
				Usage: "`PORT` of kube-apiserver (default: the cluster's previous setting)"},
			&cli.StringFlag{
				Name:        "patches",
				Destination: &o.patches,
				Action:      cmdline.NotEmpty("patches"),
				Usage:       "`DIR` with the patches for kubeadm (default: " + kubeadm.Patches + ", if it exists)",
			},
			&cli.BoolFlag{Name: "node-only", Destination: &o.nodeOnly,
				Usage: "do not read etcd data; the output is sufficient to create a kubeconfig on a control-plane node"},
			&cli.BoolFlag{Name: "accept-missing-keys", Destination: &o.acceptMissingKeys,
				Usage: "continue if this host lacks the cluster's CA, service account key or encryption configuration"},
			o.encryption.Flag(),
		}, o.state.Flags(), o.db.Flags()),
		Action: cmdline.UrgentAction(printKubeadmConfig, o),
	}
}

func printKubeadmConfig(ctx context.Context, c *cmdline.Call, o *kubeadmConfigOptions) error {
	if o.port > math.MaxUint16 {
		return fail.Usagef("--bind-port must be at most %d, got %d", math.MaxUint16, o.port)
	}
	cluster, err := o.cluster(ctx, c)
	if err != nil {
		return err
	}

	node, err := host.ThisNode(ctx, cmdline.SplitLists(o.peerURLs), cluster.APIServers)
	if err != nil {
		return err
	}
	node.Member = o.member
	node.Port = cmp.Or(uint16(o.port), node.Port)
	node.Socket, err = cri.Choose(host.Root, cluster.Runtimes)
	if err != nil {
		return err
	}
	if o.patches != "" {
		node.Patches, err = filepath.Abs(o.patches)
		if err != nil {
			return err
		}
	}
	if err := o.fitToHost(c, cluster, &node); err != nil {
		return err
	}

	config, err := cluster.For(node)
	if err != nil {
		return err
	}
	if !o.nodeOnly {
		if err := o.checkKeys(c, cluster, node); err != nil {
			return err
		}
		warnOfGaps(c, cluster, node)
	}
	_, err = io.WriteString(console.Verbatim(c.Stdout), config)
	return err
}

// fitToHost checks the cluster's certificate directory against this host, and sets the node's external etcd.
func (o *kubeadmConfigOptions) fitToHost(c *cmdline.Call, cluster *host.KubeadmCluster, node *host.KubeadmNode) error {
	settings, err := cluster.Settings()
	if err != nil {
		return err
	}
	if dir := settings.CertificatesDir; host.HasContent(host.KubeadmPKI+"/ca.key") && !host.HasContent(dir+"/ca.crt") {
		return fail.WithHint(fail.Unsafef(
			"kubeadm would create new CAs in %s, because that is the cluster's certificatesDir and it has no ca.crt. The existing CAs are in %s",
			dir, host.KubeadmPKI),
			"move the existing CAs to %s, then replace %s with a link to %[1]s", dir, host.KubeadmPKI)
	}

	servers := cmdline.SplitLists(o.servers)
	if o.servers != "" {
		if settings.External == nil {
			return fail.Usagef("--etcd-servers needs a cluster with etcd.external in its kubeadm configuration")
		}
		if err := etcdservers.CheckServers(servers); err != nil {
			return fmt.Errorf("--etcd-servers: %w", err)
		}
	}

	node.External = settings.ExternalEtcdHere(servers)
	if local := node.External; local != nil && local.CertFile != settings.External.CertFile {
		c.Log.Warn("the file named by etcd.external.certFile is missing on this host", "missing", settings.External.CertFile, "using",
			local.CertFile)
	}
	return nil
}

// checkKeys refuses a configuration with which kubeadm would replace the cluster's keys, or turn off encryption at rest.
func (o *kubeadmConfigOptions) checkKeys(c *cmdline.Call, cluster *host.KubeadmCluster, node host.KubeadmNode) error {
	if o.acceptMissingKeys {
		return nil
	}
	settings, err := cluster.Settings()
	if err != nil {
		return err
	}

	var missing []string
	require := func(file, effect string) {
		if !host.HasContent(file) {
			missing = append(missing, file+": "+effect)
		}
	}
	require(filepath.Join(settings.CertificatesDir, "ca.crt"), "kubeadm would create a new CA, which locks out all nodes")
	require(filepath.Join(settings.CertificatesDir, "sa.key"), "kubeadm would create a new key, which locks out all service accounts")
	if cluster.LosesEncryption(node.Patches) {
		require(cluster.Encryption[0].File, "kube-apiserver would not read the old Secrets, and would store new ones unencrypted")
	}
	if len(missing) == 0 {
		return nil
	}

	return fail.WithHint(fail.Unsafef("this host lacks keys of the cluster:\n  %s", strings.Join(missing, "\n  ")),
		"put these files in place, and repeat the command\nto take them from a backup: %s\nif they are lost for good: %s",
		advice.Command("etcdha restore files ID --apply"),
		advice.Commandf("%s --accept-missing-keys", option.RetypeWithout(c, "accept-missing-keys")))
}

// cluster reads kubeadm's settings from the source that the user has named.
func (o *kubeadmConfigOptions) cluster(ctx context.Context, c *cmdline.Call) (*host.KubeadmCluster, error) {
	switch {
	case o.nodeOnly && (len(c.Args) > 0 || o.db.Now):
		return nil, fail.Usagef("--node-only does not read etcd data: omit FILE|ID|DIR and --now")
	case o.nodeOnly:
		return host.KubeadmWithoutCluster(ctx)
	}

	from := ""
	if len(c.Args) == 1 {
		from = c.Args[0]
	}
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		return o.clusterInDir(ctx, c, from)
	}

	if err := o.state.Check(c); err != nil {
		return nil, err
	}
	in, err := o.db.Open(ctx, c, from, &o.state)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	revision, err := o.state.RevisionIn(ctx, c, in)
	if err != nil {
		return nil, err
	}
	return o.clusterIn(ctx, in.DB, revision)
}

// clusterInDir reads kubeadm's settings from a data directory. The directory's member provides the defaults for --name
// and --peer-urls.
func (o *kubeadmConfigOptions) clusterInDir(ctx context.Context, c *cmdline.Call, dir string) (cluster *host.KubeadmCluster, err error) {
	if o.db.Now || o.state.Moment.IsGiven(c) || c.IsSet("before") {
		return nil, fail.Usagef("--now, --at, --rev and --before cannot be used with a data directory")
	}

	files := datadir.In(dir)
	if datadir.InUse(files.DB) {
		return nil, fail.WithHint(fail.Unsafef("data directory %s is in use by a running etcd", dir),
			"to read from the running cluster instead, omit the directory and pass --now")
	}

	// The member's ID is read from the WAL. It is zero if the WAL is in another directory.
	owner, _ := files.Owner()
	err = dbfile.View(files.DB, func(db *dbfile.File) error {
		content, err := db.Content(ctx)
		if err != nil {
			return err
		}
		for _, m := range content.Members {
			if m.ID == owner.Member || len(content.Members) == 1 {
				o.member = cmp.Or(o.member, m.Name)
				o.peerURLs = cmp.Or(o.peerURLs, strings.Join(m.PeerURLs, ","))
			}
		}
		cluster, err = o.clusterIn(ctx, db, math.MaxInt64)
		return err
	})
	if err != nil {
		return nil, err
	}
	return cluster, checkDataDir(cluster, dir)
}

// checkDataDir refuses a directory other than the one in which kubeadm would start etcd.
func checkDataDir(cluster *host.KubeadmCluster, dir string) error {
	settings, err := cluster.Settings()
	if err != nil || settings.External != nil {
		return err
	}

	given, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if wanted, err := os.Stat(settings.DataDir); err != nil || !os.SameFile(given, wanted) {
		return fail.WithHint(fail.Unsafef("the etcd data is in %s, but kubeadm expects it in %s", dir, settings.DataDir),
			"move %s to the directory that kubeadm uses, and pass that directory instead", filepath.Join(dir, "member"))
	}
	return nil
}

func (o *kubeadmConfigOptions) clusterIn(ctx context.Context, db *dbfile.File, revision int64) (*host.KubeadmCluster, error) {
	keys, err := o.encryption.Read()
	if err != nil {
		return nil, err
	}
	if o.encryption == "" {
		// Ignore the error. The encryption-at-rest keys are seldom needed here, because kubeadm's settings are in ConfigMaps,
		// which are rarely encrypted.
		own, _ := textfile.Read(host.EncryptionFile(host.FindAPIServer()))
		keys = kubernetes.KeysIn(own)
	}

	prefix, err := o.db.Prefix.In(ctx, db)
	if err != nil {
		return nil, err
	}
	cluster, err := host.ReadKubeadmCluster(ctx, db, revision, prefix, keys.Decrypt)
	if err == nil && cluster.Configuration == "" {
		return nil, fail.WithHint(errors.New("the etcd data contains no ConfigMap kube-system/kubeadm-config"),
			"if this is a kubeadm cluster, pass the same --etcd-prefix that its kube-apiserver uses")
	}
	return cluster, err
}

// warnOfGaps warns about the settings that the generated configuration cannot restore.
func warnOfGaps(c *cmdline.Call, cluster *host.KubeadmCluster, node host.KubeadmNode) {
	if cluster.Kubelet == "" {
		c.Log.Warn("the etcd data contains no ConfigMap kube-system/kubelet-config, so kubelet will use kubeadm's defaults")
	}
	if len(cluster.Encryption) > 0 && cluster.EncryptionHere() == nil {
		c.Log.Warn("this host lacks the encryption keys for Secrets: restore the encryption configuration file, then run the command again",
			"file", cluster.Encryption[0].File)
	}

	moved := len(cluster.APIServers) > 0 && !slices.Contains(cluster.APIServers, netip.AddrPortFrom(node.Address, node.Port))
	if settings, _ := cluster.Settings(); settings.Endpoint == "" && moved {
		c.Log.Warn("kube-proxy and the other nodes still connect to the address of the old control-plane host, "+
			"because the cluster has no controlPlaneEndpoint. Assign the old address to this host, so that they can reach the apiserver",
			"address", cluster.APIServers[0].String())
	}
}

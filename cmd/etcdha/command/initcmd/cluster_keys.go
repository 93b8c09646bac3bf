package initcmd

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// findFiles returns the entries for "files" in a new configuration: the presets, such as "kubeadm", and the paths for a
// kube-apiserver that systemd runs. The paths are quoted for use in the configuration file.
func findFiles(ctx context.Context, cluster *snapshot.Cluster) (presets, quoted []string) {
	// reportKeys warns later if the backups lack keys.
	found, _ := backup.Contents{}.FindClusterFiles(ctx, cluster.ID, cluster.Endpoints())

	for _, entry := range found {
		if !config.IsFilesWord(entry) {
			quoted = append(quoted, strconv.Quote(strings.ReplaceAll(entry, "$", "$$")))
		} else if _, _, err := host.KeptFiles([]string{entry}); err == nil {
			presets = append(presets, entry)
		}
	}
	return presets, quoted
}

// missingKeys describes the cluster keys that a backup from this host would not contain, or returns "".
func missingKeys(ctx context.Context, c config.Cluster) string {
	return clusterkeys.Set(keptFiles(ctx, c).Keys()).Lacks()
}

// keptFiles returns the files of this host that a backup of cluster c would include if it were taken now.
func keptFiles(ctx context.Context, c config.Cluster) *snapshot.Files {
	// Errors are ignored here, because the test backup that init takes reports the same errors.
	contents := backup.Contents{Files: c.WithFiles, Log: slog.New(slog.DiscardHandler)}
	files, _ := contents.ReadFiles()

	if c.Encryption.Encrypts() {
		files, _ = contents.AddClusterFiles(ctx, files, clusterID(ctx, c), c.Endpoints)
	}
	return cmp.Or(files, new(snapshot.Files))
}

// reportKeys warns if the backups lack the keys for a new control plane, and says how to add them. It reports whether it warned.
func (s *setup) reportKeys(ctx context.Context, f *config.File) (lacksFiles bool) {
	const lack = "the backups lack %s. Unless you keep copies elsewhere, "

	for _, c := range f.Clusters {
		lacks := missingKeys(ctx, c)
		if lacks == "" {
			continue
		}

		switch nodes := apiServersOf(ctx, c); {
		case len(nodes) == 0: // this etcd does not serve Kubernetes
			continue
		case slices.ContainsFunc(nodes, func(address string) bool { return host.IsNamed(ctx, address) }):
			s.warn("files", lack+"add to files in %s: %s", lacks, s.config, unlisted(c))
		default:
			s.warn("files", lack+"run the service on the control-plane nodes, and not here. To set them up: %s",
				lacks, advice.Command("etcdha init --hosts "+strings.Join(nodes, ",")))
		}
		lacksFiles = true
	}
	return lacksFiles
}

// unlisted names the files of this host's kube-apiserver that the configuration of cluster c does not include in backups.
func unlisted(c config.Cluster) string {
	var all []string
	if f := host.FindAPIServer(); f != nil && f.Form == etcdservers.StaticPod {
		all = []string{kubeadm.Word}
	} else if f != nil {
		all = host.EssentialFiles(f)
	}

	all = slices.DeleteFunc(all, func(name string) bool { return slices.Contains(c.WithFiles, name) })
	return cmp.Or(strings.Join(all, ", "), "the paths of the private keys, which were not found on this host")
}

// apiServersOf returns the addresses of the kube-apiservers that use a cluster.
func apiServersOf(ctx context.Context, c config.Cluster) (all []string) {
	const leases = apiserver.DefaultEtcdPrefix + "/masterleases/"
	found := askAny(ctx, c, func(ctx context.Context, client *clientv3.Client) (*clientv3.GetResponse, error) {
		return client.Get(ctx, leases, clientv3.WithPrefix(), clientv3.WithKeysOnly(), clientv3.WithSerializable())
	})

	for _, kv := range cmp.Or(found, new(clientv3.GetResponse)).Kvs {
		all = append(all, strings.TrimPrefix(string(kv.Key), leases))
	}
	return all
}

// withKeys filters the given hosts. If the configuration includes control-plane files in the backups, withKeys keeps only
// the hosts that are control-plane nodes. Otherwise, it keeps all hosts. ownAddress is the peer address of this host's etcd
// member.
func withKeys(ctx context.Context, c config.Cluster, ownAddress string, hosts []string) []string {
	nodes := apiServersOf(ctx, c)
	isNode := func(name string) bool { return host.IsAt(ctx, "ssh://"+net.JoinHostPort(name, "22"), nodes) }
	// If this host's peer address is not the address of any apiserver, etcd may use a separate network. Comparing addresses
	// then cannot identify the control-plane nodes, so keep all hosts.
	if len(c.WithFiles) == 0 || !isNode(ownAddress) {
		return hosts
	}
	return slices.DeleteFunc(hosts, func(name string) bool { return !isNode(name) })
}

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

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// keptPresets returns the names of the file presets, such as "kubeadm", whose files exist on this host and belong to the cluster.
func keptPresets(ctx context.Context, own *etcdflags.Setup, cluster *snapshot.Cluster) []string {
	words := []string{kubeadm.Word}
	if i := own.Installer; i != nil && installer.IsWord(i.Word()) && own.Owner().Cluster == cluster.ID {
		words = append(words, i.Word())
	}

	return slices.DeleteFunc(words, func(word string) bool {
		_, _, err := host.KeptFiles([]string{word})
		return err != nil || controlplane.CheckKeptFiles(ctx, []string{word}, cluster.ID, option.EndpointsOf(cluster)) != nil
	})
}

// keptOfUnit returns the files to back up for this host's kube-apiserver, if systemd runs that apiserver and it uses the
// given cluster. The paths are quoted for use in the configuration file.
func keptOfUnit(ctx context.Context, cluster *snapshot.Cluster) (quoted []string) {
	f := host.FindAPIServer()
	if f == nil || f.Form == etcdservers.StaticPod || controlplane.CheckUses(ctx, f, cluster.ID, option.EndpointsOf(cluster)) != nil {
		return nil
	}

	for _, name := range host.EssentialFiles(f) {
		quoted = append(quoted, strconv.Quote(strings.ReplaceAll(name, "$", "$$")))
	}
	return quoted
}

// missingKeys describes the cluster keys that a backup from this host would not contain, or returns "".
func missingKeys(c config.Cluster) string {
	return clusterkeys.Set(keptFiles(c).Keys()).Lacks()
}

// keptFiles returns the files of this host that a backup of cluster c would include if it were taken now.
func keptFiles(c config.Cluster) *snapshot.Files {
	// A read error is ignored here, because the test backup that init takes reports the same error.
	files, _ := backup.Contents{Files: c.WithFiles, Log: slog.New(slog.DiscardHandler)}.ReadFiles()
	return cmp.Or(files, new(snapshot.Files))
}

// reportKeys warns if the backups lack the keys for a new control plane, and says how to add them. It reports whether it warned.
func (s *setup) reportKeys(ctx context.Context, f *config.File) (lacksFiles bool) {
	const advice = "the backups lack %s. Unless you keep copies elsewhere, "

	for _, c := range f.Clusters {
		lacks := missingKeys(c)
		if lacks == "" {
			continue
		}

		switch nodes := apiServersOf(ctx, c); {
		case len(nodes) == 0: // this etcd does not serve Kubernetes
			continue
		case slices.ContainsFunc(nodes, func(address string) bool { return host.IsNamed(ctx, address) }):
			s.warn("files", advice+"add to files in %s: %s", lacks, s.config, unlisted(c))
		default:
			s.warn("files", advice+"run the service on the control-plane nodes, and not here. To set them up: etcdha init --hosts %s",
				lacks, strings.Join(nodes, ","))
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

package command

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// kubeadmPKI is the directory of kubeadm's certificates.
	kubeadmPKI = "/etc/kubernetes/pki"
	// defaultEndpoint is that of etcdctl.
	defaultEndpoint = "127.0.0.1:2379"
)

// diskTimeout limits the time to read the members in a data directory, which takes milliseconds. The disk may be what stops etcd.
const diskTimeout = 2 * time.Second

// useHost connects as the programs of this host do; see [etcdOfHost]. Where they use a member on this host, that is the only endpoint. If it
// does not answer, the other members come first.
func useHost(ctx context.Context, log *slog.Logger, config *etcdclient.Config) {
	flags := etcdflags.OfHost("/").Flags
	found, source := etcdOfHost(apiserverOfHost(), flags, kubeadmPKI)
	if source == "" {
		return
	}
	log.Info("using the connection of this host", "from", source, "endpoints", strings.Join(found.Endpoints, ","), "cert", found.Cert)
	config.Endpoints, config.CACert, config.Cert, config.Key = found.Endpoints, found.CACert, found.Cert, found.Key
	own := slices.IndexFunc(found.Endpoints, isHere)
	if own < 0 {
		return
	}
	config.Endpoints = found.Endpoints[own : own+1]
	err := config.Answers(ctx, found.Endpoints[own])
	if err == nil {
		return
	}
	others := slices.DeleteFunc(slices.Concat(found.Endpoints, membersIn(ctx, log, flags)), isHere)
	slices.Sort(others)
	if others = slices.Compact(others); len(others) > 0 {
		log.Warn("the etcd on this host does not answer: using the other members", "error", err, "endpoints", strings.Join(others, ","))
		config.Endpoints = append(others, config.Endpoints...)
	}
}

// etcdOfHost returns how the programs of a host reach etcd, and what says so, or "" if nothing does. The apiserver comes first: the host may
// run another etcd, too. Next is the etcd that kubelet or systemd runs, given its flags, and then what kubeadm writes.
func etcdOfHost(f *etcdservers.File, flags []string, pki string) (found etcdclient.Config, source string) {
	kubeadm, isKubeadm := etcdclient.Kubeadm(pki)
	if f != nil {
		found.Endpoints, source = f.Servers, f.Path
		found.CACert, found.Cert, found.Key = apiserver.Certificates(f)
	} else if urls, ok := etcdflags.Value(flags, "listen-client-urls"); ok {
		found.Endpoints, source = []string{ownURL(strings.Split(urls, ","))}, "the flags of etcd"
		found.CACert, _ = etcdflags.Value(flags, "trusted-ca-file")
		found.Cert, _ = etcdflags.Value(flags, "cert-file")
		found.Key, _ = etcdflags.Value(flags, "key-file")
	} else if isKubeadm {
		return kubeadm, pki
	}
	if isKubeadm && slices.ContainsFunc(found.Endpoints, isHere) && !slices.ContainsFunc(found.Endpoints, isNotHTTPS) {
		found.CACert, found.Cert, found.Key = kubeadm.CACert, kubeadm.Cert, kubeadm.Key // made for clients with all permissions
	}
	return found, source
}

// stoppedAPIServer is where runbooks keep the manifest of an apiserver that must not run.
const stoppedAPIServer = "/etc/kubernetes/kube-apiserver.yaml"

// apiserverOfHost returns the file of the apiserver on this host, also if that is stopped, or nil if there is none, if it cannot be read, or if
// there are several that use other servers.
func apiserverOfHost() (found *etcdservers.File) {
	names, err := etcdservers.Find(hostRoot)
	if err == nil && len(names) == 0 {
		names = []string{stoppedAPIServer}
	}
	for _, name := range names {
		f, err := readServers(name)
		if err != nil || len(f.Servers) == 0 {
			continue
		}
		if found != nil && !slices.Equal(found.Servers, f.Servers) {
			return nil
		}
		found = f
	}
	return found
}

// ownURL returns the URL at which a client on the same host reaches an etcd, among those at which that listens.
func ownURL(listening []string) string {
	own := listening[max(0, slices.IndexFunc(listening, etcdclient.IsLocal))]
	return strings.NewReplacer("//0.0.0.0:", "//127.0.0.1:", "//[::]:", "//[::1]:").Replace(own)
}

// isHere reports whether an endpoint is on this host. It does not resolve names.
func isHere(endpoint string) bool {
	own, _ := ownAddresses()
	return etcdclient.IsLocal(endpoint) || slices.ContainsFunc(etcdclient.Hosts(endpoint), func(host string) bool { return slices.Contains(own, host) })
}

// membersIn returns the client URLs of the members that the etcd on this host knew, from its data directory.
func membersIn(ctx context.Context, log *slog.Logger, flags []string) (urls []string) {
	dir, ok := etcdflags.Value(flags, "data-dir")
	if !ok {
		dir = datadir.Default
	}
	for _, m := range readDB(ctx, log, datadir.In(dir).DB).Members { // if there are none, the list of the apiserver is left
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

// hostDB is what the db of an etcd on this host has. It is empty if the db cannot be read.
type hostDB struct {
	dbfile.Content
	revision int64
}

// readDB reads the db of an etcd that may run. It gives up after diskTimeout, and only logs errors.
func readDB(ctx context.Context, log *slog.Logger, name string) hostDB {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	read, err := timer.Within(ctx, log, 0, func() (found hostDB, err error) {
		err = withDB(name, func(db *dbfile.File) error {
			content, err := db.Content(ctx)
			if err != nil {
				return err
			}
			last, err := db.LastRevision(ctx)
			found = hostDB{*content, max(last, content.CompactRevision)}
			return err
		})
		return found, err
	})
	if err != nil {
		log.Debug("the db of the etcd on this host cannot be read", "file", name, "error", err)
		return hostDB{}
	}
	return read
}

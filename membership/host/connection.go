package host

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/quorum"
)

const (
	// KubeadmPKI is the default of [CertificatesDir].
	KubeadmPKI = kubeadm.PKI
	// DefaultEndpoint is that of etcdctl.
	DefaultEndpoint = "127.0.0.1:2379"
)

// Connection connects as the programs of this host do; see [FindEtcd]. Where they use a member on this host, that is the only endpoint. If it
// does not answer, the other members come first.
func Connection(ctx context.Context, log *slog.Logger, config *etcdclient.Config) {
	found, source := OwnConnection()
	if source == "" {
		return
	}
	log.Debug("using this host's etcd connection settings", "from", source, "endpoints", strings.Join(found.Endpoints, ","),
		"cert", found.Cert)
	config.Endpoints, config.CACert, config.Cert, config.Key = found.Endpoints, found.CACert, found.Cert, found.Key
	own := slices.IndexFunc(found.Endpoints, IsLocal)
	if own < 0 {
		return
	}
	config.Endpoints = found.Endpoints[own : own+1]
	err := config.Answers(ctx, found.Endpoints[own])
	if err == nil {
		return
	}
	stored := MembersIn(ctx, log, cmp.Or(etcdflags.OfHost("/").DataDir(), datadir.Default), found.Endpoints[own])
	others := slices.DeleteFunc(slices.Concat(found.Endpoints, stored.URLs), IsLocal)
	slices.Sort(others)
	if others = slices.Compact(others); len(others) > 0 {
		log.Warn("etcd on this host is not responding: using the other members", "error", err, "endpoints", strings.Join(others, ","))
		config.Endpoints = append(others, config.Endpoints...)
	}
}

// OwnConnection is [FindEtcd] for the main etcd of this host.
func OwnConnection() (found etcdclient.Config, source string) {
	return FindEtcd(FindAPIServer(), etcdflags.OfHost("/"), CertificatesDir())
}

// CheckHasEtcd returns a usage error if the Kubernetes of this host is known to keep its data elsewhere.
func CheckHasEtcd() error {
	setup := etcdflags.OfHost("/")
	if !setup.UsesSQLite() {
		return nil
	}
	return fail.WithHint(fail.Usagef("this %s has no etcd: it keeps its data in SQLite, in %s", setup.Installer.Name, setup.Installer.SQLite),
		"see %s; to use a different etcd, pass --endpoints", setup.Installer.Page)
}

// FindEtcd returns how the programs of a host reach etcd, and what says so, or "" if nothing does. An installer comes first, and then the apiserver: the host may
// run another etcd, too. Next is the etcd that kubelet or systemd runs, and then what kubeadm writes.
func FindEtcd(f *etcdservers.File, setup *etcdflags.Setup, pki string) (found etcdclient.Config, source string) {
	if i := setup.Installer; i != nil && HasContent(i.Cert) {
		// During a reset, k3s runs a temporary etcd without TLS.
		listening := slices.DeleteFunc(etcdflags.Values(setup.Flags, "listen-client-urls"), IsNotHTTPS)
		if len(listening) == 0 {
			listening = []string{"https://" + DefaultEndpoint}
		}
		return etcdclient.Config{Endpoints: []string{ownURL(listening)}, CACert: i.CACert, Cert: i.Cert, Key: i.Key}, i.Name
	}
	kubeadm, isKubeadm := etcdclient.Kubeadm(pki)
	if f != nil {
		found.Endpoints, source = f.Servers, f.Path
		found.CACert, found.Cert, found.Key = apiserver.Certificates(f)
	} else if urls := setup.Value("listen-client-urls"); urls != "" {
		found.Endpoints, source = []string{ownURL(strings.Split(urls, ","))}, "the flags of etcd"
		found.CACert = fileOf(setup, "trusted-ca-file")
		found.Cert, found.Key = clientCertificate(setup)
	} else if isKubeadm {
		return kubeadm, pki
	}
	if isKubeadm && slices.ContainsFunc(found.Endpoints, IsLocal) && !slices.ContainsFunc(found.Endpoints, IsNotHTTPS) {
		found.CACert, found.Cert, found.Key = kubeadm.CACert, kubeadm.Cert, kubeadm.Key // made for clients with all permissions
	}
	return found, source
}

// clientCertificate returns the certificate of etcd's server or, if that is only for servers, the one with which it connects to its peers.
func clientCertificate(setup *etcdflags.Setup) (cert, key string) {
	value := func(name string) string { return fileOf(setup, name) }
	chain, err := etcdclient.CertificatesIn(value("cert-file"))
	onlyServer := err == nil && slices.Equal(chain[0].ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth})
	if onlyServer && value("peer-cert-file") != "" {
		return value("peer-cert-file"), value("peer-key-file")
	}
	return value("cert-file"), value("key-file")
}

// fileOf returns the file of a setting. If its path on the host is not known, the name stays, so that an error shows it.
func fileOf(setup *etcdflags.Setup, setting string) string {
	return cmp.Or(setup.OnHost(setup.Value(setting)), setup.Value(setting))
}

// ownURL returns the URL at which a client on the same host reaches an etcd, among those at which that listens.
func ownURL(listening []string) string {
	own := listening[max(0, slices.IndexFunc(listening, etcdclient.OnLoopback))]
	return strings.NewReplacer("//0.0.0.0:", "//127.0.0.1:", "//[::]:", "//[::1]:").Replace(own)
}

// LoopbackURL returns the loopback URL at which a member that runs on this host listens, or "" if it has none, or cannot be seen.
func LoopbackURL(cluster, member uint64) string {
	listening := etcdflags.Values(etcdflags.OfProcess(Process(cluster, quorum.ID(member))), "listen-client-urls")
	if len(listening) == 0 || !etcdclient.OnLoopback(ownURL(listening)) {
		return ""
	}
	return ownURL(listening)
}

// IsNotHTTPS reports whether an endpoint has another scheme than https, or none.
func IsNotHTTPS(endpoint string) bool { return !strings.HasPrefix(endpoint, "https://") }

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

	// DefaultEndpoint is etcdctl's default endpoint.
	DefaultEndpoint = "127.0.0.1:2379"
)

// Connection fills config with the settings that this host's programs use to reach etcd; see [FindEtcd]. If one of their
// endpoints is a member on this host, config gets only that endpoint. If that local member does not answer, config also
// gets the endpoints of the other members, ahead of the local endpoint.
func Connection(ctx context.Context, log *slog.Logger, config *etcdclient.Config) {
	found, source := OwnConnection()
	if source == "" {
		return
	}

	log.Debug("using this host's etcd connection settings", "from", source, "endpoints", strings.Join(found.Endpoints, ","),
		"cert", found.Cert)
	config.Endpoints = found.Endpoints
	config.CACert = found.CACert
	config.Cert = found.Cert
	config.Key = found.Key

	own := slices.IndexFunc(found.Endpoints, IsLocal)
	if own < 0 {
		return
	}

	config.Endpoints = found.Endpoints[own : own+1]
	err := config.Answers(ctx, found.Endpoints[own])
	if err == nil {
		return
	}

	// The local member is down, so find the other members in its data directory.
	stored := MembersIn(ctx, log, cmp.Or(etcdflags.OfHost("/").DataDir(), datadir.Default), found.Endpoints[own])
	others := slices.DeleteFunc(slices.Concat(found.Endpoints, stored.URLs), IsLocal)
	slices.Sort(others)
	others = slices.Compact(others)
	if len(others) > 0 {
		log.Warn("etcd on this host is not responding: using the other members", "error", err, "endpoints", strings.Join(others, ","))
		config.Endpoints = append(others, config.Endpoints...)
	}
}

// OwnConnection is [FindEtcd] for the main etcd of this host.
func OwnConnection() (found etcdclient.Config, source string) {
	return FindEtcd(FindAPIServer(), etcdflags.OfHost("/"), CertificatesDir())
}

// CheckHasEtcd returns a usage error if Kubernetes on this host keeps its data in SQLite instead of etcd.
func CheckHasEtcd() error {
	setup := etcdflags.OfHost("/")
	if !setup.UsesSQLite() {
		return nil
	}
	return fail.WithHint(fail.Usagef("this %s has no etcd: it keeps its data in SQLite, in %s", setup.Installer.Name, setup.Installer.SQLite),
		"see %s; to use a different etcd, pass --endpoints", setup.Installer.Page)
}

// FindEtcd returns the settings with which a host's programs reach etcd. source says where they were found, or is "" if
// nothing was found.
//
// It tries the installer, the apiserver, etcd's own flags and kubeadm's default files, in that order. The apiserver
// comes before etcd's flags because the host may also run an unrelated etcd.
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
		found.Endpoints = f.Servers
		source = f.Path
		found.CACert, found.Cert, found.Key = apiserver.Certificates(f)
	} else if urls := setup.Value("listen-client-urls"); urls != "" {
		found.Endpoints = []string{ownURL(strings.Split(urls, ","))}
		source = "the flags of etcd"
		found.CACert = fileOf(setup, "trusted-ca-file")
		found.Cert, found.Key = clientCertificate(setup)
	} else if isKubeadm {
		return kubeadm, pki
	}

	if isKubeadm && slices.ContainsFunc(found.Endpoints, IsLocal) && !slices.ContainsFunc(found.Endpoints, IsNotHTTPS) {
		// Prefer kubeadm's client certificate, which has all permissions.
		found.CACert = kubeadm.CACert
		found.Cert = kubeadm.Cert
		found.Key = kubeadm.Key
	}
	return found, source
}

// clientCertificate returns a certificate of etcd that a client can use: the server certificate or, if that allows only
// server authentication, the peer certificate.
func clientCertificate(setup *etcdflags.Setup) (cert, key string) {
	value := func(name string) string { return fileOf(setup, name) }
	chain, err := etcdclient.CertificatesIn(value("cert-file"))
	onlyServer := err == nil && slices.Equal(chain[0].ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth})
	if onlyServer && value("peer-cert-file") != "" {
		return value("peer-cert-file"), value("peer-key-file")
	}
	return value("cert-file"), value("key-file")
}

// fileOf returns the host path of the file in an etcd setting. If the host path is unknown, it returns the setting's
// value, so that an error can show it.
func fileOf(setup *etcdflags.Setup, setting string) string {
	return cmp.Or(setup.OnHost(setup.Value(setting)), setup.Value(setting))
}

// ownURL converts etcd's listen URLs to one URL that a client on the same host can dial.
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

// IsNotHTTPS reports whether an endpoint lacks the scheme https.
func IsNotHTTPS(endpoint string) bool { return !strings.HasPrefix(endpoint, "https://") }

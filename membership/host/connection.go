package host

import (
	"cmp"
	"context"
	"log/slog"
	"path/filepath"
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

// Connection fills config with the settings that this host's programs use to reach etcd; see [FindEtcd].
//
// If those settings include the endpoint of a member on this host, Connection tests that member. If the member answers,
// config gets only its endpoint. Otherwise config lists the endpoints of the other members first, and the local endpoint
// last.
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

	isOwn := func(url string) bool { return LeadsHere(ctx, url) }
	own := slices.IndexFunc(found.Endpoints, isOwn)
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
	others := slices.DeleteFunc(slices.Concat(found.Endpoints, stored.URLs), isOwn)
	slices.Sort(others)
	others = slices.Compact(others)
	if len(others) > 0 {
		log.Warn("etcd on this host is not responding: using the other members", "error", err, "endpoints", strings.Join(others, ","))
		config.Endpoints = append(others, config.Endpoints...)
	}
}

// OwnConnection calls [FindEtcd] with this host's apiserver, etcd setup and certificates directory. If the host runs
// several etcd instances, [etcdflags.OfHost] chooses one.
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

// FindEtcd returns the settings with which a host's programs reach etcd. The result "source" says where the settings were
// found, or is "" if nothing was found.
//
// FindEtcd looks in this order: the files of an installer such as k3s, the apiserver's flags, etcd's own flags, and
// kubeadm's default files. The apiserver's flags come before etcd's, because an etcd on this host may be unrelated to
// Kubernetes. If the host's files do not show where etcd listens, its flags are those of its process.
func FindEtcd(f *etcdservers.File, setup *etcdflags.Setup, pki string) (found etcdclient.Config, source string) {
	if i := setup.Installer; i != nil && HasContent(i.Cert) {
		// Ignore plain HTTP URLs. They belong to the temporary etcd that k3s runs without TLS during a cluster reset.
		listening := slices.DeleteFunc(etcdflags.Values(setup.Flags, "listen-client-urls"), IsNotHTTPS)
		if len(listening) == 0 {
			listening = []string{"https://" + DefaultEndpoint}
		}
		return etcdclient.Config{Endpoints: []string{ownURL(listening)}, CACert: i.CACert, Cert: i.Cert, Key: i.Key}, i.Name
	}

	if f == nil {
		setup = AsListening(setup)
	}

	kubeadm, isKubeadm := etcdclient.Kubeadm(pki)
	if f != nil {
		found.Endpoints = f.Servers
		source = f.Path
		found.CACert, found.Cert, found.Key = apiserver.Certificates(f)
	} else if setup.Value("listen-client-urls") != "" {
		found.Endpoints = []string{clientURL(setup)}
		source = "the flags of etcd"
		found.CACert = fileOf(setup, "trusted-ca-file")
		found.Cert, found.Key, _ = ClientCertificate(setup) // without a certificate, a URL without TLS still works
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

// AsListening returns the setup of the running etcd if the host's files do not show where it listens, and else the given setup.
func AsListening(setup *etcdflags.Setup) *etcdflags.Setup {
	if listening := setup.Value("listen-client-urls"); listening == "" || strings.ContainsAny(listening, "$%") {
		return setup.AsRunning()
	}
	return setup
}

// fileOf takes the name of an etcd setting whose value is a file, and returns that file's path on the host. If the path
// on the host is unknown, fileOf returns the value unchanged, so that an error message can show it.
func fileOf(setup *etcdflags.Setup, setting string) string {
	return cmp.Or(setup.OnHost(setup.Value(setting)), setup.Value(setting))
}

// clientURL returns the URL at which a client on this host reaches the etcd of a setup. That is an address at which etcd listens,
// unless the certificate is valid only for a name or address that etcd advertises, and that leads to this host.
func clientURL(setup *etcdflags.Setup) string {
	listening := etcdflags.Values(setup.Flags, "listen-client-urls")
	candidates := []string{ownURL(listening)}

	chain, err := etcdclient.CertificatesIn(fileOf(setup, "cert-file"))
	if err != nil || IsNotHTTPS(candidates[0]) {
		return candidates[0]
	}

	for _, url := range listening {
		candidates = append(candidates, ownURL([]string{url}))
	}

	isCovered := func(url string) bool {
		return slices.ContainsFunc(etcdclient.Hosts(url), func(name string) bool { return chain[0].VerifyHostname(name) == nil })
	}
	if i := slices.IndexFunc(candidates, isCovered); i >= 0 {
		return candidates[i]
	}

	for _, url := range etcdflags.Values(setup.Flags, "advertise-client-urls") {
		if isCovered(url) && (isNATAddress(setup.Flags, url) || leadsToInterface(context.Background(), url)) {
			return url
		}
	}
	return candidates[0]
}

// ownURL converts etcd's listen URLs to one URL that a client on the same host can dial.
func ownURL(listening []string) string {
	// A socket is not preferred, because its mode may keep other users out.
	isLoopbackPort := func(url string) bool { return etcdclient.OnLoopback(url) && !etcdclient.IsSocket(url) }
	own := listening[max(0, slices.IndexFunc(listening, isLoopbackPort))]
	return strings.NewReplacer("//0.0.0.0:", "//127.0.0.1:", "//[::]:", "//[::1]:").Replace(own)
}

// LoopbackURL returns the loopback URL at which the given member listens on this host. It returns "" if the member does
// not listen on loopback, or if the member's process cannot be found.
func LoopbackURL(cluster, member uint64) string {
	listening := etcdflags.Values(etcdflags.OfProcess(Process(cluster, quorum.ID(member))), "listen-client-urls")
	if len(listening) == 0 || !etcdclient.OnLoopback(ownURL(listening)) {
		return ""
	}
	return ownURL(listening)
}

// IsNotHTTPS reports whether an endpoint lacks the scheme https.
func IsNotHTTPS(endpoint string) bool { return !strings.HasPrefix(endpoint, "https://") }

// IsSubstitute reports whether the certificate of a host's own connection stands in for a configured certificate that the host lacks.
// Kubespray, for example, names each client certificate after its host.
func IsSubstitute(own, configured etcdclient.Config) bool {
	hasSameCA := configured.CACert != "" && configured.CACert == own.CACert
	return hasSameCA && filepath.Dir(configured.Cert) == filepath.Dir(own.Cert)
}

package endpoints

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// ServiceConfig is the path of the configuration file of the installed etcdha service.
const ServiceConfig = "/etc/etcdha/config.yaml"

// node describes the etcd setup of a host, as read from the host's files.
type node struct {
	client     etcdclient.Config // how programs on the host connect to etcd
	runsEtcd   bool
	dataDir    string
	listening  []string
	advertised []string
}

// Fit fills in the settings that differ between hosts: this host's client certificate and its etcd member. The configuration
// file cannot hold them, because all nodes share that file. Fit makes no connection.
//
// isOfService is true if the file is installed as [ServiceConfig]. Only then is the file known to describe this host's cluster.
// Any other file may have been copied from another cluster that uses the same paths.
func Fit(f *config.File, isOfService bool) {
	setup := etcdflags.OfHost("/")
	n := node{
		runsEtcd:   setup.Path != "" || setup.Err != nil,
		dataDir:    setup.DataDir(),
		listening:  etcdflags.Values(setup.Flags, "listen-client-urls"),
		advertised: etcdflags.Values(setup.Flags, "advertise-client-urls"),
	}
	n.client, _ = host.OwnConnection()

	for i := range f.Clusters {
		if c := &f.Clusters[i]; len(c.Endpoints) > 0 {
			n.fit(c, isOfService && c.Name == f.HostCluster)
		}
	}
}

// fit adapts one cluster to the host. isDeclared is true if the configuration names this cluster as the host's own cluster.
func (n node) fit(c *config.Cluster, isDeclared bool) {
	if isMissing(c.Cert) && host.IsSubstitute(n.client, etcdclient.Config{CACert: c.CACert, Cert: c.Cert}) {
		c.Cert = n.client.Cert
		c.Key = n.client.Key
	}

	// If the configuration declares this cluster as the host's own, the same CA is enough and the endpoints may differ. A
	// recovery onto new hosts changes every address.
	hasSameCA := c.CACert != "" && c.CACert == n.client.CACert
	c.OfHost = n.uses(c.Endpoints) || isDeclared && hasSameCA

	isExternal := !n.runsEtcd && !slices.ContainsFunc(n.client.Endpoints, host.IsLocal)
	switch {
	case !c.OfHost:
	case isExternal && allOnLoopback(c.Endpoints):
		c.Endpoints = n.client.Endpoints
		c.Local = ""
	case c.Local == "" && c.User == "":
		// Fill in the local member only if etcd needs no login. The local member is used when quorum is lost, and etcd cannot
		// check a password without quorum.
		c.Local = n.member()
	}

	// The default data directory of etcd contains the member's name, so the configured path may exist only on another host.
	isOfOtherHost := c.DataDir != "" && isMissing(c.DataDir)
	if isOfOtherHost && c.OfHost && n.member() != "" {
		c.DataDir = cmp.Or(n.dataDir, c.DataDir)
	}
}

// uses reports whether programs on the host use the cluster that has the given endpoints.
func (n node) uses(endpoints []string) bool {
	local := slices.Concat(n.listening, n.advertised)
	isSameMember := firstCommon(local, endpoints) != "" && firstCommon(local, n.client.Endpoints) != ""
	return isSameMember || firstCommon(n.client.Endpoints, endpoints) != ""
}

// member returns the client URL of the member on the host, or "".
func (n node) member() string {
	mayBeBalancer := !n.runsEtcd && len(n.client.Endpoints) == 1
	if i := slices.IndexFunc(n.client.Endpoints, host.IsLocal); i >= 0 && !mayBeBalancer {
		return n.client.Endpoints[i]
	}
	// IsLocal does not resolve host names, so also look for an endpoint that is among the local member's advertised URLs.
	return firstCommon(n.advertised, n.client.Endpoints)
}

// hostEndpoints returns the endpoints that programs on this host currently use for a cluster.
func hostEndpoints(c *config.Cluster) []string {
	if !c.OfHost {
		return nil
	}

	local, _ := host.OwnConnection()
	isOwnAddress := func(url string) bool { return host.IsLocal(url) && !etcdclient.OnLoopback(url) }
	if allOnLoopback(c.Endpoints) && !slices.ContainsFunc(local.Endpoints, isOwnAddress) {
		// None of the endpoints in the host's files is this host's own address. The disk may have been cloned from another
		// host, and the endpoints would then lead to the original host's cluster.
		return nil
	}
	return local.Endpoints
}

func firstCommon(a, b []string) string {
	for _, url := range a {
		if slices.Contains(b, url) {
			return url
		}
	}
	return ""
}

func allOnLoopback(urls []string) bool {
	return !slices.ContainsFunc(urls, func(url string) bool { return !etcdclient.OnLoopback(url) })
}

func isMissing(file string) bool {
	_, err := os.Stat(file)
	return errors.Is(err, fs.ErrNotExist)
}

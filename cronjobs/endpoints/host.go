package endpoints

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// ServiceConfig is the configuration of the service.
const ServiceConfig = "/etc/etcdha/config.yaml"

// node is what the files of a host say about etcd.
type node struct {
	client     etcdclient.Config // how its programs connect
	runsEtcd   bool
	dataDir    string
	listening  []string
	advertised []string
}

// Fit completes a file that all nodes share with the client certificate and the member of this host. It makes no connection.
// isOfService means that the file is installed as [ServiceConfig]. Any other file may be a copy from another cluster with the same paths.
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

// fit completes a cluster. isDeclared means that the file calls it the cluster of this host.
func (n node) fit(c *config.Cluster, isDeclared bool) {
	hasSameCA := c.CACert != "" && c.CACert == n.client.CACert
	if hasSameCA && filepath.Dir(c.Cert) == filepath.Dir(n.client.Cert) && isMissing(c.Cert) { // Kubespray names it after the host
		c.Cert, c.Key = n.client.Cert, n.client.Key
	}
	c.OfHost = n.uses(c.Endpoints) || isDeclared && hasSameCA // after a recovery on new hosts, no address is the same
	isExternal := !n.runsEtcd && !slices.ContainsFunc(n.client.Endpoints, host.IsLocal)
	switch {
	case !c.OfHost:
	case isExternal && allOnLoopback(c.Endpoints):
		c.Endpoints, c.Local = n.client.Endpoints, ""
	case c.Local == "" && c.User == "": // a password cannot be checked without quorum
		c.Local = n.member()
	}

	isOfOtherHost := c.DataDir != "" && isMissing(c.DataDir) // etcd's default has the name of the member
	if isOfOtherHost && c.OfHost && n.member() != "" {
		c.DataDir = cmp.Or(n.dataDir, c.DataDir)
	}
}

// uses reports whether the programs of the host use the cluster at some endpoints.
func (n node) uses(endpoints []string) bool {
	own := slices.Concat(n.listening, n.advertised)
	isSameMember := firstCommon(own, endpoints) != "" && firstCommon(own, n.client.Endpoints) != ""
	return isSameMember || firstCommon(n.client.Endpoints, endpoints) != ""
}

// member returns the client URL of the member on the host, or "".
func (n node) member() string {
	mayBeBalancer := !n.runsEtcd && len(n.client.Endpoints) == 1
	if i := slices.IndexFunc(n.client.Endpoints, host.IsLocal); i >= 0 && !mayBeBalancer {
		return n.client.Endpoints[i]
	}
	return firstCommon(n.advertised, n.client.Endpoints) // by its name
}

// hostEndpoints returns the endpoints at which the programs of this host reach a cluster now.
func hostEndpoints(c *config.Cluster) []string {
	if !c.OfHost {
		return nil
	}
	own, _ := host.OwnConnection()
	isOwnAddress := func(url string) bool { return host.IsLocal(url) && !etcdclient.OnLoopback(url) }
	if allOnLoopback(c.Endpoints) && !slices.ContainsFunc(own.Endpoints, isOwnAddress) {
		return nil // on a cloned disk, the list names the members of the original
	}
	return own.Endpoints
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

package jobs

import (
	"reflect"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/internal/etcdclient"
)

// registryConfig holds what a [Registry] takes from the configuration of its cluster. It is never modified, only replaced.
type registryConfig struct {
	etcd   etcdclient.Config
	local  string // endpoint of the member on this host, "" if there is none
	keys   string // hash of the recipients; see [digestOfRecipients]
	finder *endpoints.Finder

	cluster *config.Cluster
}

func (r *Registry) configure(c config.Cluster) {
	finder := r.Finder
	if finder == nil {
		finder = endpoints.NewFinder(&c, r.Log)
	}
	r.config.Store(&registryConfig{etcd: connection(c), local: c.Local, keys: digestOfRecipients(c.Encryption), finder: finder, cluster: &c})
}

// Reconfigure makes the registry use a changed configuration of its cluster. Its locks stay held.
//
// It returns false, and changes nothing, if the login to etcd has changed. It also returns false if it knows none of the new
// endpoints, because they may belong to another cluster.
func (r *Registry) Reconfigure(c config.Cluster) bool {
	current, wanted := r.config.Load().etcd, connection(c)
	known := slices.Concat(current.Endpoints, r.endpoints.All())
	isSameCluster := slices.ContainsFunc(c.Endpoints, func(endpoint string) bool { return slices.Contains(known, endpoint) })

	current.Endpoints = wanted.Endpoints
	if !isSameCluster || !reflect.DeepEqual(current, wanted) {
		return false
	}

	r.configure(c)
	r.endpoints.Learn(c.Endpoints)
	return true
}

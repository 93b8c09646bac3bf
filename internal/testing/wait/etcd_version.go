package wait

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"go.etcd.io/etcd/api/v3/version"
)

// HTTPGetter requests an HTTP path from a member. etcdclient.Config implements it.
type HTTPGetter interface {
	Get(ctx context.Context, endpoint, path string) (*http.Response, error)
}

// ForEtcdVersion waits until each member of a new cluster has recorded the version of the cluster and of its storage.
//
// A new cluster serves before it has these versions. They usually follow at once, but sometimes only after 4 s
// (monitorVersionInterval in etcd). Until then, a snapshot has no storage version, the db changes without a write, and a
// request for a downgrade makes etcd panic.
func ForEtcdVersion(ctx context.Context, client HTTPGetter, endpoints []string) error {
	for _, endpoint := range endpoints {
		err := For(ctx, Patience, func(ctx context.Context) error { return checkVersion(ctx, client, endpoint) })
		if err != nil {
			return fmt.Errorf("wait for the version of %s: %w", endpoint, err)
		}
	}
	return nil
}

// checkVersion returns an error unless the cluster and the storage have the minor version of the member's binary.
func checkVersion(ctx context.Context, client HTTPGetter, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()

	response, err := client.Get(ctx, endpoint, "/version")
	if err != nil {
		return err
	}
	defer response.Body.Close()

	var v version.Versions
	if err := json.NewDecoder(response.Body).Decode(&v); err != nil {
		return err
	}

	hasClusterVersion := version.Cluster(v.Cluster) == version.Cluster(v.Server)
	hasStorageVersion := v.Storage == v.Cluster || v.Storage == "" // etcd 3.5 has none
	return That(hasClusterVersion && hasStorageVersion, "the versions are %+v", v)
}

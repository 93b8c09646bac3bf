package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// ErrOtherCluster means that an apiserver has the same CA but serves different data. For example, it may belong to a
// cluster that was replaced.
var ErrOtherCluster = errors.New("another cluster answers")

// endpointRequests is the number of requests sent to an address that may be a load balancer. Six requests reach every
// backend even if the load balancer points to two control planes, each with three apiservers.
const endpointRequests = 6

// CheckEndpoint verifies that the cluster's controlPlaneEndpoint leads to the same cluster as the local apiserver. The last
// argument is the address of the local apiserver. It returns the endpoint as HOST:PORT. The result is empty if the cluster has no
// endpoint, or if the error is unrelated to the endpoint.
//
// Certificates and objects cannot identify a cluster, because a restore preserves them. CheckEndpoint compares revisions instead:
// it reads the local revision, then the endpoint's revision, and then the local revision again. The endpoint's revision must lie
// between the two local revisions.
func CheckEndpoint(ctx context.Context, kubeconfig, own string) (address string, _ error) {
	direct, err := OpenOwnKube(kubeconfig, own)
	if err != nil {
		return "", err
	}

	address, err = direct.endpoint(ctx, own)
	if address == "" {
		return "", err
	}

	public, err := openKubeAt(kubeconfig, address, "")
	if err != nil {
		return "", err
	}

	for range endpointRequests {
		before, err := direct.revision(ctx)
		if err != nil {
			return "", err
		}
		seen, err := public.revision(ctx)
		if err != nil {
			return address, err
		}
		after, err := direct.revision(ctx)
		if err != nil {
			return "", err
		}

		if seen < before || seen > after {
			return address, fmt.Errorf("%w: its revision is %d, expected %d", ErrOtherCluster, seen, after)
		}
	}

	return address, nil
}

// ServedRevision returns the highest etcd revision that a kubeconfig's server reports, or 0 if it does not respond. It
// sends several requests, because the server may be a load balancer with dead backends.
func ServedRevision(ctx context.Context, kubeconfig string) int64 {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()

	seen := make([]int64, endpointRequests)
	var requests fail.Group
	for i := range seen {
		requests.Go(func() {
			if client, err := OpenKube(kubeconfig); err == nil {
				seen[i], _ = client.revision(ctx)
			}
		})
	}
	requests.Wait()

	return slices.Max(seen)
}

// OpenOwnKube is like [OpenKube], but connects to the local apiserver instead of the kubeconfig's server. The second argument is
// the address that [OwnAddress] returns.
func OpenOwnKube(kubeconfig, own string) (*KubeClient, error) {
	// Verify the server's certificate for the name "kubernetes", because it may not be valid for the loopback address.
	return openKubeAt(kubeconfig, own, "kubernetes")
}

// openKubeAt returns a client that connects to address instead of the kubeconfig's server. serverName may be empty.
func openKubeAt(kubeconfig, address, serverName string) (*KubeClient, error) {
	return openKube(kubeconfig, &clientcmd.ConfigOverrides{ClusterInfo: api.Cluster{Server: "https://" + address, TLSServerName: serverName}})
}

// endpoint returns kubeadm's controlPlaneEndpoint, or "" if it is not set. As in kubeadm, the port defaults to the
// local apiserver's port.
func (c *KubeClient) endpoint(ctx context.Context, own string) (string, error) {
	_, text, err := c.clusterConfiguration(ctx)
	if err != nil && !errors.Is(err, ErrNoKubeadm) {
		return "", err
	}

	_, port, _ := net.SplitHostPort(own) // the address is valid, because a request to it was just answered
	address, err := kubeadm.Endpoint(text, port)
	if err != nil {
		return "", fmt.Errorf("%s: %w", kubeadmConfig, err)
	}
	return address, nil
}

// revision returns etcd's current revision. It lists namespaces without a resourceVersion, which is a consistent read.
func (c *KubeClient) revision(ctx context.Context) (int64, error) {
	var list struct {
		Metadata struct {
			ResourceVersion int64 `json:"resourceVersion,string"`
		}
	}

	err := c.do(ctx, http.MethodGet, "/api/v1/namespaces?limit=1", nil, &list)
	return list.Metadata.ResourceVersion, err
}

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

// ErrOtherCluster means that an apiserver with the same CA serves other data, as that of a replaced cluster does.
var ErrOtherCluster = errors.New("another cluster answers")

// endpointRequests lets a load balancer show each server of two control planes with three hosts.
const endpointRequests = 6

// CheckEndpoint returns the controlPlaneEndpoint of the apiserver at own, as HOST:PORT, and an error unless that leads to the same
// cluster. The address is "" if the cluster has none, or if the error says nothing about it.
//
// Certificates and objects cannot show which cluster answers, because a restore keeps them. The revision does: it has to lie
// between two revisions of the own apiserver.
func CheckEndpoint(ctx context.Context, kubeconfig, own string) (address string, _ error) {
	direct, err := OpenOwnKube(kubeconfig, own)
	if err != nil {
		return "", err
	}
	if address, err = direct.endpoint(ctx, own); address == "" {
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

// ServedRevision returns the highest revision that the server of a kubeconfig serves, or 0. It can be a load balancer with dead servers.
func ServedRevision(ctx context.Context, kubeconfig string) int64 {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	seen := make([]int64, endpointRequests)
	var asking fail.Group
	for i := range seen {
		asking.Go(func() {
			if client, err := OpenKube(kubeconfig); err == nil {
				seen[i], _ = client.revision(ctx)
			}
		})
	}
	asking.Wait()
	return slices.Max(seen)
}

// OpenOwnKube is [OpenKube] for the apiserver at own, a result of [OwnAddress], in place of the server in the kubeconfig.
func OpenOwnKube(kubeconfig, own string) (*KubeClient, error) {
	return openKubeAt(kubeconfig, own, "kubernetes") // the certificate may lack the loopback address
}

// openKubeAt returns a client for another address than that of the kubeconfig. serverName may be "".
func openKubeAt(kubeconfig, address, serverName string) (*KubeClient, error) {
	return openKube(kubeconfig, &clientcmd.ConfigOverrides{ClusterInfo: api.Cluster{Server: "https://" + address, TLSServerName: serverName}})
}

// endpoint returns the controlPlaneEndpoint, or "". As in kubeadm, its default port is that of the own apiserver.
func (c *KubeClient) endpoint(ctx context.Context, own string) (string, error) {
	_, text, err := c.clusterConfiguration(ctx)
	if err != nil && !errors.Is(err, ErrNoKubeadm) {
		return "", err
	}
	_, port, _ := net.SplitHostPort(own) // it has just answered
	address, err := kubeadm.Endpoint(text, port)
	if err != nil {
		return "", fmt.Errorf("%s: %w", kubeadmConfig, err)
	}
	return address, nil
}

// revision returns the current revision of etcd: a list without a resourceVersion is a consistent read.
func (c *KubeClient) revision(ctx context.Context) (int64, error) {
	var list struct {
		Metadata struct {
			ResourceVersion int64 `json:"resourceVersion,string"`
		}
	}
	err := c.do(ctx, http.MethodGet, "/api/v1/namespaces?limit=1", nil, &list)
	return list.Metadata.ResourceVersion, err
}

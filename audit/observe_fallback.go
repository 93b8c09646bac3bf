package audit

import (
	"context"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"k8s.io/client-go/rest"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// serviceName is the name by which Pods reach the API. Every apiserver's certificate is valid for this name.
const serviceName = "kubernetes.default.svc"

// fallbacks returns clients for the other ready apiservers of the cluster. The clients use the credentials and the CA
// of the kubeconfig.
//
// It returns nil if the kubeconfig does not verify the server, or points to a proxy for several clusters.
func (k *kube) fallbacks(ctx context.Context, options Options) (all []*kube) {
	verifiesServer := k.config != nil && !k.config.Insecure && k.server.Scheme == "https"
	if !verifiesServer || strings.Trim(k.server.Path, "/") != "" {
		return nil
	}

	addresses := slices.DeleteFunc(otherServers(ctx, options), func(address string) bool { return address == serverOf(k.server.Host) })
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)

	ready := make([]bool, len(addresses))
	var probes fail.Group
	for i, address := range addresses {
		probes.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()

			conn, _, err := anonymous.Dial(ctx, address, serviceName)
			if err == nil {
				err = anonymous.Ready(ctx, conn)
			}
			ready[i] = err == nil || errors.Is(err, anonymous.ErrSilent)
		})
	}
	probes.Wait()

	for i, address := range addresses {
		if !ready[i] {
			continue
		}
		if another, err := k.withServer(address); err == nil {
			all = append(all, another)
		}
	}
	return all
}

// withServer returns a copy of k that connects to the apiserver at address.
func (k *kube) withServer(address string) (*kube, error) {
	config := rest.CopyConfig(k.config)
	config.Host = "https://" + address
	config.ServerName = serviceName
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, err
	}

	another := *k
	another.server = &url.URL{Scheme: "https", Host: address}
	another.http = client
	return &another, nil
}

// otherServers returns the apiserver addresses found in etcd and in the files of this host. Some may belong to another cluster.
func otherServers(ctx context.Context, options Options) (addresses []string) {
	if etcd, ok := options.Etcd.(interface {
		Conn(endpoint string) (*grpc.ClientConn, error)
	}); ok {
		// Ignore an error from etcd, because the local files may still provide addresses.
		known, _ := apiserver.NewRegistry(etcd.Conn, options.Endpoints, "").Endpoints(ctx)
		for _, e := range known {
			if e.Address != "" && e.Port != 0 {
				addresses = append(addresses, e.HostPort())
			}
		}
	}

	own, _ := timer.Within(ctx, options.Log, 0, func() (own []string, err error) {
		root := os.DirFS("/")
		manifests, err := etcdservers.Find(root)
		for _, name := range manifests {
			if f, err := etcdservers.Read(root, name); err == nil {
				own = append(own, apiserver.OwnAddress(f))
			}
		}
		return own, err
	})
	addresses = append(addresses, own...)

	files := &files{ctx, options.Log}
	for _, name := range kubeadm.Kubeconfigs() {
		for _, c := range files.clients(name, name, name, "") {
			addresses = append(addresses, c.server)
		}
	}

	return addresses
}

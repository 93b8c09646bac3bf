package apiserver

import (
	"cmp"
	"math"
	"path"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/kubeobject"
)

// DefaultEtcdPrefix is the default of kube-apiserver's --etcd-prefix.
const DefaultEtcdPrefix = "/registry"

// Keys that kube-apiserver writes to etcd, relative to its --etcd-prefix.
const (
	endpointsKey = "services/endpoints/default/kubernetes"

	// leasesPrefix is the prefix of the apiservers' lease keys. Each key is named after an apiserver's address, and
	// expires unless that apiserver renews it.
	leasesPrefix = "masterleases/"
)

// keyPrefix returns the prefix of all Kubernetes keys for an --etcd-prefix value. It mirrors storage/etcd3 in k8s.io/apiserver.
func keyPrefix(prefix string) string {
	return strings.TrimSuffix(path.Join("/", cmp.Or(prefix, DefaultEtcdPrefix)), "/") + "/"
}

// registeredEndpoints returns the apiservers that are listed in default/kubernetes or hold a lease. A new apiserver has
// a lease shortly before it is listed. If default/kubernetes cannot be decoded, the lease keys alone are used.
func registeredEndpoints(endpoints, leases []*mvccpb.KeyValue) ([]Endpoint, error) {
	var registered []Endpoint
	port := 0
	for _, kv := range endpoints {
		found, err := decodeEndpoints(kv.Value)
		if err != nil && len(leases) == 0 {
			return nil, fail.Unsafef("read the apiservers from %s: %w", kv.Key, err)
		}

		for _, e := range found {
			port = e.Port
			if !slices.ContainsFunc(registered, func(n Endpoint) bool { return n.Called(e.Address) && n.Port == e.Port }) {
				registered = append(registered, e)
			}
		}
	}

	for _, kv := range leases {
		address := path.Base(string(kv.Key))
		if !slices.ContainsFunc(registered, func(n Endpoint) bool { return n.Called(address) }) {
			registered = append(registered, Endpoint{Address: address, Port: port})
		}
	}

	return registered, nil
}

// storedEndpoints is the Go type of the Kubernetes object default/kubernetes.
type storedEndpoints = corev1.Endpoints //nolint:staticcheck // deprecated for clients, and still what kube-apiserver stores

// decodeEndpoints decodes the Endpoints object default/kubernetes and returns the apiservers that it lists.
func decodeEndpoints(value []byte) ([]Endpoint, error) {
	var object storedEndpoints
	if err := kubeobject.Decode(value, &object); err != nil {
		return nil, err
	}

	var out []Endpoint
	for _, s := range object.Subsets {
		port := 0
		if len(s.Ports) > 0 && s.Ports[0].Port > 0 && s.Ports[0].Port <= math.MaxUint16 {
			port = int(s.Ports[0].Port)
		}

		for _, a := range slices.Concat(s.Addresses, s.NotReadyAddresses) {
			out = append(out, Endpoint{Address: a.IP, Port: port})
		}
	}
	return out, nil
}

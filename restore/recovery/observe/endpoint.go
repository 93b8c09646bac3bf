package observe

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
)

// Endpoint checks whether the controlPlaneEndpoint points to this cluster. kubeconfig is the path of the admin
// kubeconfig, or "" if the host has none.
func Endpoint(ctx context.Context, kubeconfig string) recovery.Endpoint {
	f := host.FindAPIServer()
	if isKubeadm := kubeconfig != "" || kubeadmOf().Program; f == nil || !isKubeadm {
		return recovery.Endpoint{}
	}
	if kubeconfig == "" {
		return recovery.Endpoint{State: recovery.EndpointUnknown, Reason: "the host has no admin.conf"}
	}

	switch address, err := apiserver.CheckEndpoint(ctx, kubeconfig, apiserver.OwnAddress(f)); {
	case err == nil && address == "":
		return recovery.Endpoint{}
	case err == nil:
		return recovery.Endpoint{State: recovery.EndpointServes, Address: address}
	case address == "":
		return recovery.Endpoint{State: recovery.EndpointUnknown, Reason: "with " + kubeconfig + ": " + err.Error()}
	case errors.Is(err, apiserver.ErrOtherCluster):
		return recovery.Endpoint{State: recovery.EndpointElsewhere, Address: address, Reason: err.Error()}
	default:
		return recovery.Endpoint{State: recovery.EndpointDown, Address: address, Reason: err.Error()}
	}
}

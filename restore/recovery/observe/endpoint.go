package observe

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
)

const adminKubeconfig = "/etc/kubernetes/admin.conf"

// Endpoint connects to the controlPlaneEndpoint as the administrator of this host.
func Endpoint(ctx context.Context) recovery.Endpoint {
	f := host.FindAPIServer()
	if isKubeadm := host.HasContent(adminKubeconfig) || kubeadmOf().Program; f == nil || !isKubeadm {
		return recovery.Endpoint{}
	}
	switch address, err := apiserver.CheckEndpoint(ctx, adminKubeconfig, apiserver.OwnAddress(f)); {
	case err == nil && address == "":
		return recovery.Endpoint{}
	case err == nil:
		return recovery.Endpoint{State: recovery.EndpointServes, Address: address}
	case address == "":
		return recovery.Endpoint{State: recovery.EndpointUnknown, Reason: "with " + adminKubeconfig + ": " + err.Error()}
	case errors.Is(err, apiserver.ErrOtherCluster):
		return recovery.Endpoint{State: recovery.EndpointElsewhere, Address: address, Reason: err.Error()}
	default:
		return recovery.Endpoint{State: recovery.EndpointDown, Address: address, Reason: err.Error()}
	}
}

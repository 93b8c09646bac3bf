package apiservercmd

import (
	"context"
	"crypto/tls"
	"errors"
	"net/url"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// kubeadmReporter prints or logs a message about kubeadm's configuration. hint is empty unless an operator has to act.
type kubeadmReporter func(what string, hint advice.Hint)

// updateKubeadm writes the list of etcd servers to kubeadm's configuration in the cluster. "kubeadm upgrade" regenerates
// the apiserver's manifest from that configuration. In two cases, updateKubeadm only prints advice: if the configuration
// specifies a stacked etcd, or if the list works only on this host.
func (o *siteOptions) updateKubeadm(ctx context.Context, f *etcdservers.File, servers []string, report kubeadmReporter) error {
	if i := etcdflags.OfHost("/").Installer; i != nil {
		report("the next run of "+i.Name+" may restore the old list of etcd servers", i.Members)
	}

	client, err := o.kubeconfig.Client()
	if err != nil {
		return err
	}
	if client == nil {
		if f.Form == etcdservers.StaticPod { // kubeadm runs apiservers only as static pods
			report("no kubeconfig was found: if kubeadm manages this cluster, kubeadm upgrade will restore the old list of etcd servers",
				advice.Prose("--kubeconfig FILE"))
		}
		return nil
	}

	changed, err := client.UpdateKubeadmConfig(ctx, servers)
	if own := o.fallbackClient(f, err); own != nil {
		changed, err = own.UpdateKubeadmConfig(ctx, servers)
	}

	switch {
	case errors.Is(err, apiserver.ErrKubeadmStacked), errors.Is(err, apiserver.ErrKubeadmLoopback):
		report(err.Error(), fail.Hint(err))
		return nil
	case err == nil && changed:
		report("kubeadm's configuration in the cluster was also updated", advice.Hint{})
	}
	return err
}

// checkKubeadmStacked warns if kubeadm upgrade would switch the apiserver back to an external etcd.
func (o *siteOptions) checkKubeadmStacked(ctx context.Context, f *etcdservers.File, report kubeadmReporter) error {
	client, err := o.kubeconfig.Client()
	if client == nil || err != nil {
		return err
	}

	err = client.CheckKubeadmStacked(ctx)
	if own := o.fallbackClient(f, err); own != nil {
		err = own.CheckKubeadmStacked(ctx)
	}

	if errors.Is(err, apiserver.ErrKubeadmExternal) {
		report(err.Error(), fail.Hint(err))
		return nil
	}
	return err
}

// fallbackClient returns a client for this host's apiserver if err shows that the server in the kubeconfig is
// unreachable. Otherwise it returns nil.
//
// The kubeconfig may point to a dead first node, or to a load balancer that has not yet noticed that the apiserver is back.
func (o *siteOptions) fallbackClient(f *etcdservers.File, err error) *apiserver.KubeClient {
	_, failed := errors.AsType[*url.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if !failed || untrusted {
		return nil
	}

	// The error is ignored, because the caller has already loaded the same kubeconfig successfully.
	own, _ := apiserver.OpenOwnKube(o.kubeconfig.Find(), apiserver.OwnAddress(f))
	return own
}

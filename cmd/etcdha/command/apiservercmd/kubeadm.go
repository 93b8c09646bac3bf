package apiservercmd

import (
	"context"
	"crypto/tls"
	"errors"
	"net/url"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// kubeadmTeller prints or logs the result for kubeadm's configuration. hint is "" unless an operator
// has to act.
type kubeadmTeller func(what, hint string)

// updateKubeadm writes the list to kubeadm's configuration in the cluster, because kubeadm upgrade
// writes the manifest from it. If the configuration has a stacked etcd, or if the list is for this host
// only, it changes nothing and says what to do.
func (o *siteOptions) updateKubeadm(ctx context.Context, f *etcdservers.File, servers []string, tell kubeadmTeller) error {
	if i := etcdflags.OfHost("/").Installer; i != nil {
		tell("the next run of "+i.Name+" may restore the old list of etcd servers", i.Members)
	}
	client, err := o.kubeconfig.Client()
	if err != nil {
		return err
	}
	if client == nil {
		if f.Form == etcdservers.StaticPod { // kubeadm has apiservers in no other form
			tell("no kubeconfig was found: if kubeadm manages this cluster, kubeadm upgrade will restore the old list of etcd servers",
				"--kubeconfig FILE")
		}
		return nil
	}
	changed, err := client.UpdateKubeadmConfig(ctx, servers)
	if own := o.ownInstead(f, err); own != nil {
		changed, err = own.UpdateKubeadmConfig(ctx, servers)
	}
	switch {
	case errors.Is(err, apiserver.ErrKubeadmStacked), errors.Is(err, apiserver.ErrKubeadmLoopback):
		tell(err.Error(), fail.Hint(err))
		return nil
	case err == nil && changed:
		tell("kubeadm's configuration in the cluster was also updated", "")
	}
	return err
}

// checkKubeadmStacked warns if kubeadm upgrade would make the apiserver external again.
func (o *siteOptions) checkKubeadmStacked(ctx context.Context, f *etcdservers.File, tell kubeadmTeller) error {
	client, err := o.kubeconfig.Client()
	if client == nil || err != nil {
		return err
	}
	err = client.CheckKubeadmStacked(ctx)
	if own := o.ownInstead(f, err); own != nil {
		err = own.CheckKubeadmStacked(ctx)
	}
	if errors.Is(err, apiserver.ErrKubeadmExternal) {
		tell(err.Error(), fail.Hint(err))
		return nil
	}
	return err
}

// ownInstead returns a client of the apiserver on this host, if an error says that the server of the kubeconfig cannot be reached.
// That may be a dead first node, or a load balancer that has not noticed the end of a restart. Otherwise it returns nil.
func (o *siteOptions) ownInstead(f *etcdservers.File, err error) *apiserver.KubeClient {
	_, failed := errors.AsType[*url.Error](err)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); !failed || untrusted {
		return nil
	}
	own, _ := apiserver.OpenOwnKube(o.kubeconfig.Find(), apiserver.OwnAddress(f)) // the same file was just opened
	return own
}

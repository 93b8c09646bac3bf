package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// kubeadmDir holds the kubeconfigs of kubeadm.
const kubeadmDir = "/etc/kubernetes"

// kubeconfigOption is the file with which a command changes kubeadm's configuration in the cluster.
type kubeconfigOption string

// flag returns --kubeconfig. Its help says for which purpose the file is used.
func (o *kubeconfigOption) flag(purpose string) cli.Flag {
	return &cli.StringFlag{
		Name: "kubeconfig", Destination: (*string)(o), Action: cmdline.NotEmpty("kubeconfig"),
		Usage: "kubeconfig `FILE`, " + purpose + " (default: kubeadm's super-admin.conf or admin.conf, if one exists)",
	}
}

// find returns --kubeconfig, or the kubeconfig of kubeadm, or "".
func (o kubeconfigOption) find() string {
	if o != "" {
		return string(o)
	}
	for _, name := range []string{"super-admin.conf", "admin.conf"} {
		name = path.Join(kubeadmDir, name)
		if _, err := fs.Stat(host.Root, strings.TrimPrefix(name, "/")); err == nil {
			return name
		}
	}
	return ""
}

// client returns a client of the Kubernetes API, or nil without a kubeconfig.
func (o kubeconfigOption) client() (*apiserver.KubeClient, error) {
	name := o.find()
	if name == "" {
		return nil, nil
	}
	client, err := apiserver.OpenKube(name)
	if err != nil && o != "" {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("--kubeconfig: %w", err))
	}
	return client, err
}

// kubeadmTeller prints or logs the result for kubeadm's configuration. hint is "" unless an operator
// has to act.
type kubeadmTeller func(what, hint string)

// updateKubeadm writes the list to kubeadm's configuration in the cluster, because kubeadm upgrade
// writes the manifest from it. If the configuration has a stacked etcd, or if the list is for this host
// only, it changes nothing and says what to do.
func (o *siteOptions) updateKubeadm(ctx context.Context, form etcdservers.Form, servers []string, tell kubeadmTeller) error {
	client, err := o.kubeconfig.client()
	if err != nil {
		return err
	}
	if client == nil {
		if form == etcdservers.StaticPod { // kubeadm has apiservers in no other form
			tell("no kubeconfig was found: if kubeadm manages this cluster, its configuration keeps the old list, and kubeadm upgrade would restore that", "--kubeconfig FILE")
		}
		return nil
	}
	changed, err := client.UpdateKubeadmConfig(ctx, servers)
	switch {
	case errors.Is(err, apiserver.ErrKubeadmStacked), errors.Is(err, apiserver.ErrKubeadmLoopback):
		tell(err.Error(), fail.Hint(err))
		return nil
	case err == nil && changed:
		tell("kubeadm's configuration in the cluster has the new list too", "")
	}
	return err
}

// checkKubeadmStacked warns if kubeadm upgrade would make the apiserver external again.
func (o *siteOptions) checkKubeadmStacked(ctx context.Context, tell kubeadmTeller) error {
	client, err := o.kubeconfig.client()
	if client == nil || err != nil {
		return err
	}
	err = client.CheckKubeadmStacked(ctx)
	if errors.Is(err, apiserver.ErrKubeadmExternal) {
		tell(err.Error(), fail.Hint(err))
		return nil
	}
	return err
}

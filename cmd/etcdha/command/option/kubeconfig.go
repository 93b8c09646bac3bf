package option

import (
	"cmp"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

// Kubeconfig is the path of the kubeconfig that a command uses to change kubeadm's configuration in the cluster.
type Kubeconfig string

// Flag returns --kubeconfig. Its help says for which purpose the file is used.
func (o *Kubeconfig) Flag(purpose string) cli.Flag {
	return &cli.StringFlag{
		Name: "kubeconfig", Destination: (*string)(o), Action: cmdline.NotEmpty("kubeconfig"),
		Usage: "kubeconfig `FILE`, " + purpose + " (default: kubeadm's super-admin.conf or admin.conf, if one exists)",
	}
}

// Find returns --kubeconfig, or the kubeconfig of kubeadm, or "".
func (o Kubeconfig) Find() string { return cmp.Or(string(o), host.AdminKubeconfig()) }

// Client returns a client of the Kubernetes API, or nil without a kubeconfig.
func (o Kubeconfig) Client() (*apiserver.KubeClient, error) {
	name := o.Find()
	if name == "" {
		return nil, nil
	}

	client, err := apiserver.OpenKube(name)
	if err != nil && o != "" {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("--kubeconfig: %w", err))
	}
	return client, err
}

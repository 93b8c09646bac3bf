package hostcmd

import (
	"context"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

// nodeWait is how long to wait for kubelet to register its Node, and for a load balancer to find the kube-apiserver.
// kubeadm uses the same timeout.
const nodeWait = 2 * time.Minute

func annotateNodeCommand() *cli.Command {
	o := new(option.Kubeconfig)
	return &cli.Command{
		Name:      "annotate-node",
		Usage:     "record the container runtime on the Node, for kubeadm upgrade",
		UsageText: "etcdha host annotate-node",
		Description: `Run this command after you have run kubeadm init with the output of etcdha restore
kubeadm-config. If kubeadm does not need the annotation, nothing changes.`,
		Flags:  []cli.Flag{cmdline.DryRunFlag(), o.Flag("to change the Node")},
		Action: cmdline.Action(annotateNode, o),
	}
}

func annotateNode(ctx context.Context, c *cmdline.Call, o *option.Kubeconfig) error {
	name, err := host.NodeName()
	if err != nil {
		return err
	}
	if !kubeadmversion.NeedsSocketAnnotation(host.Root) {
		console.Printf(c.Stdout, "Node %s needs no annotation: kubeadm finds the container runtime on this host without it\n", name)
		return nil
	}

	client, err := o.Client()
	if err != nil {
		return err
	}
	socket := cri.Socket(host.Root)
	if client == nil || socket == "" {
		return fail.WithHint(fail.Usagef("cannot find kubeadm's kubeconfig or the container runtime on this host"),
			"run kubeadm init first")
	}

	if c.Would("annotate Node %s with the socket %s", name, socket) {
		return nil
	}

	if err := annotateWhenRegistered(ctx, client, name, socket); err != nil {
		return fail.WithHint(err,
			"kubelet must be running, and the controlPlaneEndpoint must point to a kube-apiserver of the restored cluster")
	}

	console.Printf(c.Stdout, "annotated Node %s with the socket %s\n", name, socket)
	return nil
}

func annotateWhenRegistered(ctx context.Context, client *apiserver.KubeClient, name, socket string) error {
	waiting, cancel := context.WithTimeout(ctx, nodeWait)
	defer cancel()

	for {
		err := client.AnnotateNode(ctx, name, kubeadmversion.SocketAnnotation, "unix://"+socket)
		if err == nil {
			return nil
		}

		if sleepErr := timer.Sleep(waiting, time.Second); sleepErr != nil {
			return err
		}
	}
}

package restorecmd

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/cmd/etcdha/command/apiservercmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/restore/check"
	"github.com/etcdha/etcdha/restore/source"
)

// printRemaining prints the steps that are still needed in Kubernetes after a restore.
func printRemaining(ctx context.Context, c *cmdline.Call, src *source.Source, restored *check.Cluster, etcd option.Connection) {
	w := c.Stdout
	fmt.Fprint(w, "\nRemaining steps, if not already done:\n")
	fmt.Fprintf(w, "- %s\n", apiservercmd.AfterRestore(ctx, c, etcd)) // console.Printf would escape the line breaks
	fmt.Fprint(w, "- restart kube-apiserver, kube-controller-manager, kube-scheduler and the kubelets: "+
		"their caches can be newer than the snapshot.\n"+
		"  On each control-plane node:\n    etcdha host restart apiserver\n  On each node:\n    systemctl restart kubelet\n")

	if restored.NodesErr != nil {
		console.Printf(w,
			"- delete nodes that have not come back. Look for them with kubectl get nodes, because etcdha could not list the nodes: %v\n",
			restored.NodesErr)
	} else if lost := check.MissingNodes(restored.Nodes, cmdline.Now(), option.Retype(c, src.Name)); lost != "" {
		fmt.Fprintf(w, "- %s\n", lost) // several lines, in which node names are already quoted
	}
}

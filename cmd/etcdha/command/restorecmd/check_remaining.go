package restorecmd

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/cmd/etcdha/command/apiservercmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/restore/check"
	"github.com/etcdha/etcdha/restore/source"
)

// printRemaining prints the steps that are still needed in Kubernetes after a restore.
func printRemaining(ctx context.Context, c *cmdline.Call, src *source.Source, restored *check.Cluster, etcd option.Connection) {
	w := c.Stdout
	fmt.Fprint(w, "\nRemaining steps, if not already done:\n")
	fmt.Fprintf(w, "- %s\n", console.Unbroken(w, apiservercmd.AfterRestore(ctx, c, etcd))) // console.Printf would escape the line breaks
	console.Printf(w, "- restart kube-apiserver, kube-controller-manager, kube-scheduler and the kubelets: "+
		"their caches can be newer than the snapshot.\n"+
		"  On each control-plane node:\n    %s\n  On each node:\n    %s\n",
		advice.Command("etcdha host restart apiserver"), advice.Command("systemctl restart kubelet"))

	if restored.NodesErr != nil {
		console.Printf(w,
			"- delete nodes that have not come back. Look for them with %s, because etcdha could not list the nodes: %v\n",
			advice.Command("kubectl get nodes"), restored.NodesErr)
	} else if lost := check.MissingNodes(restored.Nodes, cmdline.Now(), option.Retype(c, src.Name)); !lost.IsZero() {
		fmt.Fprintf(w, "- %s\n", console.Unbroken(w, lost)) // several lines, in which node names are already quoted
	}
}

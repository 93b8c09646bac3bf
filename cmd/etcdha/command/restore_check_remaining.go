package command

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/source"
)

// Keys of kube-apiserver, below its prefix. A kubelet renews the lease of its node every 10 seconds.
const (
	nodesPrefix      = apiserver.DefaultEtcdPrefix + "/minions/"
	nodeLeasesPrefix = apiserver.DefaultEtcdPrefix + "/leases/kube-node-lease/"
)

// nodeSilence is the time after which Kubernetes evicts the Pods of a node.
const nodeSilence = 5 * time.Minute

// restoredNode is a node, and when its kubelet was last heard.
type restoredNode struct {
	name  string
	heard time.Time // zero: never
}

func readNodes(ctx context.Context, client *clientv3.Client) ([]restoredNode, error) {
	nodes, err := client.Get(ctx, nodesPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	leases, err := client.Get(ctx, nodeLeasesPrefix, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	heard := make(map[string]time.Time)
	for _, kv := range leases.Kvs {
		var lease coordinationv1.Lease
		if err := kubeobject.Decode(kv.Value, &lease); err != nil {
			return nil, fmt.Errorf("read %s: %w", kv.Key, err)
		}
		if lease.Spec.RenewTime != nil {
			heard[path.Base(string(kv.Key))] = lease.Spec.RenewTime.Time
		}
	}
	all := make([]restoredNode, len(nodes.Kvs))
	for i, kv := range nodes.Kvs {
		name := path.Base(string(kv.Key))
		all[i] = restoredNode{name, heard[name]}
	}
	return all, nil
}

// missing says what to do about nodes whose kubelets have not come back; "" if all have. Before the first one has, nothing
// shows which are gone; again is the command that does so later.
func missing(nodes []restoredNode, now time.Time, again string) string {
	var names []string
	for _, n := range nodes {
		if now.Sub(n.heard) > nodeSilence {
			names = append(names, text.Quote(n.name))
		}
	}
	switch len(names) {
	case 0:
		return ""
	case len(nodes):
		return "no node has come back yet. When the kube-apiservers have served for 5 minutes, see which are gone:\n    " + again
	}
	return fmt.Sprintf("%d of %d nodes have not come back. Start their kubelets, or, if they are gone for good:\n    kubectl delete node %s", len(names), len(nodes), strings.Join(names, " "))
}

// printRemaining prints what a restore leaves to do in Kubernetes.
func printRemaining(ctx context.Context, c *call, src *source.Source, is *restoredCluster, etcd connectionOptions) {
	w := c.stdout
	fmt.Fprint(w, "\nWhat remains, unless it is done:\n")
	fmt.Fprintf(w, "- %s\n", apiserverHere(ctx, c, etcd)) // of several lines
	fmt.Fprint(w, "- restart kube-controller-manager, kube-scheduler and the kubelets: they can remember what the snapshot does not have\n")
	if is.nodesErr != nil {
		printText(w, "- delete nodes that have not come back; they cannot be read here: %v\n", is.nodesErr)
	} else if lost := missing(is.nodes, now(), retype(c, src.Name)); lost != "" {
		fmt.Fprintf(w, "- %s\n", lost) // of several lines; what is not ours in them is quoted
	}
}

// apiserverHere says whether the kube-apiserver of this host uses the members, and what to type on the others.
func apiserverHere(ctx context.Context, c *call, etcd connectionOptions) string {
	const others = "compare the etcd servers of each kube-apiserver with the members. On its host:\n    etcdha apiserver show"
	name, err := findFile(&call{commandLine: commandLine{name: "etcdha apiserver show"}, console: c.console}, "")
	if err != nil {
		return others
	}
	f, err := host.ReadServers(name)
	if err != nil {
		return others
	}
	shown, err := (&showOptions{etcd: etcd}).look(ctx, c, f)
	switch {
	case err != nil || shown.Members == nil || shown.Members.Trouble != "":
		return others
	case shown.Members.InStep:
		return "the kube-apiserver of this host has the right etcd servers; " + others
	}
	return "the kube-apiserver of this host has to use " + text.Line(strings.Join(shown.Members.Servers, ",")) + ":\n    etcdha apiserver rewire --from-members\n- " + others
}

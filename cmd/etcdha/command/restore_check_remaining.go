package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/check"
	"github.com/etcdha/etcdha/restore/source"
)

// printRemaining prints what a restore leaves to do in Kubernetes.
func printRemaining(ctx context.Context, c *cmdline.Call, src *source.Source, is *check.Cluster, etcd option.Connection) {
	w := c.Stdout
	fmt.Fprint(w, "\nWhat remains, unless it is done:\n")
	fmt.Fprintf(w, "- %s\n", apiserverHere(ctx, c, etcd)) // of several lines
	fmt.Fprint(w, "- restart kube-controller-manager, kube-scheduler and the kubelets: they can remember what the snapshot does not have\n")
	if is.NodesErr != nil {
		console.Printf(w, "- delete nodes that have not come back; they cannot be read here: %v\n", is.NodesErr)
	} else if lost := check.MissingNodes(is.Nodes, cmdline.Now(), option.Retype(c, src.Name)); lost != "" {
		fmt.Fprintf(w, "- %s\n", lost) // of several lines; what is not ours in them is quoted
	}
}

// apiserverHere says whether the kube-apiserver of this host uses the members, and what to type on the others.
func apiserverHere(ctx context.Context, c *cmdline.Call, etcd option.Connection) string {
	const others = "compare the etcd servers of each kube-apiserver with the members. On its host:\n    etcdha apiserver show"
	name, err := findFile(&cmdline.Call{Line: cmdline.Line{Name: "etcdha apiserver show"}, Console: c.Console}, "")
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

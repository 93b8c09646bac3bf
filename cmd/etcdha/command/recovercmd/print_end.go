package recovercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
)

const listNodes advice.Command = "kubectl get nodes"

// printEnd prints the final state of the cluster, any lost writes, and the tasks that remain for the user.
func (o *recoverOptions) printEnd(ctx context.Context, v *recovery.View, hosts *fleet.Fleet, p *progress, endpoint recovery.Endpoint) {
	c := p.call
	o.addTasks(c, v.EndpointTasks(endpoint))

	var oldData []string
	if p.hadWork {
		o.addKubernetesTasks(ctx, v, hosts, p)
		console.Printf(c.Stdout, "\n")
		printHosts(c, v)
		console.Printf(c.Stdout, "%s It took %s.\n", v.Diagnosis(), cmdline.Now().Sub(p.began).Round(time.Second))
		printLoss(c, v.Loss(), v.RolledBack() != nil)
		oldData = v.OldData()
	}

	o.result.reportEndpoint(c, endpoint)
	o.printUndo(c, v.RolledBack())
	o.addTasks(c, v.Tasks())
	o.addServiceTasks(c, v, func(name string) bool { return hosts.IsHere(ctx, name) })
	printLeft(c, o.result.Tasks, oldData, v.HasSaved())

	isComplete := len(o.result.Tasks)+len(v.LeftOut()) == 0 && endpoint.IsFine()
	switch {
	case p.hadWork:
	case v.UnusedFile() != "":
		printUsesOfFile(c, v)
	case isComplete:
		console.Printf(c.Stdout, "Nothing to do.\n")
	}
}

func (r *result) addTask(why string, command advice.Command) {
	r.Tasks = append(r.Tasks, taskResult{Text: why, Command: command})
}

func (o *recoverOptions) addTasks(c *cmdline.Call, tasks []recovery.Task) {
	for _, task := range tasks {
		if task.NeedsStore {
			task.Command += advice.Command(o.store.Repeat(c))
		}
		o.result.addTask(task.Why, option.WithTypedFlags(c, task.Command))
	}
}

// addKubernetesTasks adds the user's tasks for the Kubernetes nodes that the recovery does not reach.
func (o *recoverOptions) addKubernetesTasks(ctx context.Context, v *recovery.View, hosts *fleet.Fleet, p *progress) {
	hasSameHosts := len(v.Unreachable)+len(v.Target) == 0 && v.RolledBack() == nil && !slices.ContainsFunc(v.Hosts, v.IsRetired)
	if hasSameHosts && !v.HasStaleClients() {
		return
	}

	nodes, err := hosts.Nodes(ctx)
	if err != nil {
		p.call.Log.Warn("cannot list the Nodes, so some may belong to lost hosts", "error", err,
			"hint", advice.Hintf("to check: %s", listNodes))
	}

	if v.HasStaleClients() {
		o.addRestarts(v, len(nodes) == 0 || slices.ContainsFunc(nodes, func(n recovery.Node) bool { return n.IsWorker }))
	}

	line := ""
	for _, name := range v.DeadNodes(nodes, p.began) {
		line += " " + text.Quote(name)
	}
	if line != "" && !hasSameHosts {
		o.result.addTask("Kubernetes still has Node objects for the lost hosts. If those hosts will not return, run",
			advice.Command("kubectl delete node"+line))
	}

	if len(v.Moves) > 0 {
		o.result.addTask(
			"Other machines and ConfigMaps may still have the old addresses (docs/recover.md#new-addresses). To see which nodes have not come back",
			listNodes)
	}
}

// addRestarts adds tasks to restart the components whose caches may be newer than the restored data. On hosts with a
// kube-apiserver, the recovery restarts these components itself.
func (o *recoverOptions) addRestarts(v *recovery.View, mayHaveWorkers bool) {
	if !slices.ContainsFunc(v.Hosts, func(h *recovery.Host) bool { return h.APIServer.File != "" }) {
		o.result.addTask("No host of this recovery runs kube-apiserver. Restart it, kube-controller-manager and kube-scheduler. "+
			"With kubeadm, run on each control-plane node", advice.Command("etcdha host restart apiserver"))
	}

	if mayHaveWorkers {
		o.result.addTask("The kubelets may still have objects that are newer than the restored data. Run on each worker",
			advice.Command("systemctl restart kubelet"))
	}
}

func printLeft(c *cmdline.Call, tasks []taskResult, oldData []string, hasSaved bool) {
	if len(tasks)+len(oldData) > 0 {
		console.Printf(c.Stdout, "\nLeft to do:\n")
	}
	for i, task := range tasks {
		printTask(c, fmt.Sprintf("%d. %s", i+1, task.Text), task.Command)
	}

	removal := "Remove it once you have a new backup"
	if hasSaved {
		removal = "A new backup was taken, so remove the old data once you have checked the cluster"
	}
	if len(oldData) > 0 {
		console.Printf(c.Stdout, "\n%d. The old data can contain every Secret. %s:\n", len(tasks)+1, removal)
	}
	for _, dir := range oldData {
		console.Printf(c.Stdout, "      %s\n", dir)
	}
}

func printTask(c *cmdline.Call, why string, command advice.Command) {
	indent := ""
	for line := range strings.SplitSeq(why+":", "\n") {
		console.Printf(c.Stdout, "\n%s%s", indent, line)
		indent = "   " // as far as the text after the task's number
	}
	console.PrintNext(c.Stdout, command)
}

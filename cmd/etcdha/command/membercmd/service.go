package membercmd

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// printService explains how to install the etcdha service on new hosts and remove it from old hosts. It prints nothing
// unless "etcdha init" has set up the service on this host.
func (r *stepReporter) printService(ctx context.Context, o *membership.Observation) {
	_, err := os.Stat(systemd.InitDropIn)
	isInstalled := err == nil && option.HasDefaultConfig()
	// During "member join", print nothing. This host stays in the cluster, and already has the etcdha service.
	isJoining := r.service != nil
	if !isInstalled || isJoining || !r.format.ForPeople() {
		return
	}

	var members []string
	for _, m := range o.Listed() {
		members = append(members, etcdclient.Hosts(m.PeerURLs...)...)
	}

	// Print the instructions only if this host runs an etcd member, or ran one before this change. Otherwise, the etcdha
	// service runs on the control-plane nodes instead of the etcd hosts, so a new etcd host does not need the service.
	isLocal := func(name string) bool { return host.IsNamed(ctx, name) }
	if slices.ContainsFunc(slices.Concat(members, hostsOfSteps(r.taken, quorum.Remove)), isLocal) {
		printServiceLines(r.Stderr, r.taken, members)
	}
}

// printServiceLines prints the commands that install or remove the etcdha service after the given steps. members lists
// the hosts that still run a member.
func printServiceLines(w io.Writer, taken []membership.Step, members []string) {
	if added := hostsOfSteps(taken, quorum.AddLearner, quorum.Promote); len(added) > 0 {
		console.Printf(w, "\nOnce the new member is a voter, install the etcdha service on that member's host. "+
			"To do so, run this command here, on the current host:\n  %s\n",
			advice.Command("etcdha init --hosts "+text.Quote(strings.Join(added, ","))))
	}

	for _, name := range hostsOfSteps(taken, quorum.Remove) {
		if !slices.Contains(members, name) {
			const uninstall advice.Command = "systemctl disable --now etcdha; rm -rf /etc/etcdha"
			console.Printf(w, "\nIf %s is leaving permanently, stop its etcdha service and delete its secrets. On that host, run:\n  %s\n"+
				"If the host is lost, replace the credentials and the keys: docs/keys.md#an-administrator-has-left\n", name, uninstall)
		}
	}
}

func hostsOfSteps(steps []membership.Step, kinds ...quorum.Kind) (all []string) {
	for _, s := range steps {
		if names := etcdclient.Hosts(s.PeerURLs...); len(names) > 0 && slices.Contains(kinds, s.Kind) {
			all = append(all, names[0])
		}
	}

	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), ipaddress.IsLoopback)
}

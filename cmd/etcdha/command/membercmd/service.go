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
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// printService says how the service follows the members, if etcdha init has set it up on this host.
func (r *stepReporter) printService(ctx context.Context, o *membership.Observation) {
	_, err := os.Stat(systemd.InitDropIn)
	isInstalled := err == nil && option.HasDefaultConfig()
	joinsHere := r.service != nil // this host stays, and has the service already
	if !isInstalled || joinsHere || !r.format.ForPeople() {
		return
	}
	var members []string
	for _, m := range o.Listed() {
		members = append(members, etcdclient.Hosts(m.PeerURLs...)...)
	}
	// On a host without a member, the service belongs to the control plane, and not to the hosts of etcd.
	isHere := func(name string) bool { return host.IsNamed(ctx, name) }
	if slices.ContainsFunc(slices.Concat(members, hostsOfSteps(r.taken, quorum.Remove)), isHere) {
		printServiceLines(r.Stderr, r.taken, members)
	}
}

// printServiceLines takes the hosts that have a member after the steps.
func printServiceLines(w io.Writer, taken []membership.Step, members []string) {
	if added := hostsOfSteps(taken, quorum.AddLearner, quorum.Promote); len(added) > 0 {
		console.Printf(w, "\nOnce the new member is a voter, install the etcdha service on that member's host. "+
			"To do so, run this command here, on the current host:\n  etcdha init --hosts %s\n",
			text.Quote(strings.Join(added, ",")))
	}
	for _, name := range hostsOfSteps(taken, quorum.Remove) {
		if !slices.Contains(members, name) {
			console.Printf(w, "\nIf %s is leaving permanently, stop its etcdha service and delete its secrets. On that host, run:\n"+
				"  systemctl disable --now etcdha; rm -rf /etc/etcdha\n"+
				"If the host is lost, replace the credentials and the node key: docs/keys.md\n", name)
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
	return slices.DeleteFunc(slices.Compact(all), etcdclient.IsLoopback)
}

package restorecmd

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
)

// A situation is how a restored member relates to the cluster that serves while the restore runs.
type situation int

const (
	// notServing means that no cluster was seen to serve with this member or this host.
	notServing situation = iota

	// isAwaited means that the other hosts were restored and started first.
	isAwaited

	// isOnlyMemberDown means that the member has failed, and the others have a quorum. It needs a join, and not a restore.
	isOnlyMemberDown

	// isPrepared means that the member still runs. The restore may replace the cluster later.
	isPrepared

	// wouldSplit means that this host runs one of several members, and the restore has made a separate cluster.
	wouldSplit
)

// A servingCluster is a cluster with a quorum, one of whose members a restore would replace.
type servingCluster struct {
	situation
	seen   *membership.Observation // nil if the situation is notServing
	member *membership.Member
}

// findServing looks briefly for a cluster that has a quorum, and a member with the peer URL of the restored member or of this
// host's etcd.
func (o *restoreOptions) findServing(ctx context.Context, c *cmdline.Call, r *restore.Result) servingCluster {
	seen := o.source.ObserveBriefly(ctx, c, slices.Concat(o.oldClientURLs(r), host.OtherClientURLs(o.own.Flags)))
	if seen == nil || !seen.HasQuorum {
		return servingCluster{}
	}

	if m := memberAt(seen, o.member.PeerURLs); m != nil {
		switch {
		case seen.ClusterID == r.ClusterID && len(m.ClientURLs) == 0: // a member publishes them at its first start
			return servingCluster{isAwaited, seen, m}
		case !seen.Health(m).IsUp() && len(seen.Listed()) > 1:
			return servingCluster{isOnlyMemberDown, seen, m}
		}
		return servingCluster{isPrepared, seen, m}
	}

	m := memberAt(seen, peerURLsOf(o.own))
	switch {
	case m == nil:
		return servingCluster{}
	case len(seen.Listed()) > 1 && !o.hasOtherMembers():
		return servingCluster{wouldSplit, seen, m}
	}
	return servingCluster{isPrepared, seen, m}
}

// oldClientURLs returns the client URLs that the snapshot has for the hosts of the new members. It omits other hosts, because
// they would get the user's login.
func (o *restoreOptions) oldClientURLs(r *restore.Result) (urls []string) {
	members, _ := types.NewURLsMap(o.member.InitialCluster) // the restore has accepted it
	hosts := etcdclient.Hosts(members.URLs()...)

	for _, m := range r.Report.Members {
		if !hasCommon(m.PeerURLs, members.URLs()) {
			continue
		}
		for _, url := range m.ClientURLs {
			if hasCommon(etcdclient.Hosts(url), hosts) {
				urls = append(urls, url)
			}
		}
	}
	return urls
}

// hasOtherMembers reports whether the restored cluster has more than one member.
func (o *restoreOptions) hasOtherMembers() bool {
	members, _ := types.NewURLsMap(o.member.InitialCluster) // the restore has accepted it
	return len(members) > 1
}

func memberAt(seen *membership.Observation, peerURLs []string) *membership.Member {
	for _, m := range seen.Listed() {
		if hasCommon(m.PeerURLs, peerURLs) {
			return m
		}
	}
	return nil
}

func peerURLsOf(own *etcdflags.Setup) []string {
	return etcdflags.Values(own.Flags, "initial-advertise-peer-urls")
}

func hasCommon(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}

// printServing says what the serving cluster means for the restore. It reports whether the user should go on with the restore.
func (o *restoreOptions) printServing(w io.Writer, c *cmdline.Call, s servingCluster) (goesOn bool) {
	if s.situation == notServing {
		return true
	}

	warning := fmt.Sprintf("Cluster %x serves, and %s is one of its members.", s.seen.ClusterID, s.member.Label())
	if s.situation == isAwaited {
		fmt.Fprintf(w, "\n%s It is waiting for the first start of that member.\n", warning)
		return true
	}
	fmt.Fprintf(w, "\n%s\n", console.Paint(w, console.Yellow, warning))

	switch s.situation {
	case isOnlyMemberDown:
		fmt.Fprint(w, "Do not start etcd on the restored data: it would crash, or serve other data than the rest.\n"+
			"To roll the whole cluster back, stop all members, and repeat this command with --set-aside.\n"+
			"\nTo bring only this member back, with the cluster's newest data:\n")
		o.printRejoin(w, c, s)
		return false
	case wouldSplit:
		fmt.Fprint(w, "The restored data is a separate cluster of one member, so do not give it to this host's etcd.\n"+
			"To restore all members, see docs/recover.md, or docs/restore.md without ssh.\n")
		return false
	default:
	}

	fmt.Fprint(w, "If the restored data replaces it, every write since the snapshot is lost. Save it before you stop its members:\n")
	console.PrintIndented(w, "  ", option.AddTypedFlags(c, "etcdha snapshot save FILE"+endpointsFlag(s.seen, nil)))
	if s.seen.State().Count().Tolerates() > 0 {
		console.Printf(w, "To repair only %s, do not use the restored data. Stop its etcd, and run:\n", s.member.Label())
		o.printRejoin(w, c, s)
	}
	return true
}

// printRejoin prints the commands that give one member the data of the others.
func (o *restoreOptions) printRejoin(w io.Writer, c *cmdline.Call, s servingCluster) {
	if commands := option.CommandsFor(s.seen); commands.IsManaged() {
		console.PrintIndented(w, "  ", commands.MemberHint())
		return
	}

	others := endpointsFlag(s.seen, s.member)
	if hasCommon(peerURLsOf(o.own), s.member.PeerURLs) {
		console.PrintIndented(w, "  ", option.AddTypedFlags(c, "etcdha host set-aside && etcdha member join"+others))
		return
	}

	// No unit or manifest describes the member, so the user starts its etcd.
	var lines []string
	if s.situation == isOnlyMemberDown {
		for _, dir := range slices.DeleteFunc([]string{filepath.Join(dataDirOf(o.member), "member"), o.member.WALDir}, isEmpty) {
			lines = append(lines, "mv "+text.Quote(dir)+" "+text.Quote(filepath.Clean(dir)+"."+option.AsideSuffix()))
		}
	}
	lines = append(lines, option.AddTypedFlags(c, advice.ByHand.Rebuild(s.member.Label(), s.member.PeerURLs)+others))

	console.PrintIndented(w, "  ", strings.Join(lines, " && "))
	fmt.Fprint(w, "While that command waits, start etcd on an empty data directory, with the settings that it prints.\n")
}

func isEmpty(s string) bool { return s == "" }

func endpointsFlag(seen *membership.Observation, except *membership.Member) string {
	return " --endpoints=" + text.Quote(strings.Join(servingEndpoints(seen, except), ","))
}
